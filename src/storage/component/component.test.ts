// One component: who may use it, what it remembers, what it admits to have lost.

import { beforeEach, describe, expect, it } from 'vitest';
import { failing, TestDisk, VirtualClock } from '../../../test/support/virtual-ports.ts';
import type { HoldfastError } from '../../model/errors.ts';
import { componentId, epoch, objectId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { DiskError } from '../../ports/disk.ts';
import { writeTo } from '../../ports/disk-calls.ts';
import type { OpenComponent } from './component.ts';
import { openComponent } from './component.ts';
import { createComponentFiles } from './files.ts';
import { slotBytes } from './meta.ts';

const name = 'disk.m0.s0';
const fence = (at: number, open = 1) => ({ epoch: epoch(at), open });
const bytes = (value: number) => new Uint8Array(512).fill(value);
const meta = { component: componentId(name), object: objectId('disk'), sizeBytes: 65536 };
let clock: VirtualClock;
let device: TestDisk;
let tokens: number;

beforeEach(async () => {
  clock = new VirtualClock();
  device = new TestDisk(clock);
  tokens = 0;
  await clock.wait(createComponentFiles(device.attach(), { ...meta, fence: fence(0) }));
});

/** Opens the component, as after the start of a daemon. */
function open(): Promise<OpenComponent> {
  tokens += 1;
  return clock.wait(openComponent(device.attach(), name, () => `token-${tokens++}`));
}

async function take(component: OpenComponent, at = 1, opening = 1) {
  return (await clock.wait(component.fence(fence(at, opening)))).response;
}

async function openAndTake() {
  const component = await open();
  return { component, token: (await take(component)).token };
}

function write(
  component: OpenComponent,
  token: string,
  value: number,
  fua = false,
): Promise<HoldfastError | null> {
  return new Promise((resolve) => component.write(token, 0, bytes(value), fua, resolve));
}

function flush(component: OpenComponent, token: string): Promise<HoldfastError | null> {
  return new Promise((resolve) => component.flush(token, resolve));
}

async function content(component: OpenComponent, token: string): Promise<number> {
  const read = new Promise<number>((resolve) =>
    component.read(token, 0, 512, false, (_error, found) => resolve(found[0] as number)),
  );
  return clock.wait(read);
}

describe('a component', () => {
  it('serves only who took it last, with the newest fence', async () => {
    const component = await open();
    expect(await clock.wait(write(component, 'none', 1))).toMatchObject({ code: 'fenced' });
    const first = await take(component, 2);
    expect(await clock.wait(write(component, first.token, 1))).toBe(null);
    const second = await take(component, 2);
    expect(await clock.wait(write(component, first.token, 2))).toMatchObject({ code: 'fenced' });
    expect(await clock.wait(flush(component, first.token))).toMatchObject({ code: 'fenced' });
    await expect(take(component, 1, 9)).rejects.toMatchObject({ code: 'fenced' });
    expect(await content(component, second.token)).toBe(1);
    expect(await clock.wait(write(component, second.token, 3))).toBe(null);
  });

  it('remembers the fence over the loss of power', async () => {
    await take(await open(), 5, 3);
    device.cutPower('lose');
    await expect(take(await open(), 5, 2)).rejects.toMatchObject({ code: 'fenced' });
    await expect(take(await open(), 5, 3)).resolves.toBeDefined();
  });

  it('lets a take wait for what is in flight, so that nothing older lands afterwards', async () => {
    const { component, token } = await openAndTake();
    device.latencyMs = ({ kind, file }) => (kind === 'write' && file.endsWith('.data') ? 500 : 1);
    let landed = false;
    void write(component, token, 7).then(() => {
      landed = true;
    });
    await clock.run(10);
    const taking = component.fence(fence(2));
    const landedBefore = taking.then(() => landed);
    await clock.run(100);
    expect(landed).toBe(false);
    expect(await clock.wait(landedBefore)).toBe(true);
    expect(await content(component, (await taking).response.token)).toBe(7);
  });

  it('says at each take that it may have lost writes, until a flush', async () => {
    const before = await open();
    const { token, mayHaveLost } = await take(before);
    expect(mayHaveLost).toBe(false);
    await clock.wait(write(before, token, 1));
    device.cutPower('lose');
    expect((await take(await open())).mayHaveLost).toBe(true);
    // The answer may not have reached the writer, or the writer may have died of the same failure.
    expect((await take(await open())).mayHaveLost).toBe(true);
    const component = await open();
    const again = await take(component, 2);
    expect(again.mayHaveLost).toBe(true);
    expect(await clock.wait(flush(component, again.token))).toBe(null);
    expect((await take(component, 2)).mayHaveLost).toBe(false);
    expect((await take(await open(), 2)).mayHaveLost).toBe(false);
  });

  it('has lost nothing when only its daemon restarts', async () => {
    const before = await open();
    await clock.wait(write(before, (await take(before)).token, 1));
    device.kill('keep');
    const after = await open();
    const { token, mayHaveLost } = await take(after);
    expect(mayHaveLost).toBe(false);
    expect(await content(after, token)).toBe(1);
  });

  it('counts as one that lost writes after a failed sync, whoever asks and however often', async () => {
    const { component, token } = await openAndTake();
    await clock.wait(write(component, token, 1));
    let fails = true;
    device.fault = ({ kind, file }) => {
      if (!fails || kind !== 'sync' || !file.endsWith('.data')) return null;
      fails = false;
      return new DiskError('failed', 'injected');
    };
    // Two flushes at once: the second sync would succeed, because the system believes that all is clean.
    const both = Promise.all([flush(component, token), flush(component, token)]);
    expect((await clock.wait(both)).every((error) => error !== null)).toBe(true);
    expect(await clock.wait(write(component, token, 2))).toMatchObject({ code: 'fenced' });
    expect((await take(component)).mayHaveLost).toBe(true);
    expect((await take(component)).mayHaveLost).toBe(true);
    device.kill('keep'); // the daemon alone
    const after = await open();
    const again = await take(after);
    expect(again.mayHaveLost).toBe(true);
    expect(await clock.wait(flush(after, again.token))).toBe(null);
    expect((await take(after)).mayHaveLost).toBe(false);
  });

  it('tells who waits for slow checksums when it is closed', async () => {
    const component = await open();
    device.latencyMs = ({ offset }) => (offset >= meta.sizeBytes ? 100 : 0.05);
    const verified = component.verify(0, 4096).catch((error: HoldfastError) => error.message);
    clock.advance(1);
    await clock.wait(component.close());
    expect(await clock.wait(verified)).toBe(`${name}: the component is closed`);
  });

  it('vouches for nothing that its device, given up and taken back, does not have', async () => {
    const sizeBytes = 2 * limits.regionBytes;
    await clock.wait(
      createComponentFiles(device.attach(), { ...meta, sizeBytes, fence: fence(0) }),
    );
    const { component: before, token } = await openAndTake();
    expect(await clock.wait(write(before, token, 7))).toBe(null);
    device.fault = ({ kind }) => (kind === 'sync' ? new DiskError('failed', 'injected') : null);
    // The sync of a bit fails, too. After that the head takes no more, so the failed sync of the data is noted nowhere.
    const elsewhere = new Promise((resolve) =>
      before.write(token, limits.regionBytes, bytes(1), false, resolve),
    );
    expect(await clock.wait(elsewhere)).toMatchObject({ code: 'disk-error' });
    expect(await clock.wait(flush(before, token))).toMatchObject({ code: 'sync-failed' });
    await clock.wait(before.close());
    device.fault = () => null;
    const back = Object.assign(device.attach(), { incarnation: `${device.incarnation}/1` });
    const after = await clock.wait(openComponent(back, name, () => 'token'));
    const again = await take(after, 2);
    expect(again.mayHaveLost).toBe(true);
    const seen = await content(after, again.token);
    expect(await clock.wait(flush(after, again.token))).toBe(null);
    device.cutPower('lose');
    const last = await open();
    expect(await content(last, (await take(last, 3)).token)).toBe(seen);
  });

  it('keeps the only whole slot of its head when writing the other fails', async () => {
    const component = await open();
    await take(component, 1);
    device.fault = failing('sync', '.head', 'failed');
    for (let attempt = 2; attempt < 5; attempt += 1) {
      await expect(take(component, attempt)).rejects.toThrow(DiskError);
    }
    device.fault = () => null;
    device.cutPower('lose');
    expect((await open()).meta.fence).toEqual(fence(1));
  });

  it('finds its head whatever a power cut leaves of a take after a killed daemon', async () => {
    await take(await open(), 1);
    device.latencyMs = ({ kind }) => (kind === 'sync' ? 1000 : 0.1);
    const second = await open();
    void second.fence(fence(2)).catch(() => undefined);
    await clock.run(1);
    device.kill('keep'); // the newer slot is written and not synced
    const third = open();
    await clock.run(500);
    device.damage(`components/${name}.head`, slotBytes + 20, 0); // nothing: the files are intact
    void third.catch(() => undefined);
    device.cutPower('lose');
    device.latencyMs = () => 0.1;
    expect([1, 2]).toContain((await open()).meta.fence.epoch);
  });

  it('leaves no file open where it can not be opened', async () => {
    const disk = device.attach();
    const head = await clock.wait(disk.open(`components/${name}.head`, { create: false }));
    await clock.wait(writeTo(head, 0, new Uint8Array(2 * slotBytes)));
    let left = 0;
    const { open: original } = disk;
    disk.open = async (...args) => {
      const file = await original.apply(disk, args);
      left += 1;
      const { close } = file;
      file.close = () => {
        left -= 1;
        return close.call(file);
      };
      return file;
    };
    for (const broken of ['head', 'data']) {
      if (broken === 'data') await clock.wait(disk.remove(`components/${name}.data`));
      const opening = openComponent(disk, name, () => 'token').catch((error: unknown) => error);
      expect(await clock.wait(opening)).toBeInstanceOf(Error);
      expect(left).toBe(0);
      const fixed = createComponentFiles(disk, { ...meta, fence: fence(0) });
      await clock.wait(fixed);
      expect(left).toBe(0);
    }
  });

  it('marks a region before it writes to it, and refuses what is out of range', async () => {
    const { component, token } = await openAndTake();
    device.fault = failing('sync', '.head', 'failed');
    expect(await clock.wait(write(component, token, 9))).toMatchObject({ code: 'disk-error' });
    expect(await content(component, token)).toBe(0);
    device.fault = () => null;
    const outside = new Promise((resolve) =>
      component.write(token, 65536 - 511, bytes(1), false, resolve),
    );
    expect(await clock.wait(outside)).toMatchObject({ code: 'bad-request' });
  });

  it('still has what was there when its device fails as a write has read one of two blocks', async () => {
    const { component, token } = await openAndTake();
    const change = (value: number, offset: number, length: number) =>
      new Promise((resolve) => {
        component.write(token, offset, new Uint8Array(length).fill(value), false, resolve);
      });
    await clock.wait(change(7, 0, 8192));
    let isBroken = false;
    device.fault = ({ offset }) => {
      isBroken ||= offset === 4096;
      return isBroken ? new DiskError('failed', 'injected') : null;
    };
    expect(await clock.wait(change(8, 2048, 4096))).toMatchObject({ code: 'disk-error' });
    device.fault = () => null;
    expect(await clock.wait(component.verify(0, 8192))).toEqual([]);
    expect(await content(component, token)).toBe(7);
  });

  it('finds all blocks that are bad, behind one that can not be read, too', async () => {
    const { component, token } = await openAndTake();
    await clock.wait(write(component, token, 7));
    device.fault = ({ kind, offset, bytes: length }) =>
      kind === 'read' && offset <= 4096 && offset + length > 4096
        ? new DiskError('failed', 'injected')
        : null;
    device.damage(`components/${name}.data`, 12_288);
    expect(await clock.wait(component.verify(0, 65_536))).toEqual([4096, 12_288]);
  });

  it.each(['before', 'during'])(
    'finds no fault in a block whose write begins %s the check',
    async (when) => {
      // As on a real device, the data lands some time after the call.
      const disk = device.attach();
      const openFile = disk.open.bind(disk);
      disk.open = async (path, options) => {
        const file = await openFile(path, options);
        const land = file.write.bind(file);
        file.write = (...request) => void clock.after(100, () => land(...request));
        return file;
      };
      const component = await clock.wait(openComponent(disk, name, () => 'token'));
      const { token } = await take(component);
      await clock.wait(write(component, token, 1));
      device.damage(`components/${name}.data`, 4096);

      const early = when === 'during' ? component.verify(0, 8192) : null;
      const block = new Uint8Array(4096).fill(2);
      const written = new Promise((resolve) => component.write(token, 0, block, false, resolve));
      expect(await clock.wait(early ?? component.verify(0, 8192))).toEqual([4096]);
      await clock.wait(written);
      device.damage(`components/${name}.data`, 0);
      expect(await clock.wait(component.verify(0, 8192))).toEqual([0, 4096]);
    },
  );

  it('writes through with FUA', async () => {
    const component = await open();
    await clock.wait(write(component, (await take(component)).token, 4, true));
    device.cutPower('lose');
    const after = await open();
    expect(await content(after, (await take(after)).token)).toBe(4);
  });

  it('says that the device is full', async () => {
    const { component, token } = await openAndTake();
    device.fault = ({ kind }) => (kind === 'write' ? new DiskError('full', 'no space left') : null);
    expect(await clock.wait(write(component, token, 1))).toMatchObject({ code: 'disk-full' });
  });
});
