// As stuck-process.test.ts, with several of them. A new daemon looks through all processes before it looks after any guest, and
// their leases last for seconds.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';

const host = vi.hoisted(() => ({ stuck: new Set<number>() }));
const firstPid = 5_000_000;
vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  const pids = Array.from({ length: 160 }, (_, index) => String(firstPid + index));
  const readdir = async (path: string) => (path === '/proc' ? pids : []);
  return { ...real, readdir };
});

vi.mock('../../../src/platform/linux/proc-file.ts', () => {
  const readProcFile = async (path: string) => {
    if (!host.stuck.has(Number(path.split('/')[2]) - firstPid)) return 'sleep\0';
    return new Promise(() => {});
  };
  return { readProcFile };
});

beforeEach(() => {
  vi.resetModules(); // it remembers what was not answered
  vi.useFakeTimers();
  host.stuck.clear();
});
afterEach(() => void vi.useRealTimers());

test.each([4, 60])(
  '%d processes that do not tell their arguments cost no more time than one',
  async (count) => {
    for (let index = 0; index < count; index += 1) host.stuck.add(2 * index);
    const { vmsWithProcesses } = await import('../../../src/qemu/processes.ts');
    let isDone = false;
    void vmsWithProcesses('/nowhere').then(() => {
      isDone = true;
    });
    await vi.advanceTimersByTimeAsync(1500);
    expect(isDone).toBe(true);
  },
);
