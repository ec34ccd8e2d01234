// Admission control: whether this host can run a VM now. A start is checked here before it takes the lock, whoever asked
// for it.

import { aboutVm, HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { type DrainReason, drainText } from '../../model/ha/drain.ts';
import {
  footprintOf,
  footprintText,
  freed,
  hasRoom,
  less,
  type Sizing,
  shortageOf,
} from '../../model/ha/footprint.ts';
import type { VmId } from '../../model/ids.ts';
import {
  added,
  lackText,
  type PoolCounts,
  requiredDevices,
} from '../../model/passthrough/counts.ts';
import { settingsOf } from '../../model/passthrough/requests.ts';
import { roundSize } from '../../model/quantities.ts';
import { savedMemoryOf } from '../../model/snapshots/saved-memory.ts';
import { problemText } from '../../model/storage-problem.ts';
import { type Offer, unmetRequirement } from '../../model/vm/capabilities.ts';
import { unusableText } from '../../model/vm/path-disk.ts';
import { liveRestoreOf, type RestoreSource } from '../../model/vm/snapshot.ts';
import { imagesOf, pathDisks, requirementsOf, type VmSpec } from '../../model/vm/vm.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { StartCheck } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import { isSuperseded, type LocalVm, type LocalVms } from '../local-vms.ts';
import { type PathIdentities, pathHint } from '../path-identities.ts';

interface Parts {
  readonly vms: LocalVms;
  readonly pathIdentities: PathIdentities;
  readonly offer: () => Offer | undefined;
  readonly repositoryProbes: { known(source: RestoreSource): Promise<void> };
  /** Whether this host was removed from the cluster. */
  readonly hasLeft: () => boolean;
}

export class Admission {
  /** Why this host takes no VMs; null if it does. */
  drain: DrainReason | null = null;
  /** The placement rule that keeps a migrating VM off this host; null if there is none. */
  ruleRefusal: (vm: VmId) => string | null = () => null;
  startCheck: StartCheck = () => undefined;
  readonly #context: RunnerContext;
  readonly #parts: Parts;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** The checks that need no I/O. Returns the VM, or throws. A guest that migrates here is checked, and returned, with
   * the specification that it `runsWith`. */
  admit(vm: VmId, runsWith?: VmSpec): VmView {
    const { self, kind, storage } = this.#context;
    const known = storage.vm(vm);
    const spec = runsWith ?? (known && savedMemoryOf(known.spec) ? known.activeSpec : undefined);
    const view = known === null || spec === undefined ? known : { ...known, spec };
    if (kind === 'witness') {
      const text = aboutVm(view?.name ?? vm, `${self} is a witness and runs no VMs`);
      throw new HoldfastError('no-capacity', text);
    }
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${vm} is not known on this host`);
    const existing = this.#parts.vms.get(vm);
    if (existing !== undefined && isSuperseded(existing)) {
      const text = 'an earlier guest on this host is still being cleaned up';
      throw new HoldfastError('guest-failed', aboutVm(view.name, text));
    }
    if (existing !== undefined) {
      const text = `VM ${view.name} is already ${existing.life.state} on this host`;
      throw new HoldfastError('already-running', text);
    }
    if (this.#parts.vms.isIncoming(vm)) {
      throw new HoldfastError('conflict', `VM ${view.name} is migrating to this host`);
    }
    if (this.#parts.hasLeft()) {
      const text = `${self} was removed from the cluster and runs no VMs`;
      throw new HoldfastError('no-capacity', aboutVm(view.name, text));
    }
    this.#assertNotDraining(view);
    const rule = runsWith === undefined ? null : this.ruleRefusal(vm);
    if (rule !== null) throw new HoldfastError('rule-violation', aboutVm(view.name, rule));
    this.#assertRoom(view, []);
    if (!view.accessible.accessible) {
      throw new HoldfastError('inaccessible', aboutVm(view.name, view.accessible.text));
    }
    return view;
  }

  /** Throws `path-unusable` if this host lacks a capability that the VM requires, or cannot use its boot image or one
   * of its disks at paths. Another host may be able to. Throws `storage-unavailable` if it cannot use one of its RBD images. */
  async assertResources({ vm, name, spec, needs }: VmView): Promise<void> {
    const { self, guests } = this.#context;
    const images = imagesOf(spec.disks);
    if (this.#context.cephPools.problemOf(images) !== null) await this.assertCephPools(name, spec);
    const restore = liveRestoreOf(spec);
    if (restore !== null) await this.#parts.repositoryProbes.known(restore);
    const unmet = unmetRequirement(requirementsOf(spec, needs), this.#parts.offer());
    if (unmet !== null) {
      throw new HoldfastError('path-unusable', aboutVm(name, `${self} has no ${unmet}`));
    }
    const bootProblem = await guests.bootProblem(spec.boot);
    if (bootProblem !== null) {
      const text = `VM ${name} cannot be started on ${self}: ${bootProblem}`;
      throw new HoldfastError('path-unusable', text);
    }
    for (const disk of pathDisks(spec.disks)) {
      const problem = await guests.pathProblem(disk.path);
      if (problem !== null)
        throw new HoldfastError('path-unusable', unusableText(name, disk, self, problem), {
          hint: pathHint(name, self),
        });
      await this.#parts.pathIdentities.assertOwn(vm, spec, disk);
    }
  }

  /** Probes the Ceph pools of the VM's images, and throws `storage-unavailable` if this host cannot use one of them. */
  async assertCephPools(name: string, { disks }: VmSpec): Promise<void> {
    const { self, cephPools } = this.#context;
    const images = imagesOf(disks);
    await cephPools.refresh(Object.keys(images ?? {}));
    const found = cephPools.problemOf(images);
    if (found === null) return;
    const text = aboutVm(
      name,
      `${self} cannot use storage ${found.storage}: ${problemText(found.problem)}`,
    );
    throw new HoldfastError('storage-unavailable', text);
  }

  /** Throws if this host could not start a running VM again, as it is defined now. */
  async assertRestartable(entry: LocalVm, view: VmView): Promise<void> {
    this.#assertNotDraining(view);
    const gained = requiredDevices([view.spec]) && (await this.#offerGainedWithout(entry.vm));
    const spec = this.#parts.vms.spec(entry);
    const passed = entry.guest?.passedDevices;
    const active = spec && passed ? { ...spec, ...settingsOf(passed) } : spec;
    this.#assertRoom(view, active === null ? [] : [active], gained);
    await this.assertResources(view);
  }

  /** The offer gains the devices of a guest's optional requests, and loses those that are gone or have left their pools. */
  async #offerGainedWithout(vm: VmId): Promise<PoolCounts | undefined> {
    const { guests } = this.#context;
    const without = await guests.passthrough?.countsWithout(vm);
    return without && added(without, guests.capabilities().poolDevices, -1);
  }

  #assertNotDraining({ name }: VmView): void {
    if (this.drain === null) return;
    const text = aboutVm(name, `${this.#context.self} ${drainText(this.drain)} and takes no VMs`);
    const hint = advise`Run ${action('GET /v1/hosts')} to see which hosts take VMs.`;
    throw new HoldfastError('no-capacity', text, { hint });
  }

  /** `ending`: the guest that the VM has here now, which frees its memory and devices before the start. */
  #assertRoom({ name, spec }: VmView, ending: readonly Sizing[], gained?: PoolCounts): void {
    const offer = this.#parts.offer();
    const room = less(this.#parts.vms.room(), freed(footprintOf(ending, offer)));
    room.freeDevices = added(room.freeDevices, gained);
    const footprint = footprintOf([spec], offer);
    if (hasRoom(room, footprint)) return;
    const lack = lackText(room.freeDevices, footprint.devices);
    if (lack !== null) {
      const text = aboutVm(name, `${this.#context.self} has ${lack}`);
      const hint = advise`${action('GET /v1/device-pools')} shows where devices are free.`;
      throw new HoldfastError('no-capacity', text, { hint });
    }
    const free = roundSize(shortageOf(room, footprint).freeBytes);
    const text = `VM ${name} needs ${footprintText(spec, offer, 'of')}, and this host has ${free} free`;
    throw new HoldfastError('no-capacity', text);
  }
}
