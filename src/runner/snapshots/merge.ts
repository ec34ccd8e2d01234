// Merges one layer into the element below it. See docs/internals/protocols/snapshots.md.

import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import { chainOf, layeredImages, partsOf } from '../../model/snapshots/chain.ts';
import { sizeAbove, sizeAt } from '../../model/snapshots/disk-history.ts';
import { withMerged } from '../../model/snapshots/edits.ts';
import { namesText } from '../../model/text/names-text.ts';
import type { ObjectDisk, VmSnapshot } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { MergeProgress } from '../../ports/hypervisor/disk-layers.ts';
import type { SnapshotStep } from '../../ports/probe.ts';
import type { MissingCopy } from '../../storage/api/second-copies.ts';
import type { SpaceDemand } from '../../storage/api/space.ts';
import type { RunnerContext } from '../context.ts';
import type { GuestChains } from './guest-chains.ts';
import type { LayerSteps, MergePlan } from './layers/layer-steps.ts';
import { stepsFor } from './layers/new-layer.ts';
import type { SnapshotVm } from './participant.ts';
import { untilSecondCopy } from './second-copy.ts';

const pollMs = 100;
/** The space of a layer that has just been deleted is reported within this time. */
const freeingMs = 5000;

/** For those of the snapshot's layers that somebody still reads. */
export function mergesOf(context: RunnerContext, held: SnapshotVm, snapshot: VmSnapshot): Merge[] {
  const { spec } = held.objects;
  return partsOf(spec, snapshot.id).flatMap((layer) => {
    const { media, merged, of: disk = '' } = layer;
    const sizeBytes = media === 'layer' && !merged ? sizeAbove(spec, disk, snapshot.id) : null;
    return sizeBytes === null ? [] : new Merge(context, held, snapshot, layer, sizeBytes);
  });
}

class Merge {
  readonly layer: string;
  readonly #context: RunnerContext;
  readonly #held: SnapshotVm;
  readonly #snapshot: VmSnapshot;
  readonly #plan: MergePlan;
  readonly #steps: LayerSteps;
  readonly #below: string;
  /** The element below is an RBD image, which takes no space in the store, and has not grown. */
  readonly #isIntoImage: boolean;
  #shortage: HoldfastError | null = null;

  constructor(
    context: RunnerContext,
    held: SnapshotVm,
    snapshot: VmSnapshot,
    layer: ObjectDisk,
    sizeBytes: number,
  ) {
    const { spec } = held.objects;
    const { name, of: disk = '' } = layer;
    const chain = chainOf(spec, disk, snapshot.id + 1);
    this.layer = name;
    this.#context = context;
    this.#held = held;
    this.#snapshot = snapshot;
    this.#steps = stepsFor(context, layer);
    this.#below = chain.at(-2) ?? disk;
    this.#plan = { disk, layer: name, below: this.#below, chain, sizeBytes };
    this.#isIntoImage = layeredImages(spec).some((one) => one.name === this.#below);
  }

