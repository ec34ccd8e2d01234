import { expect, it, vi } from 'vitest';
import { TestDisk, VirtualClock } from '../../../test/support/virtual-ports.ts';
import { componentId, epoch, objectId } from '../../model/ids.ts';
import { LinkedList } from '../../model/primitives/linked-list.ts';
import { PageCache } from './checksum-cache.ts';
import { openComponent } from './component.ts';
import { createComponentFiles } from './files.ts';

it('stays near its size, at a constant cost, beside a writer that never flushes', async () => {
  const clock = new VirtualClock();
  const device = new TestDisk(clock);
  const [writes, pageSpanBytes] = [400, 4 * 2 ** 20];
  const fence = { epoch: epoch(1), open: 1 };
  const names = { component: componentId('c'), object: objectId('disk') };
  const meta = { ...names, sizeBytes: writes * pageSpanBytes, fence };
  await clock.wait(createComponentFiles(device.attach(), meta));
  const cache = new PageCache(32);
  const component = await clock.wait(openComponent(device.attach(), 'c', () => 't', false, cache));
  await clock.wait(component.fence(fence));
  const added = vi.spyOn(cache, 'add');
  const passed = vi.spyOn(LinkedList.prototype, 'remove');
  const bytes = new Uint8Array(4096).fill(7);
  let most = 0;
  for (let at = 0; at < writes; at += 1) {
    await clock.wait(
      new Promise((done) => component.write('t', at * pageSpanBytes, bytes, false, done)),
    );
    most = Math.max(most, added.mock.calls[0]?.[0].home.size ?? 0);
  }
  expect(most).toBeLessThan(40);
  expect(passed.mock.calls.length).toBeLessThan(4 * writes);
  passed.mockRestore();
  const read = new Promise((done) => component.read('t', 0, 4096, false, done));
  expect(await clock.wait(read)).toBeNull();
});
