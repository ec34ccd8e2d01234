// A block that is known to be bad is written in part, and the daemon of its host is killed while the write is under way.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;
const at = 2 * block;

it.each([false, true])(
  'what is lost of a block is not read as zeros (its host was killed: %s)',
  async (isKilled) => {
    const disk = await DiskInHand.open({}, 3);
    await disk.world.clock.until(() => disk.opened !== null, 5000);
    const [one, two] = [disk.host(1), disk.host(2)];
    await disk.writeAndFlush(7, 0, { length: 6 * block });
    disk.world.crash(two, true);
    await disk.wait(disk.write(7, 0, { length: block }));
    const end = disk.unreadable(one, [at]);
    await disk.wait(disk.write(9, at + 512));
    end();
    await disk.wait(disk.flush());
    expect(await disk.wait(disk.read(at))).toBe('bad-block');
    const device = disk.world.disk(one);
    const { latencyMs } = device;
    const isData = ({ kind, file, offset }: Parameters<typeof latencyMs>[0]) =>
      kind === 'write' && file.endsWith('.data') && offset < 6 * block;
    device.latencyMs = (op) => (isData(op) ? 200 : latencyMs(op));
    const written = disk.write(5, at + 1024);
    await disk.run(100);
    if (isKilled) {
      disk.world.crash(one, false);
      disk.world.startHost(one);
    }
    await disk.wait(written);
    await disk.run(60_000);
    expect(await disk.wait(disk.read(at))).toBe('bad-block');
  },
);
