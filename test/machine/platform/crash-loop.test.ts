import { expect, it } from 'vitest';
import { backOffAfterCrashLoop, isCrashLoop } from '../../../src/daemon/crash-loop.ts';
import type { Crash } from '../../../src/model/monitoring/crashes.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';

it('a daemon in a crash loop waits for longer than its lease before it starts', async () => {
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
    const recordCleanStop = await clock.wait(backOffAfterCrashLoop(options));
    return { recordCleanStop, delayMs: clock.now() - beganMs };
  };
  const delays = [];
  for (let times = 0; times < 7; times += 1) {
    delays.push((await start()).delayMs);
    await clock.run(1000);
  }
  expect(delays).toEqual([0, 0, 0, 0, 0, 8000, 8000]);
  await clock.run(60_000); // a long life
  expect((await start()).delayMs).toBe(0);
  for (let times = 0; times < 7; times += 1) {
    const { recordCleanStop, delayMs } = await start();
    expect(delayMs).toBe(0);
    await recordCleanStop(); // somebody restarts it
  }
  for (const damaged of ['', '[1', '{}', 'null', 'unreadable']) {
    content = damaged;
    expect((await start()).delayMs).toBe(0);
  }
});

it.each<[Crash['cause'], number[], boolean]>([
  ['error', [0, 1], false],
  ['error', [0, 4, 9], true],
  ['hung', [0, 4, 9], true],
  ['error', [0, 4, 11], false],
  ['signal', [0, 0, 1, 1], false],
  ['signal', [0, 0, 1, 1, 1], true],
  ['signal', [0, 2, 4, 6, 8], false],
])('crashes by %s, %j minutes ago, are a crash loop: %s', (cause, minutes, isLoop) => {
  const crash = { cause, pid: 7 };
  const crashes = minutes.map((ago) => ({ crash, atMs: -ago * 60_000, isReported: true }));
  expect(isCrashLoop(crashes, 0)).toBe(isLoop);
});
