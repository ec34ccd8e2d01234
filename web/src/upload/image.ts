// Reads a raw, qcow2 or ISO image in the browser. The host gets only plain disk content, so it needs no space for the
// file and never parses one. The qcow2 format is described in QEMU's docs/interop/qcow2.rst.

import { hasMagic, imageOf, isIso, volumeOffset } from '../../../src/model/vm/image-signature.ts';
import { maxPartBytes } from '../../../src/schema/protocol.ts';

export interface Part {
  readonly offset: number;
  /** A blob is a range of the file that has not been read. */
  readonly bytes: Uint8Array | Blob;
}

export interface Image {
  readonly format: 'raw' | 'qcow2' | 'iso';
  readonly fileName?: string;
  /** For a check against a manifest. */
  readonly file?: File;
  /** The size that a guest sees. */
  readonly sizeBytes: number;
  /** The content in order, at most `maxPartBytes` at a time. What is left out is zeros. */
  parts(): AsyncGenerator<Part>;
}

const convertFirst = 'Convert it with `qemu-img convert -O qcow2`, or use the command line.';
const sampleBytes = 16 * 1024;
const offsetMask = 0x00ff_ffff_ffff_fe00n;

async function read(file: Blob, offset: number, length: number): Promise<Uint8Array<ArrayBuffer>> {
  return new Uint8Array(await file.slice(offset, offset + length).arrayBuffer());
}

/** The browser sends a range of a file far faster than the page can read it. So a range is only read, to leave out its
 * zeros, if it begins or ends with some. The host stores no long runs of zeros either way. */
async function rangeOf(file: Blob, offset: number, length: number): Promise<Part['bytes']> {
  const range = file.slice(offset, offset + length);
  const ends = [range.slice(0, sampleBytes), range.slice(-sampleBytes)];
  const samples = await Promise.all(ends.map(bytesOf));
  return samples.every((sample) => sample.some(Boolean)) ? range : bytesOf(range);
}

export async function bytesOf(bytes: Part['bytes']): Promise<Uint8Array> {
  return bytes instanceof Blob ? read(bytes, 0, bytes.size) : bytes;
}

export function lengthOf(bytes: Part['bytes']): number {
  return bytes instanceof Blob ? bytes.size : bytes.length;
}

async function readAll(file: Blob, offset: number, length: number) {
  if (offset + length > file.size) throw new Error('The image is truncated or damaged.');
  return read(file, offset, length);
}

/** Rejects, with a sentence for the user, if the file cannot be imported. */
export async function openImage(file: File): Promise<Image> {
  return { ...(await openContent(file)), fileName: file.name };
}

async function openContent(file: File): Promise<Image> {
  const head = await read(file, 0, volumeOffset + 6);
  const found = imageOf(head);
  if (found === 'qcow2') return openQcow2(file);
  if (isIso(head)) return { ...rawImage(file), format: 'iso' };
  // A raw disk has no signature, so it must at least look like a disk, or be named like one.
  const isDisk = hasMagic(head, 510, '\x55\xaa') || /\.(raw|img)$/i.test(file.name);
  if (found !== undefined || !isDisk || file.size === 0 || file.size % 512 !== 0) {
    throw new Error(`${file.name} is not a raw, qcow2 or ISO image. ${convertFirst}`);
  }
  return rawImage(file);
}

export async function openIso(file: File): Promise<Image> {
  const image = await openImage(file).catch(() => null);
  if (image?.format !== 'iso') throw new Error(`${file.name} is not an ISO image.`);
  return image;
}

/** The file as it is, whatever it holds. */
export function rawImage(file: Blob): Image {
  return {
    format: 'raw',
    sizeBytes: file.size,
    async *parts() {
      for (let offset = 0; offset < file.size; offset += maxPartBytes) {
        yield { offset, bytes: await rangeOf(file, offset, maxPartBytes) };
      }
    },
  };
}

