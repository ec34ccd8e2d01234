// Overlays: the store switches and merges them, and a guest sees one raw disk. See docs/internals/protocols/overlays.md.

import { layersOf } from '../../../model/snapshots/chain.ts';
import { overlayBytes } from '../../../model/storage/overlay-layout.ts';
import type { StoreMerge } from '../../../storage/api/overlays.ts';
import type { SnapshotVm } from '../participant.ts';
import type { LayerCopy, LayerSteps, MergePlan, MergeWatch } from './layer-steps.ts';

export const overlaySteps: LayerSteps = {
  objectBytes: overlayBytes,
  emptyHeader: () => new Uint8Array(0),
  async grow({ objects }, disk) {
    await objects.follow(disk);
    if (objects.isInGuest(disk)) (await objects.growable(disk)).disconnectClients();
  },
  async mergeBytes({ objects }, { layer, below }) {
    return (await objects.overlays([layer, below])).mergeBytes(layer, below);
  },
  merge: (...merge) => new OverlayCopy(...merge),
};

class OverlayCopy implements LayerCopy {
  readonly #held: SnapshotVm;
  readonly #plan: MergePlan;
  readonly #watch: MergeWatch;
  #merge: StoreMerge | null = null;

  constructor(held: SnapshotVm, plan: MergePlan, watch: MergeWatch) {
    this.#held = held;
    this.#plan = plan;
    this.#watch = watch;
  }

  async copy(): Promise<void> {
    const { objects } = this.#held;
    const { disk, layer, below } = this.#plan;
    await objects.follow(disk);
    const merge = await (await objects.overlays([layer, below])).startMerge(layer, below);
    this.#merge = merge;
    this.#watch.onStarted();
    await this.#watch.untilReady(() => merge.progress());
  }

  async complete(): Promise<void> {
    const completed = (this.#merge as StoreMerge).complete();
    await this.#held.objects.unlessOver(completed, this.#watch.obstacle);
  }

  /** For as long as the record is not known, both elements keep getting each write. That is right for either outcome. */
  async settle(isRecordKnown: boolean): Promise<boolean> {
    const { objects, running } = this.#held;
    const { disk, layer } = this.#plan;
    if (running === null) {
      if (isRecordKnown) await this.#merge?.end();
      return true;
    }
    return this.#watch.chains.whenKnown(running.entry, isRecordKnown, async () => {
      if (!layersOf(objects.spec, disk).some(({ name }) => name === layer))
        await running.disks.overlays.follow(disk);
      await this.#merge?.end();
    });
  }
}
