// Adds storage to a VM's set of disks, or takes it out, under the VM's lock. It does not touch the guest. Whatever is not
// part of the set is a spare in the VM's record, so an interruption at any step leaves nothing that nobody deletes. See
// docs/internals/protocols/disk-changes.md.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { VmId } from '../../model/ids.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import { type LinkParent } from '../../model/storage/links.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { type DiskSpec, isPathDisk, isRbdDisk } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { SpecEditor } from '../../storage/api/catalog.ts';
import { type BinChange, type SparePlacement } from '../../storage/api/disk-moves.ts';
import type { BackendOf } from '../backends/backend.ts';
import type { LockedVm } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { HeldVm } from '../operations/held.ts';
import type { MoveGarbage } from './garbage.ts';

const askAgainMs = 200;
const lateCreationPollMs = 30_000;
const lateCreationRemovals = 3;

export interface DiskSetChange extends BinChange {
  /** Returns the definition with the new list of disks. It may be called several times, and may throw. */
  readonly edit: SpecEditor;
  /** Storage to create. Each becomes the disk of its name, in the place of a former one. A new image gets a suffix. */
  readonly create?: DiskSpec | readonly DiskSpec[];
  /** What the one new image is linked to. */
  readonly parent?: LinkParent | undefined;
  /** The ids of the `former` spares that become disks again. The quota has kept room for them, and is not checked. */
  readonly returning?: readonly string[];
  /** Without `preferred`, new objects prefer the voters of the VM's record. */
  readonly placement?: SparePlacement | ((disk: DiskSpec) => SparePlacement);
  /** RBD snapshots that `take` creates after all else. They are garbage unless the change is committed. */
  readonly imageSnapshots?: {
    readonly id: number;
    readonly images: readonly RbdDisk[];
    take(): Promise<void>;
  };
  /** Runs after each creation, and prevents the commit by rejecting. It must close what it opens. */
  readonly prepare?: (target: SpareDisk) => Promise<void>;
}

export class DiskSets {
  readonly #context: RunnerContext;
  readonly #backendOf: BackendOf;
  readonly #garbage: MoveGarbage;
  /** A creation that timed out may still take effect when Ceph recovers. The image's name is never used again. */
  readonly #removeLater: (late: readonly [VmId, SpareDisk]) => void;

