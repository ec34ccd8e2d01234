// Encodes a disk as a stream-optimized VMDK, as VMware's "Virtual Disk Format 5.0" describes it: compressed grains in the order
// of the disk, each table after its grains, and the directory and a copy of the header at the end. Nothing is written twice.

import { promisify } from 'node:util';
import { deflate } from 'node:zlib';
import { HoldfastError } from '../../model/errors.ts';

export interface DiskContent {
  readonly sizeBytes: number;
  read(offset: number, length: number): Promise<Uint8Array>;
  /** How many bytes from `offset` on are known to be zeros. */
  zeroBytes(offset: number, length: number): Promise<number>;
}

/** `bytes` may be empty. `doneBytes` of the disk have been read. */
export type VmdkPiece = { readonly bytes: Buffer; readonly doneBytes: number };

/** `bytes` has its marker and its padding. */
type Grain = { readonly number: number; readonly bytes: Buffer };

export const sectorBytes = 512;
const grainBytes = 64 * 1024;
const tableEntries = 512;
const pieceBytes = 2 ** 20;
/** Pieces in flight. Each is compressed on one thread, so an export leaves a host's other processors to its guests. */
const depth = 4;
const markerType = { end: 0, table: 1, directory: 2, footer: 3 };
const directoryAtEnd = 2n ** 64n - 1n;
const maxSector = 2 ** 32 - 1;
const fastestLevel = 1;
const zeroGrain = Buffer.alloc(grainBytes);
const compressed = promisify(deflate);

export const sectorsOf = (bytes: number): number => Math.ceil(bytes / sectorBytes);

