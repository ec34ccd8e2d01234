// A disk in the recycle bin as the content of a new disk. Nobody writes it, so any host reads it without a lock. The copy counts
// only if the item is unchanged afterwards.

import { HoldfastError, reworded } from '../../../../model/errors.ts';
import type { Epoch, VmId } from '../../../../model/ids.ts';
import { itemText } from '../../../../model/storage/bin-text.ts';
import type { BinnedContent } from '../../../../model/storage/binned-content.ts';
import { unallocatedBytes } from '../../../../ports/disk-provider.ts';
import type { DiskReader } from '../../../../storage/api/export-copy.ts';
import type { ReadChain } from '../../../../storage/api/salvage.ts';
import type { TaskControl } from '../../../services/tasks/registry.ts';
import { type Binned, binItemOf, disksIn, keyOf } from '../../../services/vm/bin-items.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { DiskContent, SourceFacts } from './content.ts';
import { hardDiskNamed } from './vm-source.ts';

export interface BinSource extends SourceFacts {
  readonly vm: VmId;
  readonly key: Epoch | string;
  readonly disk: string;
}

export function findBinSource(context: ManagerContext, binned: Binned, disk: string): BinSource {
  const item = binItemOf(context, binned);
  const disks = Object.entries(disksIn(binned)).map(([name, sizeBytes]) => ({ name, sizeBytes }));
  const { sizeBytes } = hardDiskNamed(`The item ${item.name}`, disks, disk);
  const what = item.kind === 'disk' ? item.name : `${disk} of ${itemText(item)}`;
  const text = `${what} in the recycle bin`;
  return { vm: binned.view.vm, key: keyOf(binned), disk, sizeBytes, text };
}

export function binContent(
  context: ManagerContext,
  target: VmId,
  source: BinSource,
  { control }: TaskControl,
): DiskContent {
  const { storage, runner } = context;
  const { vm, key, disk, sizeBytes, text } = source;
  const locate = () => storage.bin.contentOf(vm, key, disk);
  const onProgress = (doneBytes: number) => control.reportBytes(doneBytes, sizeBytes);
  return {
    ...source,
    async copyTo(served, until) {
      try {
        const content = await locate();
        const copy = (chain: ReadChain) => runner.flatten(chain, target, served, until, onProgress);
        const [copied] = await Promise.allSettled([reading(context, content, sizeBytes, copy)]);
        // That the item has left is the better reason for a failed read.
        if (JSON.stringify(await locate()) !== JSON.stringify(content)) {
          const hint = 'Run the command again.';
          throw new HoldfastError('conflict', 'a snapshot below it was removed meanwhile', {
            hint,
          });
        }
        if (copied.status === 'rejected') throw copied.reason;
      } catch (error) {
        throw reworded(error, (why) => `${text} cannot be copied: ${why}`);
      }
    },
  };
}

async function reading(
  { storage, runner }: ManagerContext,
  content: BinnedContent,
  sizeBytes: number,
  work: (chain: ReadChain) => Promise<void>,
): Promise<void> {
  if ('objects' in content) {
    const open = async ({ name, id }: (typeof content.objects)[number], at: number) => ({
      name,
      overlay: content.hasOverlays && at > 0 ? { object: id, diskBytes: sizeBytes } : undefined,
      reader: await storage.readObject(id),
    });
    const chain = await Promise.all(content.objects.map(open));
    return work(chain.length > 1 ? chain : chain.map((it) => cutTo(sizeBytes, it.reader)));
  }
  const { snapshot } = content;
  const how = snapshot === undefined ? { readOnly: true } : ({ readOnly: true, snapshot } as const);
  const image = await runner.cephPools.provider(content.storage).open(content.image, how);
  const reader: DiskReader = {
    sizeBytes: image.sizeBytes,
    read: (offset, length) => image.read(offset, length),
    zeroBytes: (offset, length) => unallocatedBytes(image, offset, length),
  };
  try {
    await work([cutTo(sizeBytes, reader)]);
  } finally {
    await image.close().catch(() => undefined);
  }
}

/** A disk that was removed during its resize may be larger than its guest has seen it. */
function cutTo(sizeBytes: number, reader: DiskReader): ReadChain[number] {
  return { name: 'disk', reader: { ...reader, sizeBytes: Math.min(sizeBytes, reader.sizeBytes) } };
}
