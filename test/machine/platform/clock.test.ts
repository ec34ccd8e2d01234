import { uptime } from 'node:os';
import { performance } from 'node:perf_hooks';
import { describe, expect, it } from 'vitest';
import { epoch, hostId } from '../../../src/model/ids.ts';
import { createClock } from '../../../src/platform/clock.ts';
import { LeaseVoter } from '../../../src/storage/lock/voter.ts';

describe('the clock of the real machine', () => {
  it('agrees with the uptime and is never ahead of it', () => {
    const clock = createClock();
    let last = 0;
    for (let round = 0; round < 2000; round += 1) {
      const before = uptime() * 1000;
      const now = clock.now();
      const after = uptime() * 1000;
      expect(now).toBeGreaterThanOrEqual(last);
      expect(now).toBeGreaterThan(before - 0.001);
      expect(now).toBeLessThan(after + 10.001); // the uptime is cut to 10 ms
      last = now;
    }
  });

  it('calls back not before the time, and not at all when cancelled', async () => {
    const clock = createClock();
    const early: number[] = [];
    let cancelled = true;
    clock
      .after(5, () => {
        cancelled = false;
      })
      .cancel();
    await Promise.all(
      [0, 1, 2.5, 7, 20, 20.9].map(
        (delayMs) =>
          new Promise<void>((resolve) => {
            const due = clock.now() + delayMs;
            clock.after(delayMs, () => {
              if (clock.now() < due) early.push(delayMs);
              resolve();
            });
          }),
      ),
    );
    expect(early).toEqual([]);
    expect(cancelled).toBe(true);
  });

  it('calls a timer back once, also the one that notices that the machine slept', async () => {
    let sleptMs = 0;
    const clock = createClock({
      monotonic: () => performance.now(),
      boottime: () => performance.now() + sleptMs,
    });
    let calls = 0;
    clock.after(150, () => (calls += 1));
    sleptMs = 60;
    await new Promise((resolve) => setTimeout(resolve, 400));
    expect(calls).toBe(1);
  });

  it('does so, too, where it was only held up between its looks at the two clocks', async () => {
    let heldUpMs = 0;
    const clock = createClock({
      monotonic: () => performance.now() + heldUpMs,
      boottime: () => performance.now(),
    });
    await new Promise((resolve) => setTimeout(resolve, 120));
    heldUpMs = 40;
    clock.now();
    heldUpMs = 0;
    let calls = 0;
    clock.after(150, () => (calls += 1));
    await new Promise((resolve) => setTimeout(resolve, 400));
    expect(calls).toBe(1);
  });

  it('defers to after what runs now', async () => {
    const order: string[] = [];
    await new Promise<void>((resolve) => {
      createClock().defer(() => {
        order.push('deferred');
        resolve();
      });
      order.push('now');
    });
    expect(order).toEqual(['now', 'deferred']);
  });
});

it('does nothing any more when its run of the daemon is over', async () => {
  const clock = createClock();
  let fired = 0;
  clock.after(20, () => (fired += 1));
  clock.stop();
  clock.after(0, () => (fired += 1)).cancel();
  clock.after(0, () => (fired += 1));
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(fired).toBe(0);
  expect(clock.now()).toBeGreaterThan(0);
});

describe('a machine that sleeps', () => {
  it('is noticed: timers that are due by then do not wait', async () => {
    let sleptMs = 0;
    const clock = createClock({
      monotonic: () => performance.now(),
      boottime: () => performance.now() + sleptMs,
    });
    const fired = new Promise<void>((resolve) => void clock.after(3_600_000, resolve));
    sleptMs = 3_600_000;
    const heartbeat = setInterval(() => clock.now(), 10); // somebody uses the clock
    await fired;
    clearInterval(heartbeat);
  });

  it('has a voter promise what its holder counts on, from the first moment awake', () => {
    let awakeMs = 1000;
    let sleptMs = 0;
    const clock = createClock({ monotonic: () => awakeMs, boottime: () => awakeMs + sleptMs });
    const a = hostId('a');
    const voters = ['a', 'b', 'c'].map((host) => ({ host: hostId(host) }));
    const lock = { holder: a, epoch: epoch(2) };
    const record = { kind: 'namespace', id: 'o', vm: 'v', voters, lock } as never;
    const voter = new LeaseVoter({
      clock,
      probe: { reached() {} },
      incarnation: 1,
      longestLeaseMs: () => 4000,
      reachableSince: () => 1000, // sessions outlive a sleep of two seconds
      regainMs: 0,
    });
    const beat = { incarnation: 1, leaseDurationMs: 4000, lapsed: [], store: { id: 's' } };
    awakeMs += 60_000;
    voter.onHeartbeat(a, { ...beat, sequence: 1 } as never);
    voter.confirmed(record);
    sleptMs += 1900;
    awakeMs += 50;
    expect(voter.onHeartbeat(a, { ...beat, sequence: 2 } as never)).not.toBeNull();
    awakeMs += 150;
    expect(voter.remainingMs(record)).toBe(3850);
  });
});
