// The steps that create, revert to and remove snapshots, for the holder of the VM's lock. The safety argument is in
// docs/internals/protocols/snapshots.md.

import { partition } from 'es-toolkit/array';
import { HoldfastError } from '../../model/errors.ts';
import { coveredDisks, partsOf } from '../../model/snapshots/chain.ts';
import { snapshotsWith, withDiskDeleted } from '../../model/snapshots/disk-history.ts';
import { withNewSnapshot, withoutSnapshot, withState } from '../../model/snapshots/edits.ts';
import {
  isRemovedDisk,
  type ObjectDisk,
  objectDisks,
  rbdDisks,
  type VmSnapshot,
} from '../../model/vm/vm.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { SnapshotStep } from '../../ports/probe.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';
import { revertDisks } from './disk-revert.ts';
import { whileFrozen } from './freeze.ts';
import { type GuestChains, layersOfGuest } from './guest-chains.ts';
import { newLayer, stepsFor } from './layers/new-layer.ts';
import { layerFormatOf } from './layers/qcow2-steps.ts';
import { mergesOf } from './merge.ts';
import type { SnapshotParticipant, SnapshotVm } from './participant.ts';

interface NewLayer {
  readonly disk: string;
  readonly layer: ObjectDisk;
  readonly served: ServedObject;
}

export class SnapshotSteps {
  readonly #context: RunnerContext;
  readonly #chains: GuestChains;
  readonly #participants: readonly SnapshotParticipant[];

  constructor(
    context: RunnerContext,
    chains: GuestChains,
    participants: readonly SnapshotParticipant[],
  ) {
    this.#context = context;
    this.#chains = chains;
    this.#participants = participants;
  }

