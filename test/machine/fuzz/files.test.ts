// Fuzzes the readers of images, archives and backups. The plain tests keep inputs that once exceeded their budget.

import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { Codec, maxOverheadBytes } from '../../../src/backup/worker/codec.ts';
import {
  frameBytes,
  MapReader,
  placesOf,
  segmentBytes,
} from '../../../src/backup/worker/disk-map.ts';
import { Damage } from '../../../src/backup/worker/files.ts';
import type { StoredBackup } from '../../../src/backup/worker/manifest.ts';
import { UsageError } from '../../../src/cli/shell/failure.ts';
import { ByteReader } from '../../../src/import/byte-reader.ts';
import type { Datastore } from '../../../src/import/datastore/datastore.ts';
import { readExtents, readHeader } from '../../../src/import/proxmox/vma.ts';
import { VmFolders } from '../../../src/import/vmware/vm-folders.ts';
import { readChain } from '../../../src/import/vmware/vmdk-chain.ts';
import { runsOf } from '../../../src/import/vmware/vmdk-extent.ts';
import { chunkBytes } from '../../../src/model/backup/backup.ts';
import { isError } from '../../../src/model/errors.ts';
import { compressedEndIn } from '../../../src/platform/images/qcow2-end.ts';
import {
  hasForeignBacking,
  probedFormat,
  qcow2References,
} from '../../../src/qemu/jail/qcow2-header.ts';
import { vmaParts } from '../../support/import/vma.ts';
import { lengthPrefixed } from '../platform/fixture.ts';
import { fuzz, isAccepted, type Meter, type Target } from './fuzz.ts';

const mib = 2 ** 20;
const isUsageError = (error: unknown) =>
  error instanceof UsageError || isError(error, 'bad-request');

/** Zeros, with texts and numbers of 32 bits at these offsets. */
function fileOf(
  sizeBytes: number,
  order: 'LE' | 'BE',
  fields: Record<number, number | string>,
): Buffer {
  const file = Buffer.alloc(sizeBytes);
  for (const [at, value] of Object.entries(fields)) {
    if (typeof value === 'string') file.write(value, Number(at), 'latin1');
    else file[`writeUInt32${order}`](value, Number(at));
  }
  return file;
}

/** It has a backing file and one compressed cluster. */
function qcow2(changes: Record<number, number> = {}): Buffer {
  const header = { 0: 'QFI\xfb', 4: 3, 12: 200, 16: 4, 20: 12, 28: mib, 36: 2, 44: 4096, 100: 104 };
  const backing = { 104: 0xe279_2aca, 108: 3, 112: 'raw', 200: 'base' };
  const tables = { 4100: 8192, 8192: 0x4000_0000, 8196: 12_288 };
  return fileOf(16_384, 'BE', { ...header, ...backing, ...tables, ...changes });
}

fuzz('qcow2 header', {
  samples: () => [qcow2(), qcow2({ 12: 0, 76: 4, 104: 0x4441_5441 })],
  budget: { memoryBytes: mib },
  isRefusal: (error) => (error as Error).message === 'its qcow2 header is damaged',
  parse(input) {
    hasForeignBacking(probedFormat(input), input);
    const { backingFile, dataFile } = qcow2References(input);
    return (backingFile ?? dataFile) !== null;
  },
});

const qcow2Tables: Target = {
  samples: () => [qcow2(), qcow2({ 36: 512, 76: 16 })],
  budget: { reads: 64, readBytes: 4 * mib, memoryBytes: 8 * mib },
  async parse(input, meter) {
    const read = async (offset: number, length: number) =>
      Buffer.concat([meter.read(input, offset, length)], length);
    return ((await compressedEndIn(read, input.length)) ?? Infinity) <= input.length;
  },
};
fuzz('qcow2 tables', qcow2Tables);

it.each([
  ['an L1 table of 2 GiB', qcow2({ 36: 2 ** 28 })],
  ['an L1 table beyond any file', qcow2({ 40: 2 ** 31 })],
  ['clusters of 1 GiB', qcow2({ 20: 30 })],
  ['one L2 table in all entries', qcow2({ 36: 512 }).fill('0000000000002000', 4096, 8192, 'hex')],
])('refuses a qcow2 image with %s', async (_name, input) => {
  expect(await isAccepted(qcow2Tables, input)).toBe(false);
});