  /** Throws if it could not succeed now. Changes nothing. */
  async check(): Promise<void> {
    const { space } = this.#context.storage;
    this.#assertWanted();
    this.#assertCopyPossible();
    if (this.#isIntoImage) return;
    if (space.shortage(await this.#demand(this.#plan.sizeBytes), true) === null) return;
    const shortage = space.shortage(await this.#demand(await this.#estimate()), true);
    if (shortage !== null) throw shortage;
  }

  /** Resolves when the record says that the layer is merged, and no guest has it open. */
  async run(chains: GuestChains): Promise<void> {
    this.#assertWanted();
    this.#assertCopyPossible();
    if (this.#isIntoImage) return this.#intoImage(chains);
    const release = await this.#reserve(await this.#demand(await this.#estimate()));
    try {
      const hasGrown = await this.#growBelow();
      await this.#untilSecondCopy();
      await this.#copyAndCommit(chains, hasGrown);
    } finally {
      release();
    }
  }

  async #intoImage(chains: GuestChains): Promise<void> {
    const { objects } = this.#held;
    await objects.open(this.#below); // that takes the last gaps from its export
    await this.#copyAndCommit(chains, false);
    await objects.closeBase(this.#below);
  }

  async #demand(bytes: number): Promise<SpaceDemand> {
    const { object } = await this.#held.objects.growable(this.#below);
    return { objects: [object], bytes, freesSpace: true };
  }

  #estimate(): Promise<number> {
    const estimate = this.#steps.mergeBytes(this.#held, this.#plan);
    return this.#held.objects.unlessOver(estimate, () => this.#obstacle());
  }

  /** Waits for as long as other reservations are in the way. */
  async #reserve(demand: SpaceDemand): Promise<() => void> {
    const { storage, clock } = this.#context;
    let fittedAtMs = clock.now();
    while (storage.space.shortage(demand) !== null && clock.now() - fittedAtMs < freeingMs) {
      if (storage.space.shortage(demand, true) === null) fittedAtMs = clock.now();
      await pause(clock, pollMs);
      this.#assertWanted();
    }
    return storage.space.reserve(demand, (error) => {
      this.#shortage = error;
    });
  }

  /** False: the disk has not grown since the snapshot. */
  async #growBelow(): Promise<boolean> {
    const { objects } = this.#held;
    const { disk, sizeBytes } = this.#plan;
    if (sizeAt(objects.spec, this.#snapshot, disk) === sizeBytes) return false;
    const layerBytes = this.#steps.objectBytes(sizeBytes);
    await objects.grow(this.#below, this.#below === disk ? sizeBytes : layerBytes);
    return true;
  }

  async #copyAndCommit(chains: GuestChains, hasGrown: boolean): Promise<void> {
    const copy = this.#steps.merge(this.#held, this.#plan, {
      chains,
      hasGrown,
      obstacle: () => this.#obstacle(),
      onStarted: () => this.#reached('merging'),
      untilReady: (poll) => this.#untilReady(poll),
    });
    let isRecordKnown = true;
    let isSettled = false;
    try {
      await copy.copy();
      await this.#untilSecondCopy();
      await this.#held.objects.unlessOver(copy.complete());
      this.#assertNotMissing(this.#missingCopy());
      isRecordKnown = false;
      await this.#commit();
      isRecordKnown = true;
    } finally {
      isSettled = await copy.settle(isRecordKnown);
    }
    if (!isSettled) throw new HoldfastError('not-running', 'its guest or daemon stopped');
  }

  async #untilReady(poll: () => Promise<MergeProgress | null>): Promise<void> {
    for (let isReady = false; !isReady;) {
      await pause(this.#context.clock, pollMs);
      this.#assertWanted();
      const progress = await poll();
      if (progress !== null) this.#held.report(progress.copiedBytes, progress.totalBytes);
      isReady = progress?.isReady === true;
    }
  }

  /** The merge deletes all copies of the layer, also those that are away. So the element below needs a second copy first. */
  #missingCopy(): MissingCopy | null {
    const { secondCopies } = this.#context.storage;
    const [layer, below] = [this.#objectOf(this.layer), this.#objectOf(this.#below)];
    return layer && below && secondCopies.isMirrored(layer) ? secondCopies.missing(below) : null;
  }

  #objectOf(name: string): ObjectId | undefined {
    const objects = this.#context.storage.objects(this.#held.vm);
    return objects.find((one) => one.kind === 'disk' && one.name === name)?.object;
  }

  /** It opens nothing, because that would take an absent replica of a stopped VM out of the in-sync set. */
  #assertCopyPossible(): void {
    const missing = this.#missingCopy();
    if (missing?.outlook === 'impossible') this.#assertNotMissing(missing);
  }

  async #untilSecondCopy(): Promise<void> {
    if (this.#missingCopy() === null) return;
    const { object } = await this.#held.objects.growable(this.#below);
    const goesOn = (): boolean => this.#obstacle() === null;
    const missing = await untilSecondCopy(this.#context, object, goesOn);
    this.#assertWanted();
    this.#assertNotMissing(missing);
  }

  /** A standby VM has its data in backups too, and could not follow them without merges. */
  #assertNotMissing(missing: MissingCopy | null): void {
    if (missing === null || this.#held.objects.spec.standby !== undefined) return;
    const hosts = namesText(missing.hosts, 3);
    const lack =
      missing.outlook === 'impossible'
        ? 'is away, and no device can take a partial replica'
        : 'is behind, and it has no partial replica yet';
    const text = `the merge would leave data of ${this.#plan.disk} with a single copy: its replica on ${hosts} ${lack}`;
    const hint = `Bring back the storage of ${hosts}. To accept single copies in the whole cluster, run \`holdfast cluster repair --partial-replicas off\`.`;
    throw new HoldfastError('conflict', text, { hint });
  }

  async #commit(): Promise<void> {
    const { objects } = this.#held;
    this.#reached('mergeReady');
    objects.assertWanted();
    await objects.edit((spec) => withMerged(spec, this.layer));
    this.#reached('merged');
  }

  #obstacle(): HoldfastError | null {
    const { objects, vm, running } = this.#held;
    const snapshots = this.#context.storage.vm(vm)?.spec.snapshots;
    const stopped = snapshots?.find(({ id }) => id === this.#snapshot.id)?.stopped;
    if (stopped !== undefined) return new HoldfastError('stopped', stopped);
    // A guest cannot end a merge whose requests are waiting, so it is left to wait.
    const isInGuest = running?.entry.guest?.layers?.unsettled;
    return (
      objects.obstacle ?? this.#shortage ?? (isInGuest ? null : objects.lossOf(this.#plan.chain))
    );
  }

  #assertWanted(): void {
    const obstacle = this.#obstacle();
    if (obstacle !== null) throw obstacle;
  }

  #reached(step: SnapshotStep): void {
    const { vm } = this.#held;
    this.#context.probe.reached({ at: `snapshot.${step}`, vm, snapshot: this.#snapshot.id });
  }
}
