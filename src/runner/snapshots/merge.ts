// Merges one layer into the element below it: in the guest if that has the disk, and otherwise with a tool. See
// docs/internals/protocols/snapshots.md.

import { HoldfastError, ifError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import { chainOf, layeredImages, partsOf } from '../../model/snapshots/chain.ts';
import { sizeAbove, sizeAt } from '../../model/snapshots/disk-history.ts';
import { withMerged } from '../../model/snapshots/edits.ts';
import { namesText } from '../../model/text/names-text.ts';
import type { VmSnapshot } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { GuestLayers, ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { SnapshotStep } from '../../ports/probe.ts';
import type { MissingCopy } from '../../storage/api/second-copies.ts';
import type { SpaceDemand } from '../../storage/api/space.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';
import { type GuestChains, layerFormatOf, layersOfGuest } from './guest-chains.ts';
import type { SnapshotVm } from './participant.ts';
import { untilSecondCopy } from './second-copy.ts';

const pollMs = 100;
/** The space of a layer that has just been deleted is reported within this time. */
const freeingMs = 5000;

interface Plan {
  readonly snapshot: VmSnapshot;
  readonly disk: string;
  readonly layer: string;
  /** The size of the disk above the layer. */
  readonly sizeBytes: number;
}

/** For those of the snapshot's layers that somebody still reads. */
export function mergesOf(context: RunnerContext, held: SnapshotVm, snapshot: VmSnapshot): Merge[] {
  const { spec } = held.objects;
  return partsOf(spec, snapshot.id).flatMap(({ name: layer, media, merged, of: disk = '' }) => {
    const sizeBytes = media === 'layer' && !merged ? sizeAbove(spec, disk, snapshot.id) : null;
    return sizeBytes === null ? [] : new Merge(context, held, { snapshot, disk, layer, sizeBytes });
  });
}

class Merge {
  readonly layer: string;
  readonly #context: RunnerContext;
  readonly #held: SnapshotVm;
  readonly #plan: Plan;
  /** From the base up to the layer. */
  readonly #chain: readonly string[];
  readonly #below: string;
  /** Null unless a guest has the disk. */
  readonly #entry: LocalVm | null;
  /** The element below is an RBD image, which takes no space in the store, and has not grown. */
  readonly #isIntoImage: boolean;
  #shortage: HoldfastError | null = null;

  constructor(context: RunnerContext, held: SnapshotVm, plan: Plan) {
    const { objects, running } = held;
    this.layer = plan.layer;
    this.#context = context;
    this.#held = held;
    this.#plan = plan;
    this.#chain = chainOf(objects.spec, plan.disk, plan.snapshot.id + 1);
    this.#below = this.#chain.at(-2) ?? plan.disk;
    this.#isIntoImage = layeredImages(objects.spec).some(({ name }) => name === this.#below);
    this.#entry = running !== null && objects.isInGuest(plan.disk) ? running.entry : null;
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
      if (this.#entry === null) await this.#withTool();
      else await this.#inGuest(this.#entry, chains, hasGrown);
    } finally {
      release();
    }
  }

  async #intoImage(chains: GuestChains): Promise<void> {
    const { objects } = this.#held;
    await objects.open(this.#below); // that takes the last gaps from its export
    if (this.#entry === null) await this.#withTool();
    else await this.#inGuest(this.#entry, chains, false);
    await objects.closeBase(this.#below);
  }

  async #demand(bytes: number): Promise<SpaceDemand> {
    const { object } = await this.#held.objects.growable(this.#below);
    return { objects: [object], bytes, freesSpace: true };
  }

  async #estimate(): Promise<number> {
    const { objects } = this.#held;
    const { disk, layer } = this.#plan;
    const estimate = layerFormatOf(this.#context).mergeBytes({
      layer: await objects.io(layer),
      below: await objects.io(this.#below),
      baseBytes: this.#below === disk ? (await objects.growable(disk)).sizeBytes : null,
      isTop: this.#entry === null || chainOf(objects.spec, disk).at(-1) === layer,
    });
    return objects.unlessOver(estimate, () => this.#obstacle());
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
    const { snapshot, disk, sizeBytes } = this.#plan;
    if (sizeAt(objects.spec, snapshot, disk) === sizeBytes) return false;
    const layerBytes = layerFormatOf(this.#context).objectBytes(sizeBytes);
    await objects.grow(this.#below, this.#below === disk ? sizeBytes : layerBytes);
    return true;
  }

  async #withTool(): Promise<void> {
    const { objects, report } = this.#held;
    const chain: ServedObject[] = [];
    for (const name of this.#chain) chain.push(await objects.open(name));
    this.#reached('merging');
    const isCancelled = (): boolean => this.#obstacle() !== null;
    await layerFormatOf(this.#context)
      .merge({ chain, sizeBytes: this.#plan.sizeBytes, onProgress: report, isCancelled })
      .catch((error: unknown) => {
        throw this.#obstacle() ?? error;
      });
    await this.#untilSecondCopy();
    await this.#commit();
  }

  async #inGuest(entry: LocalVm, chains: GuestChains, hasGrown: boolean): Promise<void> {
    const layers = layersOfGuest(entry);
    let isRecordKnown = true;
    let isSettled = false;
    try {
      await layers.startMerge(this.#plan.disk, this.layer, hasGrown);
      this.#reached('merging');
      await this.#untilCopied(layers);
      await this.#untilSecondCopy();
      await this.#held.objects.unlessOver(layers.holdMerge());
      this.#assertNotMissing(this.#missingCopy());
      isRecordKnown = false;
      await this.#commit();
      isRecordKnown = true;
    } finally {
      isSettled = await chains.settle(entry, layers, isRecordKnown);
    }
    if (!isSettled) throw new HoldfastError('not-running', 'its guest or daemon stopped');
  }

  async #untilCopied(layers: GuestLayers): Promise<void> {
    for (let isReady = false; !isReady;) {
      await pause(this.#context.clock, pollMs);
      this.#assertWanted();
      const progress = await layers.mergeProgress().catch(ifError('timeout', null)); // QEMU is busy
      if (progress !== null) this.#held.report(progress.copiedBytes, progress.totalBytes);
      // The guest is about to be held, and would stay so until Ceph takes writes again.
      const isStalled = this.#isIntoImage && this.#held.objects.lossOf([this.#below]) !== null;
      isReady = progress?.isReady === true && !isStalled;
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
    const { objects, vm } = this.#held;
    const snapshots = this.#context.storage.vm(vm)?.spec.snapshots;
    const stopped = snapshots?.find(({ id }) => id === this.#plan.snapshot.id)?.stopped;
    if (stopped !== undefined) return new HoldfastError('stopped', stopped);
    // A guest cannot end a merge whose requests are waiting, so it is left to wait.
    const isInGuest = this.#entry?.guest?.layers?.unsettled;
    return objects.obstacle ?? this.#shortage ?? (isInGuest ? null : objects.lossOf(this.#chain));
  }

  #assertWanted(): void {
    const obstacle = this.#obstacle();
    if (obstacle !== null) throw obstacle;
  }

  #reached(step: SnapshotStep): void {
    const { vm } = this.#held;
    this.#context.probe.reached({ at: `snapshot.${step}`, vm, snapshot: this.#plan.snapshot.id });
  }
}