function vmaSample(): Buffer {
  const disk = fileOf(2 * 65_536, 'BE', { 4096: 1 });
  return Buffer.concat(vmaParts('cores: 1', { 'drive-scsi0': disk, vmstate: disk }));
}

const vma: Target = {
  samples: () => [vmaSample()],
  budget: { memoryBytes: 128 * mib },
  isRefusal: isUsageError,
  async parse(input, meter) {
    const seal = (bytes: Buffer, at: number) =>
      bytes.length >= at + 16 &&
      createHash('md5')
        .update(bytes.fill(0, at, at + 16))
        .digest()
        .copy(bytes, at);
    for (let at = input.indexOf('VMAE'); at >= 0; at = input.indexOf('VMAE', at + 1))
      seal(input.subarray(at, at + 512), 24);
    if (input.length >= 60) seal(input.subarray(0, Math.max(12_288, input.readUInt32BE(56))), 32);
    const reader = new ByteReader(Readable.from([input]));
    const header = await readHeader('a.vma', reader);
    for await (const { pieces } of readExtents('a.vma', reader, header)) {
      meter.check();
      for (const { device, offset } of pieces) {
        const { name, sizeBytes = 0 } = header.devices.get(device) ?? {};
        if (name !== 'vmstate') expect(offset - (offset % 65_536)).toBeLessThan(sizeBytes);
      }
    }
    return true;
  },
};
fuzz('VMA archive', vma);

it('refuses a VMA archive whose disks together need too much memory', async () => {
  const disk = Buffer.alloc(65_536);
  const input = Buffer.concat(vmaParts('', { a: disk, b: disk, c: disk }));
  for (const at of [4136, 4168, 4200]) input.writeBigUInt64BE(60n << 40n, at);
  expect(await isAccepted(vma, input)).toBe(false);
});

/** Reads the map of `top.vmdk`. */
async function readVmdk(files: Record<string, Buffer>, meter: Meter): Promise<boolean> {
  const byPath = new Map(Object.entries(files).map(([name, bytes]) => [`/vm/${name}`, bytes]));
  const store: Datastore = {
    origin: '',
    status: async (path) =>
      byPath.has(path) ? { sizeBytes: byPath.get(path)?.length ?? 0, modified: '' } : null,
    realPath: async (path) => path,
    read: async (path, offset, length) =>
      meter.read(byPath.get(path) ?? Buffer.alloc(0), offset, length),
    close() {},
  };
  const layers = await readChain(await VmFolders.of(store, '/vm/a.vmx', []), '/vm/top.vmdk');
  for (const extent of layers.flatMap((layer) => layer.extents)) {
    const end = extent.offset + extent.sizeBytes;
    for await (const runs of runsOf(store, extent))
      expect(
        runs.filter(
          ({ offset, length }) =>
            !(offset >= extent.offset && length > 0 && offset + length <= end),
        ),
      ).toEqual([]);
  }
  return true;
}

const descriptor = (...lines: string[]) =>
  Buffer.from(
    ['# Disk DescriptorFile', 'encoding="UTF-8"', 'version=1', 'CID=1a', ...lines, ''].join('\n'),
  );
const sectors = 2 ** 21;
const hostedSparse = {
  0: 'KDMV',
  4: 1,
  12: sectors,
  20: 8,
  44: 512,
  56: 2,
  1024: 8,
  4096: 16,
  4100: 1,
};
const vmfsSparse = { 0: 'COWD', 4: 1, 12: sectors, 16: 1, 20: 4, 2048: 8, 4096: 40, 4100: 41 };
const seSparseHeader = {
  0: 0xcafebabe,
  8: 1,
  12: 2,
  16: sectors,
  24: 8,
  32: 64,
  80: 1,
  128: 2,
  144: 8,
  192: 72,
};
const seSparse = {
  ...seSparseHeader,
  512: 0xcafecafe,
  1028: 0x1000_0000,
  4100: 0x3000_0000,
  4108: 0x2000_0000,
};
const extentOf = (fields: Record<number, number | string>) => fileOf(40_960, 'LE', fields);
const sparseLine = `RW ${sectors} SPARSE "data"`;
const vmdkLimits = {
  budget: { reads: 2048, readBytes: 2 * mib, memoryBytes: 4 * mib },
  isRefusal: isUsageError,
};

