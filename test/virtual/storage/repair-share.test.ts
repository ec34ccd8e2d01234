// The share that a repair gets of a link or a device that guests keep busy, with one thread and with several.

import { describe, expect, it } from 'vitest';
import type { RepairPriority } from '../../../src/model/settings/repair-priority.ts';
import {
  DeviceQueues,
  sumOfContention,
} from '../../../src/storage/component/scheduling/device-queues.ts';
import { costOf } from '../../../src/storage/component/scheduling/fair-queue.ts';
import { GuestLoad } from '../../../src/storage/mirror/copy/guest-load.ts';
import { RepairBudget } from '../../../src/storage/mirror/copy/repair-budget.ts';
import { sumOfDemands } from '../../../src/storage/mirror/copy/repair-demand.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';

const MiB = 2 ** 20;
type User = 'guests' | 'repair' | 'move';

/** Serves one request at a time, in their order. */
class Bottleneck {
  readonly clock = new VirtualClock();
  longestMs = 0;
  #usedMs = { guests: 0, repair: 0, move: 0 };
  #freeAtMs = 0;

  serve(user: User, ms: number, done: () => void): void {
    this.#freeAtMs = Math.max(this.#freeAtMs, this.clock.now()) + ms;
    const tookMs = this.#freeAtMs - this.clock.now();
    this.longestMs = Math.max(this.longestMs, tookMs);
    this.clock.after(tookMs, () => {
      this.#usedMs[user] += ms;
      done();
    });
  }

  /** Tells each thread of the others, as the polls of workers do. */
  connect<Thread>(threads: Thread[], tell: (one: Thread, others: Thread[]) => void): void {
    for (const one of threads)
      tell(
        one,
        threads.filter((other) => other !== one),
      );
    this.clock.after(500, () => this.connect(threads, tell));
  }

  async percents(): Promise<Record<User, number>> {
    await this.clock.run(3000);
    this.#usedMs = { guests: 0, repair: 0, move: 0 };
    await this.clock.run(3000);
    const { guests, repair, move } = this.#usedMs;
    return { guests: guests / 30, repair: repair / 30, move: move / 30 };
  }
}

function expectShare({ repair, guests }: Record<User, number>, percent: number): void {
  expect(repair).toBeGreaterThan(percent - 8);
  expect(guests).toBeGreaterThan(100 - percent - 10);
}

describe("a writer's link", () => {
  function busyLink({ threads = 1, requests = 16, bytes = 4096, msPerMiB = 4 }) {
    const link = new Bottleneck();
    const setting = { priority: 'normal' as RepairPriority };
    const budgets = Array.from(
      { length: threads },
      () => new RepairBudget(link.clock, () => setting.priority),
    );
    link.connect(budgets, (one, others) => {
      one.others = sumOfDemands(others.map((other) => other.demand()));
    });
    for (const budget of budgets) {
      const load = new GuestLoad(link.clock);
      budget.guests.disks.add(load);
      const submit = (): void => {
        load.began(bytes);
        link.serve('guests', (1 / 16 + bytes / MiB) * msPerMiB, () => {
          load.ended(bytes);
          submit();
        });
      };
      for (let count = 0; count < requests; count += 1) submit();
    }
    /** One job on each of the first two threads. */
    function copy(user: User, inSync: number): void {
      for (const budget of budgets.slice(0, 2)) {
        const turn = budget.addJob({
          isWanted: () => true,
          inSyncReplicas: () => inSync,
          isRestoring: () => user === 'repair',
        });
        const step = (): void =>
          turn(MiB, (ended) => {
            link.serve(user, msPerMiB, ended);
            step();
          });
        step();
      }
    }
    return { link, setting, copy };
  }

  it.each([
    { requests: 1 },
    { requests: 16 },
    { bytes: MiB },
    { threads: 4, requests: 4 },
    { threads: 4, requests: 80 },
  ])('gives a last copy most, and the guests the rest: %j', async (load) => {
    const { link, copy } = busyLink(load);
    copy('repair', 1);
    expectShare(await link.percents(), 70);
  });

  it('gives a disk with two copies less, and follows the setting', async () => {
    const { link, copy, setting } = busyLink({});
    copy('repair', 2);
    expectShare(await link.percents(), 30);
    setting.priority = 'high';
    expectShare(await link.percents(), 60);
    setting.priority = 'low';
    expectShare(await link.percents(), 15);
  });

  it('keeps a move polite, also beside a repair', async () => {
    const { link, copy } = busyLink({});
    copy('move', 1);
    expect((await link.percents()).guests).toBeGreaterThan(65);
    copy('repair', 1);
    const percents = await link.percents();
    expectShare(percents, 70);
    expect(percents.move).toBeGreaterThan(0);
  });

  it.each([{ requests: 1 }, { requests: 16 }, { bytes: MiB }, { threads: 4, requests: 80 }])(
    'gives a move a quarter, and the guests at least half: %j',
    async (load) => {
      const { link, copy } = busyLink(load);
      copy('move', 2);
      const { move, guests } = await link.percents();
      expect(move).toBeGreaterThan(20);
      expect(guests).toBeGreaterThan(50);
    },
  );

  it('gives a move less at a low priority, and more at a high one', async () => {
    const { link, copy, setting } = busyLink({});
    copy('move', 2);
    setting.priority = 'low';
    expect((await link.percents()).move).toBeLessThan(15);
    setting.priority = 'high';
    expect((await link.percents()).move).toBeGreaterThan(35);
  });

  it('builds no queue on a slow link in which requests would time out', async () => {
    const { link, copy, setting } = busyLink({ bytes: MiB, requests: 8, msPerMiB: 40 });
    setting.priority = 'high';
    copy('repair', 1);
    expect((await link.percents()).repair).toBeGreaterThan(50);
    expect(link.longestMs).toBeLessThan(1500);
  });
});

