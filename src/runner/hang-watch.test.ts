import { beforeEach, expect, it } from 'vitest';
import { SilentLog } from '../../test/support/silent-log.ts';
import { VirtualClock } from '../../test/support/virtual-ports.ts';
import { vmId } from '../model/ids.ts';
import type { DiskActivity } from '../ports/guests.ts';
import { slowdownOf } from '../ports/hypervisor/cpu-share.ts';
import { Stalls } from '../ports/hypervisor/stalls.ts';
import { Jobs } from '../ports/jobs.ts';
import { HangWatch } from './hang-watch.ts';

let clock: VirtualClock;
let said: boolean[];
let guest: { activity: DiskActivity | null; fails: boolean; pace?: number };
let stalls: Stalls;
let watch: HangWatch;

beforeEach(() => {
  clock = new VirtualClock();
  said = [];
  stalls = new Stalls(clock);
  guest = { activity: { requests: 7, inFlight: 0 }, fails: false };
  watch = new HangWatch({
    vm: vmId('web'),
    jobs: new Jobs({ clock, log: new SilentLog() }),
    clock,
    hungAfterMs: 30_000,
    activity: async () => {
      if (guest.fails) throw new Error('QEMU does not answer');
      return guest.activity;
    },
    stalledMs: () => stalls.totalMs,
    slowdown: () =>
      slowdownOf({ canShare: true, setShare: async () => true, pace: () => guest.pace ?? 1 }),
    changed: (hangs) => said.push(hangs),
  });
});

/** Advances the clock in small steps, because each look waits for an answer. */
async function go(ms: number): Promise<void> {
  for (let gone = 0; gone < ms; gone += 500) {
    clock.advance(500);
    for (let turn = 0; turn < 5; turn += 1) await Promise.resolve();
  }
}

it('hangs when it has asked for nothing for long enough, and is told of once', async () => {
  watch.begin();
  await go(29_000);
  expect([watch.isHung, said]).toEqual([false, []]);
  await go(60_000);
  expect([watch.isHung, said]).toEqual([true, [true]]);
  const still = watch.isStillHung();
  await go(1000);
  expect(await still).toBe(true);
});

it('does not hang while it asks for anything, however rarely', async () => {
  watch.begin();
  for (let requests = 8; requests < 16; requests += 1) {
    await go(25_000);
    guest.activity = { requests, inFlight: 0 };
  }
  expect(said).toEqual([]);
});

it('does not hang while an answer is due to it, nor while nobody can tell', async () => {
  watch.begin();
  guest.activity = { requests: 8, inFlight: 1 };
  await go(200_000);
  guest.activity = null;
  await go(200_000);
  guest.fails = true;
  await go(200_000);
  guest.fails = false;
  guest.activity = { requests: 8, inFlight: 0 };
  await go(29_000);
  expect(said).toEqual([]);
  await go(10_000);
  expect(said).toEqual([true]);
});

it('is taken back when it asks for something, also at the last look', async () => {
  watch.begin();
  await go(40_000);
  guest.activity = { requests: 8, inFlight: 0 };
  const still = watch.isStillHung();
  await go(1000);
  expect(await still).toBe(false);
  expect(said).toEqual([true, false]);
});

it('is heard at the last look, if its sign has come already and only waits to be read', async () => {
  watch.begin();
  await go(40_000);
  const still = watch.isStillHung();
  clock.after(1, () => watch.end()); // the order is read before the guest's sign
  for (let turn = 0; turn < 5; turn += 1) await Promise.resolve();
  await go(1000);
  expect(await still).toBe(false);
  expect(said).toEqual([true, false]);
});

it('ends when the guest is heard, and keeps what was seen of one that is being ended', async () => {
  watch.begin();
  await go(20_000);
  watch.end();
  await go(60_000);
  expect(said).toEqual([]);
  watch.begin();
  await go(40_000);
  watch.stop();
  await go(40_000);
  expect([watch.isHung, said]).toEqual([true, [true]]);
  watch.end();
  expect(said).toEqual([true, false]);
});

it('does not count the time in which its host itself stood still', async () => {
  watch.begin();
  await go(4000);
  const now = clock.now.bind(clock);
  clock.now = () => now() + 100_000; // the daemon was frozen
  await go(29_000);
  expect(said).toEqual([]);
  await go(10_000);
  expect(said).toEqual([true]);
});

it('hangs from the expiry of its watchdog until it is reset, even if it sends heartbeats', async () => {
  watch.setWatchdogExpired(true);
  watch.end();
  const isHung = watch.isStillHung();
  await go(500);
  expect(await isHung).toBe(true);
  watch.setWatchdogExpired(false);
  expect(said).toEqual([true, false]);
});

it('gives a crash dump ten quiet minutes, whatever agent and watchdog do', async () => {
  watch.expectDump(true);
  watch.heard();
  watch.end();
  watch.setWatchdogExpired(true);
  await go(590_000);
  expect(said).toEqual([]);
  await go(20_000);
  expect(said).toEqual([true]);
});

it.each(['reset', 'heard'] as const)('forgets the panic of a guest that is %s', async (sign) => {
  watch.expectDump(true);
  await go(10_000);
  watch[sign]();
  await go(700_000);
  expect(said).toEqual([]);
  watch.begin();
  await go(40_000);
  expect(said).toEqual([true]);
});

it.each(['freeze', 'command', 'monitor', 'throttle'] as const)(
  'does not count the time of a %s',
  async (kind) => {
    watch.begin();
    await go(20_000);
    const end = stalls.begin(kind);
    await go(200_000);
    end();
    await go(5000);
    expect(watch.isHung).toBe(false);
    await go(11_000);
    expect(watch.isHung).toBe(true);
  },
);

it('finds a hang behind a stall that nobody ends', async () => {
  stalls.begin('freeze', 100_000);
  stalls.begin('command', 60_000);
  watch.begin();
  await go(125_000);
  expect([watch.isHung, stalls.current, stalls.totalMs]).toEqual([false, [], 100_000]);
  await go(11_000);
  expect(watch.isHung).toBe(true);
});

it('leaves a guest that has panicked the time to write, and to reboot by itself', async () => {
  watch.expectDump(false);
  for (let requests = 8; requests < 400; requests += 1) {
    await go(10_000);
    guest.activity = { requests, inFlight: 0 };
  }
  await go(14_000);
  expect(watch.isHung).toBe(false);
  await go(12_000);
  expect([watch.isHung, watch.evidence]).toEqual([
    true,
    expect.stringContaining('it has panicked, and has done no disk I/O'),
  ]);
  watch.reset();
  expect(watch.isHung).toBe(false);
});

it.each([
  ['lease', 6000, true],
  ['freeze', 6000, true],
  ['lease', 1000, false],
  ['processors', 60_000, false],
] as const)('a %s stall of %i ms may starve a watchdog: %s', async (kind, ms, expected) => {
  stalls.set(kind, true);
  await go(ms);
  stalls.set(kind, false);
  await go(10_000);
  expect([stalls.mayHaveStarvedWatchdog(20_000), stalls.mayHaveStarvedWatchdog(5000)]).toEqual([
    expected,
    false,
  ]);
});

it.each([
  [0.5, 60_000],
  [0, 600_000],
])('gives a guest that runs at a pace of %f a time of %i ms', async (pace, ms) => {
  guest.pace = pace;
  watch.begin();
  await go(ms - 5000);
  expect(said).toEqual([]);
  await go(15_000);
  expect(said).toEqual([true]);
});