const vmdkExtent: Target = {
  ...vmdkLimits,
  samples: () => [hostedSparse, vmfsSparse, seSparse].map(extentOf),
  parse: (data, meter) => readVmdk({ 'top.vmdk': descriptor(sparseLine), data }, meter),
};
fuzz('VMDK extent', vmdkExtent);

it.each([
  ['one table in all entries', extentOf(vmfsSparse).fill('08000000', 2048, 4096, 'hex')],
  ['a directory that is larger than the file', extentOf({ ...hostedSparse, 20: 1, 44: 1 })],
])('refuses a VMDK extent with %s', async (_name, input) => {
  expect(await isAccepted(vmdkExtent, input)).toBe(false);
});

const neighbours = { 'base.vmdk': descriptor('RW 8 VMFS "data"'), data: extentOf(vmfsSparse) };
fuzz('VMDK descriptor', {
  ...vmdkLimits,
  samples: () => [
    descriptor('parentCID=1a', 'parentFileNameHint="base.vmdk"', sparseLine, 'RW 8 FLAT "data" 1'),
    extentOf({ ...hostedSparse, 28: 1, 36: 1, 512: String(descriptor(sparseLine)) }),
  ],
  words: [
    '"top.vmdk"',
    '"../x"',
    '""',
    '0',
    '999999999999',
    'ZERO',
    '"utf-16"',
    '\n',
    ' '.repeat(1000),
  ],
  parse: (input, meter) => readVmdk({ ...neighbours, 'top.vmdk': input }, meter),
});

const codec = new Codec(null);
const mapPlace = 'b/map-0/0';
const diskBytes = segmentBytes + 3 * chunkBytes;
const mapFrame = fileOf(frameBytes(diskBytes, 1), 'BE', {
  0: 1,
  4: 'id',
  36: 'pack',
  52: 900,
  56: '\x01\x01pack',
  74: 90,
});
const mapLimits = {
  budget: { reads: 2, readBytes: 2 * mib, memoryBytes: mib },
  isRefusal: (error: unknown) => error instanceof Damage,
};

async function readMap(file: Buffer, meter: Meter): Promise<boolean> {
  const source = {
    read: async (_name: string, offset: number, length: number) => meter.read(file, offset, length),
  };
  const store = { readIntact: (_name: string, read: (from: object) => unknown) => read(source) };
  const backup = {
    id: 'b',
    repository: { codec, store },
    manifest: { disks: [{ sizeBytes: diskBytes, frames: 1 }] },
  };
  for await (const { index, entries } of new MapReader(
    backup as unknown as StoredBackup,
    0,
  ).segments()) {
    expect(index * segmentBytes + entries.length * chunkBytes).toBeLessThanOrEqual(diskBytes);
    for (const { length } of entries.flatMap((entry) => (entry ? placesOf(entry) : [])))
      expect(length).toBeLessThanOrEqual(chunkBytes + maxOverheadBytes);
  }
  return true;
}

fuzz('entries of a backup map', {
  ...mapLimits,
  samples: () => [mapFrame],
  parse: (input, meter) => readMap(lengthPrefixed(codec.seal(mapPlace, input)), meter),
});

fuzz('compressed backup map', {
  ...mapLimits,
  samples: () => [lengthPrefixed(codec.seal(mapPlace, mapFrame).fill(0, 0, 32))],
  parse(input, meter) {
    if (input.length >= 36)
      createHash('sha256')
        .update(`${mapPlace}\0`)
        .update(input.subarray(36, 4 + input.readUInt32BE()))
        .digest()
        .copy(input, 4);
    return readMap(input, meter);
  },
});