describe('a device with the guests of other hosts', () => {
  function busyDevice({ threads = 1, disks = 32, bytes = 4096, msPerCost = 1 }, percent: unknown) {
    const device = new Bottleneck();
    const all = Array.from({ length: threads }, () => new DeviceQueues(device.clock, 250));
    const state = { isRepairing: true };
    device.connect(all, (one, others) => {
      one.others = sumOfContention(others.map((other) => other.contention()));
    });
    function load(user: User, thread: number, kind: 'read' | 'write', cost: number): void {
      const flow = {};
      const submit = (): void =>
        all[thread]
          ?.queueFor(kind, user === 'repair' ? percent : undefined)
          .add(flow, cost, (ended) =>
            device.serve(user, cost * msPerCost, () => {
              ended();
              if (user === 'guests' || state.isRepairing) submit();
            }),
          );
      for (let count = 0; count < 16; count += 1) submit();
    }
    for (let disk = 0; disk < disks; disk += 1)
      load('guests', disk % threads, disk < disks / 2 ? 'write' : 'read', costOf(bytes));
    load('repair', 0, 'write', costOf(MiB));
    return { device, state, queues: all[0] as DeviceQueues };
  }

  it.each([
    [70, {}],
    [30, {}],
    [70, { threads: 4 }],
    [70, { bytes: MiB }],
    [70, { msPerCost: 8 }],
  ])('gives a repair %i percent: %j', async (percent, load) => {
    expectShare(await busyDevice(load, percent).device.percents(), percent);
  });

  it.each([undefined, -1, Number.NaN, '70'])(
    'reserves nothing for a share of %s',
    async (percent) => {
      expect((await busyDevice({}, percent).device.percents()).repair).toBeLessThan(10);
    },
  );

  it('never gives all, and forgets a repair that has ended', async () => {
    const { device, state, queues } = busyDevice({}, 1e9);
    expect((await device.percents()).guests).toBeGreaterThan(8);
    state.isRepairing = false;
    await device.percents();
    expect(queues.contention()).toMatchObject({ share: 0, repairQueues: 0 });
  });

  it("serves a guest while the stuck requests of others hold the guests' part", async () => {
    const { device, queues } = busyDevice({ disks: 0 }, 90);
    const { read } = queues.guests;
    read.add({}, 1, (ended) => device.serve('guests', 1, ended));
    await device.clock.run(200);
    for (const stuck of [{}, {}]) read.add(stuck, 10, () => {});
    let hasStarted = false;
    read.add({}, 1, () => {
      hasStarted = true;
    });
    expect(hasStarted).toBe(false);
    await device.clock.run(1000);
    expect(hasStarted).toBe(true);
  });
});
