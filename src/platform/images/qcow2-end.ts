// Finds where the compressed data of a qcow2 image ends. `qemu-img` does not notice an image that is cut within its last
// compressed cluster, and reads garbage from it. The format: https://www.qemu.org/docs/master/interop/qcow2.html

import { open } from 'node:fs/promises';

const sectorBytes = 512;
const offsetMask = 0x00ff_ffff_ffff_fe00n;
const extendedL2Bit = 16;

/** Returns the least size that the file must have. The last sector may be stored in part. */
export async function compressedEnd(path: string): Promise<number> {
  const file = await open(path);
  const read = async (offset: bigint, length: number): Promise<Buffer> =>
    (await file.read(Buffer.alloc(length), 0, length, Number(offset))).buffer;
  try {
    const header = await read(0n, 80);
    const clusterBits = header.readUInt32BE(20);
    const isExtended = header.readUInt32BE(4) >= 3 && (header.readUInt32BE(76) & extendedL2Bit) > 0;
    const l1 = await read(header.readBigUInt64BE(40), 8 * header.readUInt32BE(36));
    let endBytes = 0;
    for (let at = 0; at < l1.length; at += 8) {
      const offset = l1.readBigUInt64BE(at) & offsetMask;
      if (offset === 0n) continue;
      const l2 = await read(offset, 2 ** clusterBits);
      endBytes = Math.max(endBytes, endInTable(l2, clusterBits, isExtended ? 16 : 8));
    }
    return endBytes;
  } finally {
    await file.close();
  }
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
