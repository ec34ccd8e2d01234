import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { costOf, depthBounds, FairQueue } from './fair-queue.ts';

/** A queue in front of a device that serves one request at a time, in `msPerCost` for each unit of its cost. */
function serialDevice(msPerCost: number) {
  const clock = new VirtualClock();
  const queue = new FairQueue(clock, 250);
  const device = { msPerCost, running: 0, freeAtMs: 0, started: [] as object[] };
  /** Keeps this many requests of a new component in flight, and counts their cost when they complete. */
  function load(inFlight: number, cost = 1) {
    const component = { doneCost: 0 };
    const submit = () =>
      queue.add(component, cost, (ended) => {
        device.running += 1;
        device.started.push(component);
        device.freeAtMs = Math.max(device.freeAtMs, clock.now()) + cost * device.msPerCost;
        clock.after(device.freeAtMs - clock.now(), () => {
          device.running -= 1;
          component.doneCost += cost;
          ended();
          submit();
        });
      });
    for (let count = 0; count < inFlight; count += 1) submit();
    return component;
  }
  return { clock, queue, device, load };
}

it('gives components equal shares, however many and however large their requests are', async () => {
  const { clock, load } = serialDevice(8);
  const components = [load(1000), load(30), load(100, costOf(2 ** 20))];
  await clock.run(60_000);
  for (const { doneCost } of components) expect(doneCost / 2500).toBeCloseTo(1, 1);
});

it('lowers the depth for a slow device, and raises it for a fast one', async () => {
  const { clock, device, load } = serialDevice(30);
  load(500);
  load(500);
  await clock.run(20_000);
  expect(device.running).toBe(depthBounds.min);
  device.msPerCost = 0.5;
  await clock.run(3000);
  expect(device.running).toBe(depthBounds.max);
});

it('serves other components while the requests of one are stuck', async () => {
  const { clock, queue, load } = serialDevice(1);
  const stuck = {};
  for (let count = 0; count < 1000; count += 1) queue.add(stuck, 1, () => {});
  const other = load(10);
  await clock.run(1000);
  expect(other.doneCost).toBeGreaterThan(900);
});

it('serves other components while stuck requests hold the whole depth', async () => {
  const { clock, queue, load } = serialDevice(1);
  for (const stuck of [{}, {}]) {
    for (let count = 0; count < 1000; count += 1) queue.add(stuck, 1, () => {});
  }
  const other = load(10);
  await clock.run(1000);
  expect(other.doneCost).toBeGreaterThan(900);
});

it('starts any number of requests that end at once', () => {
  const queue = new FairQueue(new VirtualClock(), 250);
  const component = {};
  const held: (() => void)[] = [];
  let isHolding = true;
  for (let count = 0; count < 50_000; count += 1) {
    queue.add(component, 1, (ended) => (isHolding ? held.push(ended) : ended()));
  }
  isHolding = false;
  for (const ended of held) ended();
  expect(queue.activeComponents).toBe(0);
});

it.each([
  { msPerCost: 0.05, longestRun: 16 },
  { msPerCost: 2, longestRun: 1 },
])('starts $longestRun of a component in a row at $msPerCost ms each', async (expected) => {
  const { clock, device, load } = serialDevice(expected.msPerCost);
  for (let count = 0; count < 32; count += 1) load(64);
  await clock.run(1000 * expected.msPerCost);
  device.started.length = 0;
  await clock.run(1000 * expected.msPerCost);
  let [run, longestRun] = [0, 0];
  for (const [index, component] of device.started.entries()) {
    run = component === device.started[index - 1] ? run + 1 : 1;
    longestRun = Math.max(longestRun, run);
  }
  expect(longestRun).toBe(expected.longestRun);
  expect(new Set(device.started).size).toBe(32);
});