/** Joins the parts, and fills their last sector with zeros. */
export function inSectors(...parts: Uint8Array[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  return Buffer.concat(parts, sectorsOf(length) * sectorBytes);
}

/** The same disk always gives the same bytes. */
export async function* streamVmdk(disk: DiskContent, file: string): AsyncGenerator<VmdkPiece> {
  const capacity = sectorsOf(disk.sizeBytes);
  const descriptor = inSectors(Buffer.from(descriptorOf(capacity, file)));
  const directory = Buffer.alloc(4 * Math.ceil(disk.sizeBytes / grainBytes / tableEntries));
  const unsent: Buffer[] = [];
  let sector = 0;
  let table = null as { readonly number: number; readonly entries: Buffer } | null;

  /** Returns the sector at which the bytes begin. */
  function append(bytes: Buffer): number {
    unsent.push(bytes);
    sector += bytes.length / sectorBytes;
    if (sector <= maxSector) return sector - bytes.length / sectorBytes;
    throw new HoldfastError('bad-request', `${file} would exceed the 2 TiB of a compressed VMDK`, {
      hint: 'Export the disk as qcow2 instead.',
    });
  }
  function appendMetadata(type: number, bytes: Buffer): number {
    const marker = Buffer.alloc(sectorBytes);
    marker.writeBigUInt64LE(BigInt(sectorsOf(bytes.length)));
    marker.writeUInt32LE(type, 12);
    return append(inSectors(marker, bytes)) + 1;
  }
  function endTable(): void {
    if (table === null) return;
    directory.writeUInt32LE(appendMetadata(markerType.table, table.entries), 4 * table.number);
  }

  append(inSectors(headerOf(capacity, descriptor, directoryAtEnd), descriptor));
  append(Buffer.alloc(grainBytes - sector * sectorBytes));
  for await (const { grains, doneBytes } of compressedPieces(disk)) {
    for (const grain of grains) {
      const number = Math.floor(grain.number / tableEntries);
      if (table?.number !== number) {
        endTable();
        table = { number, entries: Buffer.alloc(4 * tableEntries) };
      }
      table.entries.writeUInt32LE(append(grain.bytes), 4 * (grain.number % tableEntries));
    }
    yield { bytes: Buffer.concat(unsent.splice(0)), doneBytes };
  }
  endTable();
  const directorySector = BigInt(appendMetadata(markerType.directory, directory));
  appendMetadata(markerType.footer, headerOf(capacity, descriptor, directorySector));
  appendMetadata(markerType.end, Buffer.alloc(0));
  yield { bytes: Buffer.concat(unsent), doneBytes: disk.sizeBytes };
}

/** In the order of the disk. It is asked for its holes only after zeros, so that dense data costs no questions. */
async function* compressedPieces(disk: DiskContent) {
  const inFlight: ReturnType<typeof compressedPiece>[] = [];
  let mayBeHole = true;
  for (let offset = 0; offset < disk.sizeBytes;) {
    const left = disk.sizeBytes - offset;
    const zeros: number = mayBeHole ? await disk.zeroBytes(offset, left) : 0;
    const skipped = zeros - (zeros % pieceBytes);
    const length = skipped || Math.min(left, pieceBytes);
    const piece = skipped
      ? Promise.resolve({ grains: [], doneBytes: offset + length })
      : compressedPiece(disk, offset, length);
    piece.catch(() => undefined); // awaited below, unless an earlier one fails
    inFlight.push(piece);
    offset += length;
    const done = inFlight.length < depth ? undefined : await inFlight.shift();
    if (done === undefined) continue;
    mayBeHole = skipped > 0 || done.grains.length < pieceBytes / grainBytes;
    yield done;
  }
  for (const piece of inFlight) yield await piece;
}

async function compressedPiece(disk: DiskContent, offset: number, length: number) {
  const read = await disk.read(offset, length);
  const bytes = length % sectorBytes === 0 ? read : inSectors(read);
  const grains: Grain[] = [];
  for (let at = 0; at < bytes.length; at += grainBytes) {
    const data = bytes.subarray(at, at + grainBytes);
    if (zeroGrain.subarray(0, data.length).equals(data)) continue;
    // With room for data that does not shrink, zlib needs one turn on its thread.
    const packed = await compressed(data, {
      level: fastestLevel,
      chunkSize: grainBytes + sectorBytes,
    });
    const marker = Buffer.alloc(12);
    marker.writeBigUInt64LE(BigInt((offset + at) / sectorBytes));
    marker.writeUInt32LE(packed.length, 8);
    grains.push({ number: (offset + at) / grainBytes, bytes: inSectors(marker, packed) });
  }
  return { grains, doneBytes: offset + length };
}

function headerOf(capacity: number, descriptor: Buffer, directorySector: bigint): Buffer {
  const grainSectors = BigInt(grainBytes / sectorBytes);
  const header = Buffer.alloc(sectorBytes);
  header.write('KDMV');
  header.writeUInt32LE(3, 4); // the version
  header.writeUInt32LE(0x3_0001, 8); // it has markers, compressed grains, and the test of line ends
  header.writeBigUInt64LE(BigInt(capacity), 12);
  header.writeBigUInt64LE(grainSectors, 20);
  header.writeBigUInt64LE(1n, 28); // the descriptor's sector
  header.writeBigUInt64LE(BigInt(sectorsOf(descriptor.length)), 36);
  header.writeUInt32LE(tableEntries, 44);
  header.writeBigUInt64LE(directorySector, 56);
  header.writeBigUInt64LE(grainSectors, 64); // the sectors before the first grain
  header.write('\n \r\n', 73);
  header.writeUInt16LE(1, 77); // deflate
  return header;
}

function descriptorOf(capacity: number, file: string): string {
  return `# Disk DescriptorFile
version=1
CID=fffffffe
parentCID=ffffffff
createType="streamOptimized"

# Extent description
RW ${capacity} SPARSE "${file}"

# The Disk Data Base
#DDB

ddb.adapterType = "lsilogic"
ddb.geometry.cylinders = "${Math.min(65_535, Math.ceil(capacity / (255 * 63)))}"
ddb.geometry.heads = "255"
ddb.geometry.sectors = "63"
ddb.virtualHWVersion = "4"
`;
}
