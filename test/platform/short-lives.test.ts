import { expect, it } from 'vitest';
import { restAfterShortLives } from '../../src/daemon/crash-loop.ts';
import { SilentLog } from '../support/silent-log.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

it('a daemon that ends soon after each start is silent for longer than its leases before it begins again', async () => {
  const clock = new VirtualClock();
  let content: string | null = null;
  const file = {
    read: async () => {
      if (content === 'unreadable') throw new Error('EIO');
      return content;
    },
    write: async (text: string) => void (content = text),
  };
  const start = async () => {
    const beganMs = clock.now();
    const options = { file, clock, log: new SilentLog(), leaseDurationMs: 4000 };
    const endedAsTold = await clock.wait(restAfterShortLives(options));
    return { endedAsTold, restMs: clock.now() - beganMs };
  };
  const rests = [];
  for (let times = 0; times < 7; times += 1) {
    rests.push((await start()).restMs);
    await clock.run(1000);
  }
  expect(rests).toEqual([0, 0, 0, 0, 0, 8000, 8000]);
  await clock.run(60_000); // a long life
  expect((await start()).restMs).toBe(0);
  for (let times = 0; times < 7; times += 1) {
    const { endedAsTold, restMs } = await start();
    expect(restMs).toBe(0);
    await endedAsTold(); // somebody restarts it
  }
  for (const damaged of ['', '[1', '{}', 'null', 'unreadable']) {
    content = damaged;
    expect((await start()).restMs).toBe(0);
  }
});
