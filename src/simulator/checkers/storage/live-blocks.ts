// The blocks that a replica has in its ring, as an opening would find them on the drive.

import { decodeSlots, slotBytes } from '../../../storage/component/meta.ts';
import { type Blocks, decodeRing } from '../../../storage/component/ring/ring-format.ts';
import type { VirtualDisk } from '../../world/disk/disk.ts';

/** `file`: the replica's data file. `state`: now, or after a loss of power. */
export function liveBlocks(drive: VirtualDisk, file: string, state: 'content' | 'durable'): Blocks {
  const beside = (suffix: string) => drive.files.get(file.replace(/data$/, suffix))?.[state];
  const ring = beside('ring');
  if (ring === undefined) return new Map();
  const component = file.slice('components/'.length, -'.data'.length);
  const header = () => {
    try {
      return decodeSlots(beside('head')?.bytesAt(0, 2 * slotBytes) as Uint8Array, component).meta;
    } catch {
      return { component, sizeBytes: Number.POSITIVE_INFINITY };
    }
  };
  return decodeRing(ring.bytesAt(0, ring.sizeBytes), header(), drive.crc32).blocks;
}
