// Two faults at once: repair keeps the only good copy of a block, uses it if a checksum proves it, and otherwise leaves its
// bytes for an operator to accept.

import { describe, expect, it } from 'vitest';
import { componentId, storeId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { contentBytes, summaryOffset } from '../../../../src/storage/component/layout.ts';
import { readUnchecked } from '../../../../src/storage/salvage/unchecked-reads.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const MiB = 2 ** 20;
const sizeBytes = 4 * MiB + 65_536;
const block = { length: 4096 };
/** The second block of the first page of the table, and the first block of the second page. */
const [near, far] = [4096, 4 * MiB];
const logOffset = contentBytes(sizeBytes);
let disk: DiskInHand;

const device = (host: number) => disk.world.disk(disk.host(host));
const nameOf = (host: number, file: string) => `components/disk.m${host - 1}.s0.${file}`;
const contentOf = (host: number, file = 'data') =>
  device(host).files.get(nameOf(host, file)).content.copy();
const flip = (host: number, offset: number, file = 'data') =>
  device(host).damage(nameOf(host, file), offset);
const read = (at: number) => disk.wait(disk.read(at));
const whole = () => disk.world.clock.until(() => disk.world.isWhole(), 120_000);

function overwrite(host: number, offset: number, value = 0, length = 4096) {
  const content = contentOf(host);
  content.write(offset, new Uint8Array(length).fill(value));
  device(host).substitute(nameOf(host, 'data'), content);
}

async function create(copies: number) {
  disk = await DiskInHand.open({ hosts: 4, copies, sizeBytes }, 4);
  disk.world.isDamaged = true;
  for (const at of [0, near, far]) await disk.writeAndFlush(1, at, block);
  await disk.run(11_000);
}

async function reopen() {
  const { world } = disk;
  world.open(disk.host(4), false, false);
  await world.clock.until(() => world.session === null || disk.opened !== null, 20_000);
  return world.session !== null;
}

/** Cuts the host's power, and opens the disk again. */
async function restart(host: number, meanwhile = () => {}) {
  disk.world.endSession();
  disk.world.crash(disk.host(host), true);
  meanwhile();
  disk.world.startHost(disk.host(host));
  await disk.run(100);
  return reopen();
}

async function accept(host: number) {
  await disk.run(2000);
  disk.world.record = { ...disk.world.record, acceptFrom: disk.host(host) };
  if (await reopen()) await disk.wait(disk.opened.audit(disk.host(host)), 600_000);
}

/** Host 2 misses a write. */
async function degraded(at: number) {
  await create(2);
  disk.world.crash(disk.host(2), true);
  await disk.writeAndFlush(2, at, block);
  await disk.run(11_000);
}

async function rejoin() {
  disk.world.startHost(disk.host(2));
  await whole();
}

describe('a returning replica', () => {
  it.each(['rotten', 'unreadable'])('heals a block that is %s on its source', async (how) => {
    await degraded(0);
    if (how === 'rotten') flip(1, near);
    else disk.unreadable(disk.host(1), [near]);
    await rejoin();
    expect([await read(0), await read(near)]).toEqual([2, 1]);
  });

  it('does not heal it with older content, and gets the bytes of its source', async () => {
    await degraded(near);
    flip(1, near + 9);
    await rejoin();
    expect(await read(near)).toBe('bad-block');
    await accept(2);
    expect(await read(near)).toBe(2);
  });

  it('keeps its bytes if nobody knows the checksum', async () => {
    await degraded(0);
    flip(1, near);
    await disk.writeAndFlush(3, near + 512);
    await rejoin();
    expect(await read(near)).toBe('bad-block');
    await accept(2);
    expect(await read(near)).toBe(1);
  });

  it('keeps the block wherever the source fails while it is healed', async () => {
    for (let writes = 0; writes < 6; writes += 1) {
      await degraded(0);
      flip(1, near);
      let left = writes;
      device(1).fault = ({ kind }) =>
        kind === 'write' && left-- <= 0 ? new DiskError('failed', 'injected') : null;
      disk.world.startHost(disk.host(2));
      await disk.world.clock.until(() => left < 0, 20_000);
      await restart(1, () => (device(1).fault = () => null));
      await whole();
      expect(await read(near), `after ${writes} writes`).toBe(1);
    }
  });

  it.each(['before', 'after'])(
    'heals a block that was found bad %s a write beside it, although the power has failed since',
    async (when) => {
      await degraded(0);
      flip(1, near);
      if (when === 'after') await disk.writeAndFlush(3, 0, block);
      expect(await read(near)).toBe('bad-block');
      if (when === 'before') await disk.writeAndFlush(3, 0, block);
      await disk.run(100);
      await restart(1);
      expect(await read(near)).toBe('bad-block');
      await rejoin();
      expect([await read(0), await read(near)]).toEqual([3, 1]);
    },
  );

  it('does not fill in a lost block if its files have gone back', async () => {
    await create(2);
    const older = { head: contentOf(2, 'head'), data: contentOf(2) };
    for (const at of [near, far]) await disk.writeAndFlush(2, at, block);
    for (const host of [1, 2]) flip(host, far);
    await disk.writeAndFlush(3, far + 512);
    await disk.run(11_000);
    await restart(2, () => {
      for (const [file, content] of Object.entries(older))
        device(2).substitute(nameOf(2, file), content);
    });
    await whole();
    expect([await read(near), await read(far)]).toEqual([2, 'bad-block']);
  });
});

it('mends a replica with a damaged head file, and repairs the blocks of both', async () => {
  await create(2);
  await restart(2, () => {
    flip(2, summaryOffset, 'head');
    flip(2, far);
    flip(1, near);
  });
  await whole();
  expect(contentOf(2).bytesAt(far, 1)[0]).toBe(1);
  expect(await read(near)).toBe(1);
});

it("proves one replica's bytes with the other's checksum", async () => {
  await create(2);
  await restart(1, () => overwrite(1, sizeBytes + 4096 + 8, 9, 40));
  await restart(1, () => flip(1, far + 4096));
  flip(2, far);
  expect(await read(far)).toBe(1);
});

it.each(['move', 'restriping'])(
  'a %s carries the bytes and the checksum of a bad block',
  async (how) => {
    await create(1);
    const { world } = disk;
    for (const at of [near, far]) flip(1, at + 9);
    world.record = { ...world.record, policy: { failuresToTolerate: 0, stripes: 1 } };
    const host = disk.host(2);
    const stripes = [{ id: componentId('disk.m1.s0'), host, store: storeId(host), sizeBytes }];
    const request = {
      component: stripes[0].id,
      object: 'disk',
      sizeBytes,
      mustCopyAll: true,
      format: 2,
    };
    const make = () => world.running.get(host).peer.ask(host, 'component.create', request, 1000);
    if (how === 'move') await disk.wait(make().then(() => disk.opened.addMirror(stripes)));
    else await disk.wait(disk.opened.restripe({ stripeBytes: 4096, mirrors: [{ stripes }] }, make));
    await world.clock.until(() => world.record.inSync.includes(stripes[0].id), 60_000);
    world.crash(disk.host(1), true);
    // A crash in an active region does not make the bytes pass for a torn write.
    await disk.writeAndFlush(2, 0, block);
    await restart(2, () => overwrite(2, far, 1));
    expect([await read(near), await read(far)]).toEqual(['bad-block', 1]);
    await accept(2);
    expect(await read(near)).toBe(1);
  },
);

describe('the only replica', () => {
  /** Both pages are active, and the second is written so often after the header has vouched for the log. */
  async function busy(times: number, at = far) {
    await create(1);
    await disk.writeAndFlush(2, far, block);
    await disk.run(500);
    await disk.writeAndFlush(2, 0, block);
    for (let time = 0; time < times; time += 1)
      await disk.wait(disk.write(3 + (time % 2), at, { ...block, fua: true }));
  }
  const readAll = async () => [await read(0), await read(near), await read(far)];
  /** The last record that the header vouches for is the fourth. */
  const breakLog = () => overwrite(1, logOffset + 3 * 76 + 40, 0, 4096 - 3 * 76 - 40);

  it('loses only the page whose records are lost with the end of its log', async () => {
    await busy(1);
    await restart(1, breakLog);
    expect(await readAll()).toEqual([2, 1, 'bad-block']);
    await accept(1);
    expect(await readAll()).toEqual([2, 1, 3]);
  });

  it('loses nothing if the summary still proves that page', async () => {
    await busy(1, far + 4096);
    await restart(1, breakLog);
    expect([...(await readAll()), await read(far + 4096)]).toEqual([2, 1, 2, 3]);
  });

  it('loses nothing if a later record proves that page', async () => {
    await busy(1);
    await restart(1, () => flip(1, logOffset + 3 * 76 + 40));
    expect(await readAll()).toEqual([2, 1, 3]);
  });

  it('does not take an older file with an unflushed write for a broken log', async () => {
    await create(1);
    await disk.wait(disk.write(7, far, block));
    const older = contentOf(1);
    await disk.writeAndFlush(2, far, block);
    await disk.run(500);
    for (const at of [0, far]) await disk.writeAndFlush(3, at, block);
    await restart(1, () => device(1).substitute(nameOf(1, 'data'), older));
    expect([await read(0), await read(far)]).toEqual(['bad-block', 'bad-block']);
  });

  it('loses only a rotten block if its table is damaged too', async () => {
    await create(1);
    await restart(1, () => {
      for (const at of [near, sizeBytes + 40]) flip(1, at);
    });
    expect(await readAll()).toEqual([1, 'bad-block', 1]);
  });

  it('loses nothing if its summary and its table are both damaged', async () => {
    await create(1);
    await restart(1, () => {
      flip(1, summaryOffset, 'head');
      flip(1, sizeBytes + 4096 + 40);
    });
    expect(await readAll()).toEqual([1, 1, 1]);
  });

  it('can be read unchecked, and accepted, without its head file', async () => {
    await create(1);
    expect(await restart(1, () => device(1).substitute(nameOf(1, 'head'), null))).toBe(false);
    const request = {
      component: componentId('disk.m0.s0'),
      offset: far,
      end: far + 4096,
      sizeBytes,
      isGrown: false,
    };
    const found = await disk.wait(readUnchecked(device(1).attach(), request));
    expect(found).toEqual({ bytes: new Uint8Array(4096).fill(1), bad: [] });
    await restart(1);
    await accept(1);
    await restart(1);
    expect(await readAll()).toEqual([1, 1, 1]);
    expect(disk.world.record.unreadable).toBeUndefined();
  });

  it("is not accepted with another replica's data file", async () => {
    await create(2);
    const foreign = contentOf(2);
    await create(1);
    await restart(1, () => device(1).substitute(nameOf(1, 'data'), foreign));
    await accept(1);
    expect(disk.world.record.acceptFrom).toBeUndefined();
    expect(await reopen()).toBe(false);
  });
});
