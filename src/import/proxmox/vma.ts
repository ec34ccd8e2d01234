// Reads Proxmox's backup format VMA (`vma_spec.txt` in pve-qemu) as a stream: a header with the configuration and the
// devices, then extents with clusters of any device in any order. Checksums cover the headers, not the data.

import { createHash } from 'node:crypto';
import { sumBy } from 'es-toolkit';
import { limits } from '../../model/limits.ts';
import { UsageError } from '../../model/text/usage-error.ts';
import type { ByteReader } from '../byte-reader.ts';

const blockBytes = 4096;
const clusterBlocks = 16;
const clusterBytes = clusterBlocks * blockBytes;
const fixedHeaderBytes = 12_288;
const maxHeaderBytes = 32 * 2 ** 20;
const extentHeaderBytes = 512;
const tableAt = { configNames: 2044, configData: 3068, devices: 4096 };

export interface VmaHeader {
  readonly uuid: Buffer;
  readonly configs: ReadonlyMap<string, string>;
  /** By their ids. */
  readonly devices: ReadonlyMap<number, { readonly name: string; readonly sizeBytes: number }>;
}

interface Piece {
  readonly device: number;
  readonly offset: number;
  readonly bytes: Buffer;
}

function damaged(file: string, why: string): UsageError {
  return new UsageError(
    `${file} is damaged or truncated: ${why}.`,
    'Copy it again, or make a new backup.',
  );
}

/** The MD5 sum at `at` is computed with zeros in its place. */
function isIntact(bytes: Buffer, at: number): boolean {
  const sum = createHash('md5')
    .update(Buffer.from(bytes).fill(0, at, at + 16))
    .digest();
  return sum.equals(bytes.subarray(at, at + 16));
}

export async function readHeader(file: string, input: ByteReader): Promise<VmaHeader> {
  const fixed = await input.take(fixedHeaderBytes);
  if (fixed.toString('latin1', 0, 8) !== 'VMA\0\0\0\0\x01')
    throw new UsageError(`${file} is not a VMA backup of version 1.`, '');
  if (fixed.length < fixedHeaderBytes || fixed.readUInt32BE(56) > maxHeaderBytes)
    throw damaged(file, 'its header has a wrong size');
  const header = Buffer.concat([
    fixed,
    await input.take(fixed.readUInt32BE(56) - fixedHeaderBytes),
  ]);
  if (!isIntact(header, 32)) throw damaged(file, 'its header has a wrong checksum');
  const textAt = (pointerAt: number): string => {
    if (header.readUInt32BE(pointerAt) === 0) return '';
    const start = header.readUInt32BE(48) + header.readUInt32BE(pointerAt) + 2;
    if (start > header.length) throw damaged(file, 'its header points past its end');
    // This length is the format's only little-endian number.
    return header
      .toString('utf8', start, start + header.readUInt16LE(start - 2))
      .replace(/\0$/, '');
  };
  const configs = new Map<string, string>();
  const devices = new Map<number, { name: string; sizeBytes: number }>();
  for (let index = 0; index < 256; index++) {
    const config = textAt(tableAt.configNames + 4 * index);
    if (config !== '') configs.set(config, textAt(tableAt.configData + 4 * index));
    const at = tableAt.devices + 32 * index;
    const [name, sizeBytes] = [textAt(at), Number(header.readBigUInt64BE(at + 8))];
    if (name !== '') devices.set(index, { name, sizeBytes });
    if (sizeBytes > limits.maxDiskBytes)
      throw new UsageError(`${file} has a disk that is too large for Holdfast.`, '');
  }
  // `MissingClusters` takes 2 MiB for each TiB.
  if (sumBy([...devices.values()], (one) => one.sizeBytes) > limits.maxDiskBytes)
    throw new UsageError(
      `The disks in ${file} are too large together.`,
      'Unpack it with `vma extract`, and import the disks.',
    );
  return { uuid: header.subarray(8, 24), configs, devices };
}

/** Yields the data of each extent. The format has no end mark, but lists every cluster once, even one of zeros. */
export async function* readExtents(
  file: string,
  input: ByteReader,
  { uuid, devices }: VmaHeader,
): AsyncGenerator<{ pieces: Piece[]; part: number }> {
  const missing = new Map(
    [...devices].map(([id, { sizeBytes }]) => [id, new MissingClusters(sizeBytes)]),
  );
  const missingCount = (): number => sumBy([...missing.values()], ({ count }) => count);
  const total = missingCount() || 1;
  for (;;) {
    const header = await input.take(extentHeaderBytes);
    if (header.length === 0) break;
    if (
      header.length < extentHeaderBytes ||
      !isIntact(header, 24) ||
      !uuid.equals(header.subarray(8, 24))
    )
      throw damaged(file, 'an extent has a wrong header');
    const pieces: Piece[] = [];
    for (let at = 40; at < extentHeaderBytes; at += 8) {
      const [mask, device, cluster] = [
        header.readUInt16BE(at),
        header.readUInt8(at + 3),
        header.readUInt32BE(at + 4),
      ];
      if (device === 0) continue;
      const isMemory = devices.get(device)?.name === 'vmstate';
      if (!isMemory && missing.get(device)?.take(cluster) !== true)
        throw damaged(file, 'a cluster is repeated, or outside its disk');
      for (const [first, count] of blockRuns(mask)) {
        const bytes = await input.take(count * blockBytes);
        if (bytes.length < count * blockBytes) throw damaged(file, 'it ends within an extent');
        pieces.push({ device, offset: cluster * clusterBytes + first * blockBytes, bytes });
      }
    }
    yield { pieces, part: 1 - missingCount() / total };
  }
  for (const [id, { name }] of devices)
    if (name !== 'vmstate' && missing.get(id)?.count !== 0)
      throw damaged(file, 'a part of a disk is missing');
}

/** A set bit stands for a block that is stored. */
function* blockRuns(mask: number): Generator<[first: number, count: number]> {
  for (let block = 0; block < clusterBlocks; block++) {
    const first = block;
    while ((mask >> block) & 1) block++;
    if (block > first) yield [first, block - first];
  }
}

class MissingClusters {
  count: number;
  readonly #total: number;
  #seen: Uint8Array | undefined;

  constructor(sizeBytes: number) {
    this.#total = Math.ceil(sizeBytes / clusterBytes);
    this.count = this.#total;
  }

  /** Returns whether it was missing. */
  take(cluster: number): boolean {
    this.#seen ??= new Uint8Array(Math.ceil(this.#total / 8));
    const [bits = 0, bit] = [this.#seen[cluster >>> 3], 1 << (cluster & 7)];
    if (cluster >= this.#total || (bits & bit) !== 0) return false;
    this.#seen[cluster >>> 3] = bits | bit;
    this.count--;
    return true;
  }
}
