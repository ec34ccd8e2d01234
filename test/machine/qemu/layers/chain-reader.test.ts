// What counts as empty in a chain whose layer QEMU has written, and what counts as a bad block.

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { emptyLayerImage } from '../../../../src/model/qcow2/layer-image.ts';
import { LayerGaps } from '../../../../src/model/qcow2/layer-tables.ts';
import { createStreams } from '../../../../src/platform/net/streams.ts';
import type { LayerFormat } from '../../../../src/ports/hypervisor/disk-layers.ts';
import { isIoError } from '../../../../src/ports/nbd/client.ts';
import { readChain } from '../../../../src/runner/backends/chain-reader.ts';
import type { LocalNbd } from '../../../../src/storage/api/local-nbd.ts';
import { createLocalNbd } from '../../../../src/storage/export/local-nbd.ts';
import { isListening } from '../../../support/listening.ts';
import { SilentLog } from '../../../support/silent-log.ts';
import { ThinDevice } from '../../nbd/thin-device.ts';
import { run, tempFolder, until } from '../support.ts';

const [KiB, TiB] = [2 ** 10, 2 ** 40];

/** The base has 8 TiB and the disk 16 TiB. The hypervisor knows of no zeros. */
async function chainWith(readableBytes: number) {
  const path = join(tempFolder(), 'layer');
  writeFileSync(path, emptyLayerImage(16 * TiB));
  const writes = [`${TiB + 380 * KiB} 4k`, '-z 2T 1M', '-c 5T 128k', '12T 4k'];
  execFileSync('qemu-io', ['-tunsafe', ...writes.map((it) => `-cwrite ${it}`), path]);
  const bytes = readFileSync(path);
  async function read(offset: number, length: number) {
    if (offset + length > readableBytes) throw new Error('bad block');
    return bytes.subarray(offset, offset + length);
  }
  const exports: Record<string, object> = {
    base: new ThinDevice(8 * TiB, [[3 * TiB, 1]]),
    layer: { read },
    whole: { zeroBytes: async () => 0 },
  };
  const nbd = { connect: async ({ socket }) => exports[socket] } as LocalNbd;
  const format = { gapsOf: (layer) => new LayerGaps(layer) } as LayerFormat;
  const chain = ['base', 'layer'].map((name) => ({ name, socket: name }));
  const reader = await readChain(nbd, format, chain, { socket: 'whole', exportName: '' });
  return async (offset: number) => offset + (await reader.zeroBytes(offset, 16 * TiB - offset));
}

test('empty space ends at the next data of the base or of a layer', async () => {
  const emptyEnd = await chainWith(Number.POSITIVE_INFINITY);
  expect(await emptyEnd(0)).toBe(TiB + 256 * KiB);
  expect(await emptyEnd(TiB + 320 * KiB)).toBe(TiB + 320 * KiB);
  expect(await emptyEnd(TiB + 384 * KiB)).toBe(3 * TiB);
  const ends = await Promise.all([13, 4, 8, 6].map((at) => emptyEnd(at * TiB)));
  expect(ends).toEqual([16, 5, 12, 8].map((at) => at * TiB));
});

test.each([0, 4 * KiB, 512 * KiB])(
  'a layer that is unreadable from byte %i on is not empty',
  async (bytes) => {
    expect(await (await chainWith(bytes))(0)).toBe(0);
  },
);

test('QEMU reads on after a bad block, and a lost object does not pass for one', async () => {
  const nbd = createLocalNbd(createStreams(), new SilentLog());
  const [socket, whole] = [join(tempFolder(), 'base'), join(tempFolder(), 'whole')];
  const base = await nbd.serve(
    { socket, exportName: 'base' },
    {
      sizeBytes: 64 * KiB,
      zeroBytes: async () => 0,
      read: async (offset, length) =>
        offset === 8 * KiB ? Promise.reject(new Error('bad block')) : new Uint8Array(length),
    },
  );
  onTestFinished(() => base.close());
  run('qemu-nbd', ['-rt', '-fraw', `--socket=${whole}`, `nbd+unix:///base?socket=${socket}`]);
  await until(() => isListening(whole));
  const format = { gapsOf: (layer) => new LayerGaps(layer) } as LayerFormat;
  const reader = await readChain(nbd, format, [{ name: 'base', socket }], {
    socket: whole,
    exportName: '',
  });
  onTestFinished(() => reader.close());
  await expect(reader.read(8 * KiB, 4 * KiB)).rejects.toSatisfy(isIoError);
  expect(await reader.read(0, 4 * KiB)).toHaveLength(4 * KiB);
  await base.close();
  await expect(reader.read(0, 4 * KiB)).rejects.toMatchObject({ code: 'unreachable' });
});
