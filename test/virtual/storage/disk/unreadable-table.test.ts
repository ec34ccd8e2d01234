// A page of the checksum table that could not be read once, and was written anew, is as good as any other.

import { expect, it } from 'vitest';
import type { HoldfastError } from '../../../../src/model/errors.ts';
import { componentId, epoch, objectId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { PageCache } from '../../../../src/storage/component/checksum-cache.ts';
import { openComponent } from '../../../../src/storage/component/component.ts';
import { createComponentFiles } from '../../../../src/storage/component/files.ts';
import { crowd } from '../../../support/full-page-cache.ts';
import { TestDisk, VirtualClock } from '../../../support/virtual-ports.ts';

const name = 'disk.m0.s0';
const file = `components/${name}.data`;
const block = 4096;
const sizeBytes = 6 * block;

it('keeps what is known of bad blocks when its page leaves the memory', async () => {
  const clock = new VirtualClock();
  const device = new TestDisk(clock);
  const fence = { epoch: epoch(0), open: 0 };
  const meta = { component: componentId(name), object: objectId('disk'), sizeBytes, fence };
  await clock.wait(createComponentFiles(device.attach(), meta));
  const cache = new PageCache();
  const component = await clock.wait(
    openComponent(device.attach(), name, () => 'token', false, cache),
  );
  const { response } = await clock.wait(component.fence({ epoch: epoch(1), open: 1 }));
  const { token } = response;
  type Result = HoldfastError | null;
  const done = (ask: (resolve: (result: Result) => void) => void) =>
    clock.wait(new Promise<Result>(ask));
  const read = (offset: number, adopt = false) =>
    clock.wait(
      new Promise<unknown>((resolve) =>
        component.read(token, offset, block, adopt, (error, bytes) =>
          resolve(error?.code ?? bytes[0]),
        ),
      ),
    );
  // The page of the table can not be read until it is written.
  let isLost = true;
  device.fault = ({ kind, file: of, offset }) => {
    if (of !== file || offset < sizeBytes) return null;
    if (kind === 'write') isLost = false;
    return isLost && kind === 'read' ? new DiskError('failed', 'injected') : null;
  };
  const seven = new Uint8Array(sizeBytes).fill(7);
  expect(await done((resolve) => component.write(token, 0, seven, false, resolve))).toBe(null);
  // One block is bad, because nobody knows what it should be.
  expect(await done((resolve) => component.writeBad(token, block, block, resolve))).toBe(null);
  expect(await done((resolve) => component.flush(token, resolve))).toBe(null);
  expect(isLost).toBe(false);
  expect(await read(block)).toBe('bad-block');

  crowd(cache);
  expect(await read(block)).toBe('bad-block');
});
