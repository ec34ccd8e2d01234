import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { hostId, storeId } from '../../model/ids.ts';
import type { StoreReport } from './report.ts';
import { SlowDevices } from './slow-devices.ts';

const device = (id: string, more: Partial<StoreReport>): StoreReport => ({
  id: storeId(id),
  problem: null,
  totalBytes: 1,
  freeBytes: 1,
  ...more,
});

/** Judges a device each second for ten minutes. Returns its last mark, and the events. */
async function judged(probeMsAt: (second: number) => number, peers: Partial<StoreReport>[]) {
  const clock = new VirtualClock();
  const events: string[] = [];
  const slowDevices = new SlowDevices({
    self: hostId('h1'),
    clock,
    slowAfterMs: 60_000,
    reports: () => peers.map((peer, index) => device(`peer-${index}`, peer)),
    emit: (type) => events.push(type),
  });
  let mark: StoreReport['slow'];
  for (let second = 0; second < 600; second += 1) {
    await clock.run(1000);
    mark = slowDevices.judge(device('own', { probeMs: probeMsAt(second) })).slow;
  }
  return { mark, events };
}

const fast = { probeMs: 2 };

it.each<[string, number, Partial<StoreReport>[]]>([
  ['that is quick enough, however quick its peers are', 150, [fast, fast]],
  ['like most of its peers', 600, [fast, { probeMs: 500 }, { probeMs: 700 }]],
  ['of another class than the quick ones', 600, [{ ...fast, class: 'fast' }]],
  ['whose quick peer has failed', 600, [{ ...fast, problem: 'gone' }]],
  ['whose peers have no probes yet', 600, [{}, {}]],
])('does not report a device %s', async (_, probeMs, peers) => {
  expect(await judged(() => probeMs, peers)).toEqual({ mark: undefined, events: [] });
});

it('does not report a device that is slow now and then', async () => {
  const result = await judged((second) => (second % 120 < 40 ? 900 : 2), [fast]);
  expect(result).toEqual({ mark: undefined, events: [] });
});

it('reports a device once that is slow most of the time', async () => {
  const result = await judged((second) => (second % 50 < 45 ? 900 : 2), [fast]);
  expect(result).toEqual({ mark: 'evacuate', events: ['storage.deviceSlow'] });
});

it('does not evacuate a device that recovers after two minutes', async () => {
  expect(await judged((second) => (second < 120 ? 900 : 2), [fast])).toEqual({
    mark: undefined,
    events: ['storage.deviceSlow', 'storage.deviceRecovered'],
  });
});
