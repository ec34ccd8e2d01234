// The RBD snapshots that a capture takes for a linked clone. They belong to a snapshot of the VM that has no layers, and
// never leaves the state `creating`. So after any interruption it is removed like every other unfinished snapshot.

import { mapValues } from 'es-toolkit/object';
import { presentSizes } from '../../model/snapshots/disk-history.ts';
import { newSnapshot, withoutSnapshot } from '../../model/snapshots/edits.ts';
import {
  type LinkParents,
  type LinkRequest,
  maxParentSnapshots,
  parentAt,
  parentDisks,
} from '../../model/storage/links.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { rbdSnapshotName } from '../../model/vm/snapshot.ts';
import type { VmSnapshot, VmSpec } from '../../model/vm/vm.ts';
import { type RunnerContext, viewOf } from '../context.ts';
import type { ImageSnapshots } from '../snapshots/image-snapshots.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';

/** The disks that a clone of the present state is linked to. */
export async function presentParents(
  { cephPools }: Pick<RunnerContext, 'cephPools'>,
  spec: VmSpec,
  request: LinkRequest | undefined,
): Promise<RbdDisk[]> {
  const withRoom = parentDisks(spec, request).map(async (disk) => {
    const { snapshotCount = 0 } = await cephPools.provider(disk.storage).describe(disk.image);
    return snapshotCount < maxParentSnapshots ? [disk] : [];
  });
  return (await Promise.all(withRoom)).flat();
}

export class LinkSnapshot {
  readonly parents: LinkParents;
  readonly #context: RunnerContext;
  readonly #images: ImageSnapshots;
  readonly #held: SnapshotVm;
  readonly #snapshot: VmSnapshot;
  #isBegun = false;
  #removal: Promise<void> | null = null;

  constructor(
    context: RunnerContext,
    images: ImageSnapshots,
    held: SnapshotVm,
    disks: readonly RbdDisk[],
  ) {
    this.#context = context;
    this.#images = images;
    this.#held = held;
    const { activeSpec, spec, revision: id } = viewOf(context, held.vm);
    const name = rbdSnapshotName(held.vm, id);
    this.parents = Object.fromEntries(disks.map((disk) => [disk.name, parentAt(disk, name)]));
    const sizes = mapValues(presentSizes(spec), (_, disk) => this.parents[disk]?.sizeBytes ?? null);
    this.#snapshot = newSnapshot(
      activeSpec,
      { name: `clone-${id}`, description: 'Temporary, for a linked clone' },
      {
        id,
        createdAtMs: context.clock.wallTime(),
        guest: held.running === null ? 'off' : 'running',
        disks: sizes,
        isForClone: true,
      },
    );
  }

  /** The caller must call `remove` afterwards, even if `prepare` rejects. */
  async prepare(): Promise<void> {
    const snapshot = this.#snapshot;
    this.#isBegun = true;
    await this.#held.objects.complete((spec) => {
      const { snapshots = [] } = withoutSnapshot(spec, snapshot.id);
      return { ...spec, snapshots: [...snapshots, snapshot] };
    });
    await this.#images.prepare(this.#held, snapshot);
  }

  /** The guest is off, or held with its disks flushed. */
  take(): Promise<void> {
    return this.#images.capture(this.#held, this.#snapshot);
  }

  /** After `take` has resolved, and the guest runs again. */
  complete(): Promise<void> {
    return this.#images.complete(this.#held);
  }

  /** Ceph keeps the data for the children. Never rejects: the sweep of snapshots removes what is left. */
  remove(): Promise<void> {
    this.#removal ??= this.#remove();
    return this.#removal;
  }

  async #remove(): Promise<void> {
    const held = this.#held;
    if (!this.#isBegun || held.isOver()) return;
    try {
      await this.#images.remove(held, this.#snapshot);
      await held.objects.complete((spec) => withoutSnapshot(spec, this.#snapshot.id));
    } catch (error) {
      const text = `${held.name}: the snapshot for a clone will be removed later: ${String(error)}`;
      this.#context.log.info(text, { vm: held.vm });
    }
  }
}
