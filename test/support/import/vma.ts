// Writes a backup in Proxmox's format VMA, with one cluster in each extent and the last cluster first.

import { createHash } from 'node:crypto';

function sealed(bytes: Buffer, sumAt: number): Buffer {
  bytes.fill(7, 8, 24);
  createHash('md5').update(bytes).digest().copy(bytes, sumAt);
  return bytes;
}

/** Returns the header and the extents. */
export function vmaParts(config: string, devices: Record<string, Buffer>): Buffer[] {
  const header = Buffer.alloc(16_384);
  header.write('VMA\0\0\0\0\x01');
  for (const [index, value] of [12_288, 4096, header.length].entries())
    header.writeUInt32BE(value, 48 + 4 * index);
  let next = 1;
  const addBlob = (pointerAt: number, text: string): void => {
    header.writeUInt32BE(next, pointerAt);
    header.writeUInt16LE(text.length, 12_288 + next);
    next += 2 + header.write(text, 12_290 + next);
  };
  addBlob(2044, 'qemu-server.conf\0');
  addBlob(3068, config);
  const extents: Buffer[] = [];
  for (const [index, [name, content]] of Object.entries(devices).entries()) {
    addBlob(4128 + 32 * index, `${name}\0`);
    header.writeBigUInt64BE(BigInt(content.length), 4136 + 32 * index);
    for (let at = 0; at < content.length; at += 65_536)
      extents.unshift(extent(index + 1, at / 65_536, content.subarray(at)));
  }
  return [sealed(header, 32), ...extents];
}

function extent(device: number, cluster: number, content: Buffer): Buffer {
  const blocks = Array.from({ length: 16 }, (_, index) =>
    content.subarray(index * 4096, (index + 1) * 4096),
  );
  const stored = blocks.filter((block) => block.some(Boolean));
  const header = Buffer.alloc(512);
  header.write('VMAE');
  header.writeUInt16BE(stored.length, 6);
  header.writeUInt16BE(
    stored.reduce((mask, block) => mask | (1 << blocks.indexOf(block)), 0),
    40,
  );
  header.writeUInt8(device, 43);
  header.writeUInt32BE(cluster, 44);
  return Buffer.concat([sealed(header, 24), ...stored]);
}
