// Blocks that could not be read for a moment. What the device gives back again must not be lost, neither at once nor
// later, when the device is busy and takes long for each read.

import { beforeEach, describe, expect, it } from 'vitest';
import { componentId, storeId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;
/** One of these blocks is the first of a region. */
const lost = [0, 2, 3, 4].map((index) => index * block);
let disk: DiskInHand;
let one: ReturnType<DiskInHand['host']>;
let two: typeof one;

/** All data was flushed, the other copy is away, and an hour ago the device did not give back some blocks. */
beforeEach(async () => {
  disk = await DiskInHand.open({}, 1);
  [one, two] = [disk.host(1), disk.host(2)];
  await disk.writeAndFlush(7, 0, { length: 6 * block });
  disk.world.crash(two, true);
  await disk.wait(disk.write(7, 0, { length: block }));
  const end = disk.unreadable(one, lost);
  expect(await all()).toEqual(lost.map(() => 'bad-block'));
  end();
  await disk.run(3_600_000);
});

async function all(): Promise<unknown[]> {
  const found = [];
  for (const at of lost) found.push(await disk.wait(disk.read(at)));
  return found;
}

async function expectAll(): Promise<void> {
  expect(await all()).toEqual(lost.map(() => 7));
}

async function expectAllOnSecondCopy(): Promise<void> {
  disk.world.crash(one, true); // for good
  disk.world.open(two);
  await disk.world.clock.until(() => disk.world.session?.disk != null, 50_000);
  await expectAll();
}

/** Makes the device busy until the returned function is called. */
function isBusy(): () => void {
  const device = disk.world.disk(one);
  const { latencyMs } = device;
  device.latencyMs = (op) =>
    op.kind === 'read' && op.file.endsWith('.data') ? 1200 : latencyMs(op);
  return () => {
    device.latencyMs = latencyMs;
  };
}

describe.each([false, true])('the device is busy: %s', (busy) => {
  let ends = () => {};
  beforeEach(() => {
    if (busy) ends = isBusy();
  });

  it('the guest reads them', expectAll);

  it('a write to a part of one leaves the rest', async () => {
    await disk.wait(disk.write(9, 512, { length: 512 }));
    ends();
    await disk.run(60_000);
    await expectAll();
  });

  it('a copy that comes back gets them, and has them when the first one is gone', async () => {
    disk.world.startHost(two);
    await disk.run(60_000);
    ends();
    await disk.run(60_000);
    expect(disk.world.record.inSync).toHaveLength(2);
    await disk.wait(disk.flush());
    await expectAllOnSecondCopy();
  });
});

it.each([0, 5 * block])(
  'a guest that reads at %d while the whole device is in trouble waits, and gets it',
  async (at) => {
    const device = disk.world.disk(one);
    device.fault = () => new DiskError('failed', 'injected');
    const found = disk.read(at);
    await disk.run(5000);
    device.fault = () => null;
    expect(await disk.wait(found)).toBe(7);
  },
);

it('a copy that comes back has them, though they could not be read just then', async () => {
  const end = disk.unreadable(one, lost);
  disk.world.startHost(two);
  await disk.run(5000);
  end();
  await disk.run(20_000);
  expect(disk.world.record.inSync).toHaveLength(2);
  await expectAllOnSecondCopy();
});

it('a copy that has got a block keeps it, though its source can not give it back again', async () => {
  const [first, ...others] = lost as [number, ...number[]];
  const end = disk.unreadable(one, [first]);
  disk.world.startHost(two);
  await disk.run(4000); // the others were copied
  end();
  disk.unreadable(one, others);
  await disk.run(20_000);
  expect(disk.world.record.inSync).toHaveLength(2);
  await expectAllOnSecondCopy();
});

it('another tree has them, though they could not be read just then', async () => {
  const three = disk.host(3);
  const { world } = disk;
  world.record = { ...world.record, policy: { failuresToTolerate: 0, stripes: 1 } };
  const { sizeBytes, id: object } = world.record;
  const part = {
    id: componentId(`${object}.m0.s0.n1`),
    host: three,
    store: storeId(three),
    sizeBytes,
  };
  const make = async () => {
    const request = { component: part.id, object, sizeBytes, mustCopyAll: true, format: 2 };
    await world.running.get(one)?.peer.ask(three, 'component.create', request, 1000);
  };
  const end = disk.unreadable(one, lost);
  const next = { stripeBytes: 4096, mirrors: [{ stripes: [part] }] };
  await disk.wait(disk.opened?.restripe(next, make) as Promise<void>);
  await disk.run(3000);
  end();
  await disk.run(20_000);
  expect(world.record.inSync).toEqual([part.id]);
  await expectAll();
});
