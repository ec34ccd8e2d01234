// The pace of copying in the background beside guests of all kinds, and beside other disks.

import { beforeEach, describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { ProgressMeter, sumProgress } from '../../api/progress.ts';
import { GuestLoad } from './guest-load.ts';
import { RepairBudget } from './repair-budget.ts';
import { noDemand } from './repair-demand.ts';
import { wholeHost } from './resources.ts';

const MiB = 2 ** 20;
let clock: VirtualClock;
let load: GuestLoad;
let budget: RepairBudget;

beforeEach(() => {
  clock = new VirtualClock();
  load = new GuestLoad(clock);
  budget = new RepairBudget(clock);
  budget.guests.disks.add(load);
});

/** Copies regions for ever, each in 10 ms; `copyMs` null: no copy ends. */
function job(inSyncReplicas = 1, copyMs: number | null = 10) {
  const state = { copies: 0, begun: 0, isWanted: true };
  const turn = budget.addJob({
    isWanted: () => state.isWanted,
    inSyncReplicas: () => inSyncReplicas,
  });
  const step = () =>
    turn(MiB, (ended) => {
      state.begun += 1;
      if (copyMs !== null) {
        clock.after(copyMs, () => {
          state.copies += 1;
          ended();
        });
      }
      step();
    });
  step();
  return state;
}

/** The copies of each job in a second, once the budget has adapted. */
async function rates(...jobs: { copies: number }[]): Promise<number[]> {
  await clock.run(3000);
  const before = jobs.map(({ copies }) => copies);
  await clock.run(1000);
  return jobs.map(({ copies }, index) => copies - (before[index] as number));
}

/** A guest that always has so many requests in flight. */
function keepBusy(requests: number): void {
  for (let count = 0; count < requests; count += 1) load.began();
  const next = () => {
    load.ended();
    load.began();
    clock.after(100, next);
  };
  next();
}

describe('the budget for repair', () => {
  it('has 16 regions in flight while no guest wants anything, however many disks share it', async () => {
    const one = job();
    expect(await rates(one)).toEqual([1600]);
    expect(await rates(one, job())).toEqual([800, 800]);
  });

  it('takes half of the time beside one request of a guest', async () => {
    keepBusy(1);
    expect((await rates(job()))[0]).toBeCloseTo(50, -0.5);
  });

  it('always gets on, however busy the guests are', async () => {
    keepBusy(8);
    const one = job();
    expect((await rates(one))[0]).toBeCloseTo(50, -0.5);
    keepBusy(1000);
    expect(await rates(one)).toEqual([800]);
  });

  it('does not yield to a guest that waits for a replica', async () => {
    load.began();
    const one = job();
    await clock.run(7000);
    expect(await rates(one)).toEqual([1600]);
  });

  it('serves the disk with one replica left first, and starves no other', async () => {
    const [moved, degraded, last] = (await rates(job(3), job(2), job(1))) as [
      number,
      number,
      number,
    ];
    expect(last).toBeGreaterThan(1450);
    expect(degraded).toBeGreaterThan(10 * moved);
    expect(moved).toBeGreaterThan(0);
  });

  it('is shared with the other threads of the host, and yields to their guests', async () => {
    const one = job();
    budget.others = {
      [wholeHost]: { ...noDemand, weight: 3 * (budget.demand()[wholeHost]?.weight ?? 0) },
    };
    expect(await rates(one)).toEqual([400]);
    budget.others = { [wholeHost]: { ...noDemand, guestRequests: 1 } };
    expect((await rates(one))[0]).toBeCloseTo(50, -0.5);
  });

  it('is not kept by a disk whose copies hang, nor by one that is closed', async () => {
    const hung = job(1, null);
    const other = job(2);
    expect(await rates(other)).toEqual([1600]);
    expect(hung.begun).toBe(16);
    hung.isWanted = false;
    other.isWanted = false;
    expect(budget.demand()).toEqual({});
  });
});

describe('progress', () => {
  it('follows a change of the rate, and has no time left once the work stands still', async () => {
    const meter = new ProgressMeter(clock, 100_000);
    const after = async (bytesPerSecond: number) => {
      for (let second = 0; second < 40; second += 1) {
        await clock.run(1000);
        meter.add(bytesPerSecond);
        meter.get();
      }
      return meter.get().secondsLeft;
    };
    expect([await after(1000), await after(100), await after(0)]).toEqual([60, 560, null]);
  });

  it('is done, left, and how long that takes at the rate so far', async () => {
    const meter = new ProgressMeter(clock, 1000);
    expect(meter.get()).toEqual({
      bytesDone: 0,
      bytesLeft: 1000,
      bytesPerSecond: 0,
      secondsLeft: null,
    });
    await clock.run(2000);
    meter.add(400);
    const one = { bytesDone: 400, bytesLeft: 600, bytesPerSecond: 200, secondsLeft: 3 };
    expect(meter.get()).toEqual(one);
    expect(sumProgress([meter.get(), meter.get()])).toEqual({
      bytesDone: 800,
      bytesLeft: 1200,
      bytesPerSecond: 400,
      secondsLeft: 3,
    });
    expect(sumProgress([])).toBeNull();
  });
});