  constructor(context: RunnerContext, garbage: MoveGarbage, backendOf: BackendOf) {
    this.#context = context;
    this.#garbage = garbage;
    this.#backendOf = backendOf;
    this.#removeLater = context.jobs.addEach('late-disks', ([vm, target]) => {
      let left = lateCreationRemovals;
      const run = () => garbage.remove(vm, target, false).then(() => --left === 0 && 'idle');
      return { vm, intervalMs: lateCreationPollMs, mayFail: true, run };
    });
  }

  /** Resolves when the change is committed; after any error but `outcome-unknown` it never will be. The disks that it has
   * dropped and does not `keep` are garbage: close them, and call `collect`. */
  async change(held: HeldVm, change: DiskSetChange): Promise<void> {
    const { edit, create, returning, placement, prepare, imageSnapshots, keep, purge, back } =
      change;
    const { storage } = this.#context;
    const { spareDisks } = returning ? storage.unlimited : storage;
    const { vm, epoch } = held;
    // A restore is not refused after hours of copying.
    if (create && !back) spareDisks.rehearse(vm, edit, [create].flat(), { keep, purge });
    const endReservation = returning ? null : await storage.reserve(vm, edit);
    // Each change that has written anything has raised the revision.
    const id = (storage.vm(vm)?.revision ?? 0).toString(36);
    const named: SpareDisk[] = [];
    const release = this.#garbage.hold(vm);
    let isSent = false;
    try {
      for (const wanted of [create ?? []].flat()) {
        if (isPathDisk(wanted)) continue;
        const disk = isNewImage(wanted) ? { ...wanted, image: `${wanted.image}-${id}` } : wanted;
        const target = {
          id: named.length === 0 ? id : `${id}.${named.length}`,
          role: 'target',
          disk,
        } as const;
        const namespace = storage.objects(vm).find(({ kind }) => kind === 'namespace');
        await storage.spareDisks.add(vm, epoch, target, (it) => named.push(it), {
          preferred: namespace?.voters ?? [],
          ...(typeof placement === 'function' ? placement(disk) : placement),
          toleratesOutage: true,
        });
        await this.#create(held, target, wanted.sizeBytes, change.parent);
        await prepare?.(named.at(-1) as SpareDisk);
      }
      const created = named.reduce(withTarget, edit);
      for (const disk of imageSnapshots?.images ?? []) {
        const spare = { id: `${id}.${named.length}`, disk, snapshots: [imageSnapshots?.id ?? 0] };
        const target = { ...spare, role: 'target', keepsImage: true } as const;
        await storage.spareDisks.add(vm, epoch, target, (it) => named.push(it));
      }
      await imageSnapshots?.take();
      if (held.isOver()) throw new HoldfastError('not-running', 'its guest or daemon stopped');
      isSent = true;
      const targets = [...named.map((target) => target.id), ...(returning ?? [])];
      await spareDisks.changeDisks(vm, epoch, id, created, targets, {
        keep,
        purge,
        ...(back && { back }),
      });
    } catch (error) {
      if (isSent && (await this.#isCommitted(held, id))) return;
      await this.#discard(held, named, isSent);
      throw error;
    } finally {
      release();
      endReservation?.();
    }
  }

  /** Never rejects: what cannot be deleted now is deleted in the background. */
  async collect({ vm, name }: LockedVm): Promise<void> {
    await this.#garbage.collect(vm).catch((error: unknown) => this.#deferred(vm, name, error));
  }

  async #create(
    held: LockedVm,
    target: SpareDisk,
    sizeBytes: number,
    parent?: LinkParent,
  ): Promise<void> {
    const { disk } = target;
    const backend = this.#backendOf(disk);
    await backend.create?.(held, target, sizeBytes, parent).catch((error: unknown) => {
      if (!isNewImage(disk)) throw error;
      const failure = asHoldfastError(error);
      const { code, message } = failure;
      if (code === 'outcome-unknown') this.#removeLater([held.vm, target]);
      const known = code === 'outcome-unknown' ? 'storage-unavailable' : code;
      throw new HoldfastError(known, `storage ${disk.storage}: ${message}`, { hint: failure });
    });
  }

  /** Finds out whether a commit that reported an error has taken effect. */
  async #isCommitted({ vm, name, epoch, isOver }: HeldVm, id: string): Promise<boolean> {
    const { storage, clock } = this.#context;
    for (;;) {
      const state = await storage.spareDisks.abandon(vm).catch(() => null);
      // A change under a later lock replaces the note of this one.
      if (state !== null && (state.changed?.epoch ?? 0) <= epoch) {
        return state.changed?.epoch === epoch && state.changed.id === id;
      }
      if (isOver() || storage.leaseDeadline(vm) === null) {
        const hint = advise`${action('GET /v1/objects', { query: { vm: name } })} shows its disks.`;
        throw new HoldfastError('outcome-unknown', 'this host has lost the VM', { hint });
      }
      await pause(clock, askAgainMs);
    }
  }

  async #discard({ vm, name }: LockedVm, targets: readonly SpareDisk[], isAbandoned: boolean) {
    if (targets.length === 0) return;
    try {
      if (!isAbandoned) await this.#context.storage.spareDisks.abandon(vm);
      await this.#garbage.collect(vm);
      // Another host may have collected the target before this one had created it.
      for (const target of targets) await this.#garbage.remove(vm, target, false);
    } catch (error) {
      this.#deferred(vm, name, error);
    }
  }

  #deferred(vm: VmId, name: string, error: unknown): void {
    const { message } = asHoldfastError(error);
    this.#context.log.warn(`${name}: an unused disk will be deleted later: ${message}`, { vm });
  }
}

/** Holdfast names and creates it, unlike an image that is adopted. */
export function isNewImage(disk: DiskSpec): disk is RbdDisk & { readonly adopted?: never } {
  return isRbdDisk(disk) && disk.adopted !== true;
}

/** The definition names the target as it was created. */
function withTarget(edit: SpecEditor, { disk }: SpareDisk): SpecEditor {
  return (before) => {
    const spec = edit(before);
    if (!isRbdDisk(disk)) return spec;
    return { ...spec, disks: spec.disks.map((one) => (one.name === disk.name ? disk : one)) };
  };
}
