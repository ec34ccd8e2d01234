// Expiries age over hours, on hosts that share one record and restart.

import { expect, it } from 'vitest';
import { h1, h2, vm } from '../../../test/support/records.ts';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { sameJson } from '../../model/json.ts';
import { expiryAgesKey } from '../../model/storage/snapshot-expiry.ts';
import { Jobs } from '../../ports/jobs.ts';
import { SnapshotExpiries } from './expiry.ts';

const hourMs = 3_600_000;
const snapshot = { id: 1, state: 'ready', expiry: { afterMs: 10 * hourMs, serial: 0 } };

function world() {
  const clock = new VirtualClock();
  const listeners: ((vms: unknown[]) => void)[] = [];
  const attemptsAtMs: number[] = [];
  let value = { '1.0': 0 };
  const storage = {
    vm: () => ({
      lifecycle: 'ready',
      lock: { holder: null },
      spec: { disks: [], snapshots: [snapshot] },
    }),
    // Each daemon takes itself for the first.
    hosts: () => [],
    watchMetadata: (_service, listener) => listeners.push(listener),
    getMetadata: (_service, key) => ({
      values: key === expiryAgesKey ? [{ vm, value }] : [],
      lastKnown: [],
    }),
    async setMetadata(_vm, _service, _key, next, { expected }) {
      if (!sameJson(expected, value)) throw new HoldfastError('conflict', 'it has changed');
      value = next;
      clock.after(20_000, () => {
        for (const listener of listeners) listener([vm]);
      });
    },
  };
  function daemon(self: HostId): Jobs {
    const jobs = new Jobs({ clock, log: new SilentLog() });
    const hold = async () => attemptsAtMs.push(clock.now());
    new SnapshotExpiries({ self, clock, jobs, storage } as never, hold).watch();
    return jobs;
  }
  return { clock, daemon, attemptsAtMs };
}

it('counts no time twice if two hosts count', async () => {
  const { clock, daemon, attemptsAtMs } = world();
  const startMs = clock.now();
  for (const host of [h1, h2]) daemon(host);
  await clock.run(10.2 * hourMs);
  expect(attemptsAtMs[0]).toBeGreaterThanOrEqual(startMs + 10 * hourMs);
});

it('keeps the age over restarts, and does not count the time without a daemon', async () => {
  const { clock, daemon, attemptsAtMs } = world();
  for (let run = 0; run < 3; run += 1) {
    const jobs = daemon(h1);
    await clock.run(3.5 * hourMs);
    await jobs.stop();
    await clock.run(100 * hourMs);
  }
  daemon(h1);
  await clock.run(0.9 * hourMs);
  expect(attemptsAtMs).toEqual([]);
  await clock.run(0.2 * hourMs);
  expect(attemptsAtMs).not.toEqual([]);
});
