// What a guest's writes to a layer cost the store, in bytes and flushes: real QEMU on the export of a layer.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { emptyLayerImage, layerObjectBytes } from '../../../../src/model/qcow2/layer-image.ts';
import { createStreams } from '../../../../src/platform/net/streams.ts';
import { nbdNode } from '../../../../src/qemu/devices/disks.ts';
import { layerNode } from '../../../../src/qemu/devices/layer-nodes.ts';
import { exportsHere } from '../../../../src/storage/export/data-plane.ts';
import { clock } from '../../../support/guests.ts';
import { MemoryLog } from '../../nbd/fixture.ts';
import { MemoryDevice } from '../../nbd/memory-device.ts';
import { tempFolder } from '../support.ts';

const diskBytes = 64 * 2 ** 20;
const run = promisify(execFile);

async function exportedLayer(isLayer = true) {
  const object = new MemoryDevice(layerObjectBytes(diskBytes));
  const empty = () => object.bytes.fill(0).set(emptyLayerImage(diskBytes));
  empty();
  const socket = join(tempFolder(), 'layer.sock');
  const plane = exportsHere({ clock, log: new MemoryLog(), streams: createStreams() }, null);
  const options = { path: socket, exportName: 'layer', readOnly: false, isFlash: false };
  const server = await plane.serve(object, { ...options, ...(isLayer && { layer: 'qcow2' }) }, {});
  onTestFinished(() => server.close());
  const node = layerNode('layer', nbdNode({ name: 'layer', socket }), null);
  const image = `json:${JSON.stringify(node)}`;
  const io = (commands: string[]) =>
    run('qemu-io', ['-twriteback', ...commands.map((it) => `-c${it}`), image]);
  /** The requests that `commands` cause once the layer is in use: the KiB of each write, and the flushes. */
  async function cost(commands: string[]): Promise<string> {
    await io(['write 0 4k', 'flush', 'read 0 512', ...commands, 'read 0 512']);
    const [from, to] = object.calls
      .flatMap((call, at) => (/^read.* 512$/.test(call) ? at : []))
      .slice(-2);
    return object.calls
      .slice(from + 1, to)
      .map((call) => call.replace(/^write \d+ (\d+)/, (_, bytes) => String(bytes / 1024)))
      .join(' ');
  }
  return { object, empty, io, cost, check: () => run('qemu-img', ['check', image]) };
}

const sixteen = Array.from({ length: 16 }, (_, at) => `write ${at + 1}M 4k`);

test.each([
  ['a block that the layer has', ['write 0 4k'], '4 flush'],
  ['a new block in a cluster that it has', ['write 4k 4k'], '4 flush 4 flush'],
  ['a new cluster', ['write 1M 4k'], '4 4 flush 4 flush'],
  ['16 new clusters', sixteen, `${'4 '.repeat(16)}4 flush 4 flush`],
])('a flushed write to %s', async (_, writes, expected) => {
  const { cost, check } = await exportedLayer();
  expect(await cost([...writes, 'flush'])).toBe(expected);
  await check();
});

test('QEMU itself writes the whole refcount block, and the layer ends with the same bytes', async () => {
  const [plain, layer] = [await exportedLayer(false), await exportedLayer()];
  expect(await plain.cost(['write 1M 4k', 'flush'])).toBe('4 128 flush 4 flush');
  await layer.cost(['write 1M 4k', 'flush']);
  const writes = sixteen.flatMap((write) => [write.replace('4k', '300k'), 'flush']);
  for (const { io } of [plain, layer]) await io(writes);
  expect(Buffer.compare(plain.object.bytes, layer.object.bytes)).toBe(0);
});

test('a layer that a revert has emptied behind its export gets whole refcounts again', async () => {
  const { io, empty, check } = await exportedLayer();
  await io(sixteen);
  empty();
  await io(sixteen);
  await check();
});
