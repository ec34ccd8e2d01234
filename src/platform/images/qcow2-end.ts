// Finds where the compressed data of a qcow2 image ends. `qemu-img` does not notice an image that is cut within its last
// compressed cluster, and reads garbage from it. The format: https://www.qemu.org/docs/master/interop/qcow2.html

import { open } from 'node:fs/promises';
import { withFile } from '../../model/primitives/with-file.ts';

const sectorBytes = 512;
const offsetMask = 0x00ff_ffff_ffff_fe00n;
const extendedL2Bit = 16;
/** QEMU's limits. */
const [minClusterBits, maxClusterBits, maxL1Bytes] = [9, 21, 32 * 2 ** 20];

/** Pads with zeros beyond the end of the file. */
type Read = (offset: number, length: number) => Promise<Buffer>;

/** Returns the least size that the file must have, or null if its tables are damaged. The last sector may be stored in part. */
export function compressedEnd(path: string): Promise<number | null> {
  return withFile(open(path), async (file) => {
    const read: Read = async (offset, length) =>
      (await file.read(Buffer.alloc(length), 0, length, offset)).buffer;
    return compressedEndIn(read, (await file.stat()).size);
  });
}

export async function compressedEndIn(read: Read, fileBytes: number): Promise<number | null> {
  const header = await read(0, 80);
  const clusterBits = header.readUInt32BE(20);
  const isExtended = header.readUInt32BE(4) >= 3 && (header.readUInt32BE(76) & extendedL2Bit) > 0;
  const [l1Offset, l1Bytes] = [Number(header.readBigUInt64BE(40)), 8 * header.readUInt32BE(36)];
  if (clusterBits < minClusterBits || clusterBits > maxClusterBits) return null;
  if (l1Bytes === 0) return 0;
  if (l1Bytes > maxL1Bytes || l1Offset + l1Bytes > fileBytes) return null;
  // Tables do not overlap, so the file's size limits their number.
  let tablesLeft = Math.floor(fileBytes / 2 ** clusterBits);
  const l1 = await read(l1Offset, l1Bytes);
  let endBytes = 0;
  for (let at = 0; at < l1.length; at += 8) {
    const offset = Number(l1.readBigUInt64BE(at) & offsetMask);
    if (offset === 0) continue;
    if (offset >= fileBytes || --tablesLeft < 0) return null;
    const l2 = await read(offset, 2 ** clusterBits);
    endBytes = Math.max(endBytes, endInTable(l2, clusterBits, isExtended ? 16 : 8));
  }
  return endBytes;
}

function endInTable(l2: Buffer, clusterBits: number, entryBytes: number): number {
  const offsetBits = 62 - (clusterBits - 8);
  let endBytes = 0;
  for (let at = 0; at < l2.length; at += entryBytes) {
    const isCompressed = (l2.readUInt8(at) & 0x40) !== 0;
    if (!isCompressed) continue;
    const descriptor = BigInt.asUintN(62, l2.readBigUInt64BE(at));
    const firstSector = Math.floor(Number(BigInt.asUintN(offsetBits, descriptor)) / sectorBytes);
    const moreSectors = Number(descriptor >> BigInt(offsetBits));
    endBytes = Math.max(endBytes, (firstSector + moreSectors) * sectorBytes + 1);
  }
  return endBytes;
}