  /** If this rejects, `abandonCreations` tells whether the snapshot has become ready all the same. */
  async create(held: SnapshotVm, snapshot: VmSnapshot): Promise<void> {
    const { objects, running } = held;
    const { id } = snapshot;
    layerFormatOf(this.#context); // only such hosts finish interrupted work
    // An export that still waits for its chain would take the new overlay as soon as that is open, and not at the switch.
    for (const { name } of objectDisks(coveredDisks(objects.spec)))
      if (objects.isInGuest(name)) await objects.openChain(name);
    await objects.edit((spec) => withNewSnapshot(spec, snapshot));
    this.#reached(held, 'begun', id);
    const layers: NewLayer[] = [];
    const covered = coveredDisks(objects.spec);
    const images = snapshot.restore === undefined ? [] : rbdDisks(covered);
    for (const disk of [...objectDisks(covered), ...images]) {
      if (snapshot.disks?.[disk.name] === null) continue;
      const layer = newLayer(this.#context, held.vm, objects.spec, disk, id);
      await objects.add(
        layer,
        disk.name,
        stepsFor(this.#context, layer).emptyHeader(disk.sizeBytes),
      );
      this.#reached(held, 'layerAdded', id);
      if (running !== null)
        layers.push({ disk: disk.name, layer, served: await objects.open(layer.name) });
    }
    let isFrozen = false;
    try {
      for (const one of this.#participants) await one.prepare?.(held, snapshot);
      objects.assertWanted();
      if (running === null) await this.#capture(held, snapshot);
      else isFrozen = await this.#switchGuest(held, running.entry, snapshot, layers);
    } finally {
      for (const one of this.#participants) await one.release?.(held);
    }
    this.#reached(held, 'captured', id);
    for (const one of this.#participants) await one.complete?.(held, snapshot);
    held.commit();
    const guest = isFrozen ? 'frozen' : snapshot.guest;
    await objects.edit((spec) => withState(spec, id, 'creating', { state: 'ready', guest }));
  }

  /** Gives up the snapshots that are `creating`. Afterwards the guest's chains are those of the record. */
  async abandonCreations(held: SnapshotVm): Promise<void> {
    const { objects, running } = held;
    await this.#context.storage.spareDisks.abandon(held.vm);
    const layers = running?.entry.guest?.layers;
    if (running !== null && layers && !(await this.#chains.settle(running.entry, layers, true))) {
      throw new HoldfastError('not-running', 'its guest or daemon stopped');
    }
    for (const { id, state } of objects.spec.snapshots ?? []) {
      if (state !== 'creating') continue;
      if (running !== null && layers !== undefined) {
        const used = Object.values(await layers.chains()).flat();
        // Nothing was ever written to a layer that the guest has not switched to.
        const isUnused = ({ name, overlay }: ObjectDisk): boolean =>
          overlay === true ? running.disks.overlays.isUnused(name) : !used.includes(name);
        await objects.drop(partsOf(objects.spec, id).filter(isUnused));
      }
      await objects.edit((spec) => withState(spec, id, 'creating', { state: 'removing' }));
    }
  }

  /** For a snapshot that is `reverting`, and a VM without a guest. It creates no layer unless one is lost, so it works with hosts down. */
  async completeRevert(held: SnapshotVm, snapshot: VmSnapshot): Promise<void> {
    const { objects } = held;
    const { id, name } = snapshot;
    const away = await revertDisks(this.#context, held, snapshot);
    for (const one of this.#participants) await one.revert?.(held, snapshot);
    await objects.complete((spec) => withState(spec, id, 'reverting', { state: 'ready' }));
    if (objects.spec.standby !== undefined) return;
    const without = away.length === 0 ? '' : `, without the inaccessible ${away.join(', ')}`;
    const text = `Reverted VM ${held.name} to snapshot ${name}${without}`;
    this.#context.log.info(text, { vm: held.vm });
    this.#context.emit('snapshot.reverted', text, held, { snapshot: name });
  }

  /** The part of a removal that leaves the guest alone, and frees the snapshot's space in Ceph. It may be repeated. */
  async removeOutsideGuest(held: SnapshotVm, snapshot: VmSnapshot): Promise<void> {
    const parts = partsOf(held.objects.spec, snapshot.id);
    if (!parts.some(({ media }) => media === 'layer')) return this.completeRemoval(held, snapshot);
    for (const one of this.#participants) await one.remove?.(held, snapshot);
  }

  /** For a snapshot that is `removing`. */
  async completeRemoval(held: SnapshotVm, snapshot: VmSnapshot): Promise<void> {
    const { objects } = held;
    const { id, name } = snapshot;
    for (const { name: disk } of objects.spec.disks.filter(isRemovedDisk)) {
      if (snapshotsWith(objects.spec, disk).length === 0)
        await objects.change((spec) => withDiskDeleted(spec, disk));
    }
    for (const merge of mergesOf(this.#context, held, snapshot)) {
      await merge.run(this.#chains);
      await objects.drop([{ name: merge.layer }]);
      this.#reached(held, 'layerDropped', id);
    }
    for (const one of this.#participants) await one.remove?.(held, snapshot);
    await objects.drop(partsOf(objects.spec, id));
    await objects.edit((spec) => withoutSnapshot(spec, id));
    if (snapshot.recovery !== undefined) return; // one goes with every backup
    if (snapshot.isForClone === true || snapshot.isForUndo === true) return;
    const text = `Removed snapshot ${name} of VM ${held.name}`;
    this.#context.log.info(text, { vm: held.vm });
    this.#context.emit('snapshot.removed', text, held, { snapshot: name });
  }

  /** Resolves with whether the guest's file systems were frozen. */
  async #switchGuest(
    held: SnapshotVm,
    entry: LocalVm,
    snapshot: VmSnapshot,
    added: readonly NewLayer[],
  ): Promise<boolean> {
    const layers = layersOfGuest(entry);
    const [overlays, images] = partition(added, ({ layer }) => layer.overlay === true);
    const release = () => this.#chains.settle(entry, layers, true);
    const instant = async (): Promise<void> => {
      try {
        await held.objects.unlessOver(layers.hold());
        this.#reached(held, 'held', snapshot.id);
        await layers.switchOver();
        await Promise.all(overlays.map(({ disk }) => held.objects.follow(disk)));
        this.#reached(held, 'switched', snapshot.id);
        await this.#capture(held, snapshot);
        // A guest that has ended during the hold may have lost what the participants have read.
        held.objects.assertWanted();
      } finally {
        await release();
      }
    };
    try {
      await layers.prepare(Object.fromEntries(images.map(({ disk, served }) => [disk, served])));
      // A guest that resumed from memory with frozen file systems would have nobody to thaw them.
      const guest = snapshot.hasMemory === true ? {} : (entry.guest ?? {});
      return (await whileFrozen(guest, held.objects.spec, instant)).consistency === 'filesystem';
    } finally {
      await release();
    }
  }

  /** The hold lasts until all have ended, also if one fails. */
  async #capture(held: SnapshotVm, snapshot: VmSnapshot): Promise<void> {
    const all = this.#participants.map(async (one) => one.capture?.(held, snapshot));
    for (const one of await Promise.allSettled(all))
      if (one.status === 'rejected') throw one.reason;
  }

  #reached({ vm }: SnapshotVm, step: SnapshotStep, snapshot: number): void {
    this.#context.probe.reached({ at: `snapshot.${step}`, vm, snapshot });
  }
}
