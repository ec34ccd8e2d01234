import { expect, it } from 'vitest';
import { TestDisk, VirtualClock } from '../../../test/support/virtual-ports.ts';
import { componentId, epoch, objectId } from '../../model/ids.ts';
import { openComponent } from '../component/component.ts';
import { createComponentFiles } from '../component/files.ts';
import { withReader } from './component-reader.ts';

const MiB = 2 ** 20;
const id = componentId('disk.m0.s0');
const sizeBytes = 8 * MiB;
const block = new Uint8Array(4096).fill(7);

/** Its first block is written, and one of its files is then cut. */
async function salvaged(ending: string, bytes: number) {
  const clock = new VirtualClock();
  const disk = new TestDisk(clock).attach();
  const meta = { component: id, object: objectId('disk'), sizeBytes };
  await clock.wait(createComponentFiles(disk, { ...meta, fence: { epoch: epoch(0), open: 0 } }));
  const component = await clock.wait(openComponent(disk, id, () => 'token'));
  await clock.wait(component.fence({ epoch: epoch(1), open: 1 }));
  await clock.wait(new Promise((done) => component.write('token', 0, block, true, done)));
  await clock.wait(component.close(true));
  const file = await clock.wait(disk.open(`components/${id}.${ending}`, { create: false }));
  await clock.wait(file.resize(bytes));
  return clock.wait(
    withReader(disk, id, async (reader) => ({
      ...(await reader.facts()),
      ...(await reader.piece(0, 4096)),
    })),
  );
}

it('reads a replica that has lost the end of its checksums', async () => {
  expect(await salvaged('data', sizeBytes + 4096)).toMatchObject({ bytes: block, bad: [] });
});

it('does not take missing data for zeros', async () => {
  await expect(salvaged('data', sizeBytes - 4096)).rejects.toMatchObject({ code: 'store-damaged' });
});

it('does not take a missing bitmap for a clean one', async () => {
  expect(await salvaged('head', 8192)).toMatchObject({ bytes: block, dirtyTailRegions: 8 });
});
