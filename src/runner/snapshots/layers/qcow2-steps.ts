// Layers in qcow2, which the hypervisor opens: in the guest if that has the disk, and otherwise in a tool.

import { HoldfastError, ifError } from '../../../model/errors.ts';
import { chainOf, layeredImages } from '../../../model/snapshots/chain.ts';
import type { LayerFormat, ServedObject } from '../../../ports/hypervisor/disk-layers.ts';
import type { RunnerContext } from '../../context.ts';
import type { LocalVm } from '../../local-vms.ts';
import { layersOfGuest } from '../guest-chains.ts';
import type { SnapshotVm } from '../participant.ts';
import type { LayerCopy, LayerSteps, MergePlan, MergeWatch } from './layer-steps.ts';

export function layerFormatOf({ self, guests }: RunnerContext): LayerFormat {
  if (guests.layerFormat !== undefined) return guests.layerFormat;
  const text = `the guests of ${self} do not support snapshots`;
  throw new HoldfastError('conflict', text, { hint: '' });
}

export function qcow2Steps(format: LayerFormat): LayerSteps {
  return {
    objectBytes: (diskBytes) => format.objectBytes(diskBytes),
    emptyHeader: (diskBytes) => format.emptyHeader(diskBytes),
    async grow({ objects }, disk, sizeBytes) {
      if (!objects.isInGuest(disk)) await format.grow(await objects.openChain(disk), sizeBytes);
    },
    async mergeBytes({ objects }, { disk, layer, below }) {
      return format.mergeBytes({
        layer: await objects.io(layer),
        below: await objects.io(below),
        baseBytes: below === disk ? (await objects.growable(disk)).sizeBytes : null,
        isTop: !objects.isInGuest(disk) || chainOf(objects.spec, disk).at(-1) === layer,
      });
    },
    merge(held, plan, watch) {
      const entry = held.objects.isInGuest(plan.disk) ? held.running?.entry : undefined;
      return entry ? inGuest(entry, held, plan, watch) : withTool(format, held, plan, watch);
    },
  };
}

function inGuest(
  entry: LocalVm,
  { objects }: SnapshotVm,
  { disk, layer, below }: MergePlan,
  watch: MergeWatch,
): LayerCopy {
  const layers = layersOfGuest(entry);
  const isIntoImage = layeredImages(objects.spec).some(({ name }) => name === below);
  return {
    async copy() {
      await layers.startMerge(disk, layer, watch.hasGrown);
      watch.onStarted();
      await watch.untilReady(async () => {
        const progress = await layers.mergeProgress().catch(ifError('timeout', null)); // QEMU is busy
        // The guest is about to be held, and would stay so until Ceph takes writes again.
        const isStalled = isIntoImage && objects.lossOf([below]) !== null;
        return progress && { ...progress, isReady: progress.isReady && !isStalled };
      });
    },
    complete: () => layers.holdMerge(),
    settle: (isRecordKnown) => watch.chains.settle(entry, layers, isRecordKnown),
  };
}

function withTool(
  format: LayerFormat,
  { objects, report }: SnapshotVm,
  { chain: names, sizeBytes }: MergePlan,
  { obstacle, onStarted }: MergeWatch,
): LayerCopy {
  return {
    async copy() {
      const chain: ServedObject[] = [];
      for (const name of names) chain.push(await objects.open(name));
      onStarted();
      const isCancelled = (): boolean => obstacle() !== null;
      await format
        .merge({ chain, sizeBytes, onProgress: report, isCancelled })
        .catch((error: unknown) => {
          throw obstacle() ?? error;
        });
    },
    complete: async () => {},
    settle: async () => true,
  };
}