async function openQcow2(file: File): Promise<Image> {
  const header = new DataView((await readAll(file, 0, 104)).buffer);
  const version = header.getUint32(4);
  const clusterBits = header.getUint32(20);
  const sizeBytes = Number(header.getBigUint64(24));
  // Only the dirty bit is harmless: it concerns the reference counts.
  const features = version === 3 ? header.getBigUint64(72) & ~1n : 0n;
  if (header.getBigUint64(8) !== 0n)
    throw new Error(`${file.name} needs a backing file. ${convertFirst}`);
  const isKnown = [2, 3].includes(version) && clusterBits >= 9 && clusterBits <= 21;
  if (!isKnown || features !== 0n || header.getUint32(32) !== 0) {
    throw new Error(
      `${file.name} uses qcow2 features that the browser cannot read. ${convertFirst}`,
    );
  }
  const clusterBytes = 2 ** clusterBits;
  const tableSpan = (clusterBytes / 8) * clusterBytes;
  const tables = Math.ceil(sizeBytes / tableSpan);
  if (header.getUint32(36) < tables) throw new Error('The image is truncated or damaged.');
  const l1 = new DataView(
    (await readAll(file, Number(header.getBigUint64(40)), 8 * tables)).buffer,
  );

  async function* parts(): AsyncGenerator<Part> {
    for (let table = 0; table < tables; table++) {
      const tableAt = Number(l1.getBigUint64(8 * table) & offsetMask);
      if (tableAt === 0) continue;
      const l2 = new DataView((await readAll(file, tableAt, clusterBytes)).buffer);
      const end = Math.min(sizeBytes, (table + 1) * tableSpan);
      for (let offset = table * tableSpan; offset < end; offset += maxPartBytes) {
        const length = Math.min(maxPartBytes, end - offset);
        const clusters: Cluster[] = [];
        for (let at = 0; at < length; at += clusterBytes) {
          const entry = l2.getBigUint64((8 * ((offset % tableSpan) + at)) / clusterBytes);
          const found = locate(entry, clusterBits, at, Math.min(clusterBytes, length - at));
          if (found !== null) clusters.push(found);
        }
        if (clusters.length > 0)
          yield { offset, bytes: await readClusters(file, clusters, length, clusterBytes) };
      }
    }
  }
  return { format: 'qcow2', sizeBytes, parts };
}

interface Cluster {
  /** Its place in the part. */
  readonly at: number;
  /** Its range in the file. */
  readonly from: number;
  readonly to: number;
  readonly isCompressed: boolean;
}

/** Null: the cluster reads as zeros. */
function locate(entry: bigint, clusterBits: number, at: number, length: number): Cluster | null {
  if (entry & (1n << 62n)) {
    const offsetBits = BigInt(70 - clusterBits);
    const from = Number(entry & ((1n << offsetBits) - 1n));
    const sectors = Number((entry & ((1n << 62n) - 1n)) >> offsetBits) + 1;
    return { at, from, to: from - (from % 512) + sectors * 512, isCompressed: true };
  }
  const from = Number(entry & offsetMask);
  return from === 0 || entry & 1n ? null : { at, from, to: from + length, isCompressed: false };
}

/** Each read of a file is a call to another process of the browser, so neighbours in the file are read together. */
async function readClusters(
  file: Blob,
  clusters: readonly Cluster[],
  length: number,
  clusterBytes: number,
): Promise<Part['bytes']> {
  if (clusters.some(({ to, isCompressed }) => !isCompressed && to > file.size)) {
    throw new Error('The image is truncated or damaged.');
  }
  const start = clusters[0]?.from ?? 0;
  const isAsStored = clusters.every(
    ({ at, from, isCompressed }) => !isCompressed && from === start + at,
  );
  if (isAsStored && clusters.length * clusterBytes === length) return rangeOf(file, start, length);

  const runs: { readonly from: number; to: number; readonly members: Cluster[] }[] = [];
  for (const one of [...clusters].sort((a, b) => a.from - b.from)) {
    const last = runs.at(-1);
    if (last === undefined || one.from > last.to + clusterBytes) {
      runs.push({ from: one.from, to: one.to, members: [one] });
    } else {
      last.to = Math.max(last.to, one.to);
      last.members.push(one);
    }
  }
  const bytes = new Uint8Array(length);
  const copies = runs.map(async (run) => {
    const stored = await read(file, run.from, run.to - run.from);
    for (const { at, from, to, isCompressed } of run.members) {
      const own = stored.subarray(from - run.from, to - run.from);
      const data = isCompressed ? await inflate(own, clusterBytes) : own;
      bytes.set(data.subarray(0, length - at), at);
    }
  });
  await Promise.all(copies);
  return bytes;
}

/** A compressed cluster is followed by unrelated bytes, at which the stream fails and drops its queue. So enough
 * reads wait beforehand to take all of its output. */
async function inflate(packed: Uint8Array<ArrayBuffer>, length: number): Promise<Uint8Array> {
  const stream = new DecompressionStream('deflate-raw');
  const reader = stream.readable.getReader();
  const reads = Array.from({ length: length / 4096 + 2 }, () => reader.read().catch(() => null));
  const writer = stream.writable.getWriter();
  writer.write(packed).catch(() => {});
  writer.close().catch(() => {});
  const output = new Uint8Array(length);
  let filled = 0;
  for (const pending of reads) {
    const chunk = (await pending)?.value;
    if (chunk === undefined) break;
    output.set(chunk.subarray(0, length - filled), filled);
    filled += chunk.length;
    if (filled >= length) return output;
  }
  throw new Error('The image is truncated or damaged.');
}
