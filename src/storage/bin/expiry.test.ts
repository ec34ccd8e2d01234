// Items age over days, on hosts that share one record and restart.

import { expect, it } from 'vitest';
import { ballot, h1, h2, namespace, vm } from '../../../test/support/records.ts';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { epoch, type HostId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { asBinned } from '../../model/storage/recycle-bin.ts';
import { Jobs } from '../../ports/jobs.ts';
import { createDirectory } from '../directory/directory.ts';
import { BinExpiry } from './expiry.ts';
import { BinItems } from './items.ts';

const hourMs = 3_600_000;
const mark = { epoch: epoch(1), atMs: 0, keepMs: 10 * hourMs, agedMs: 0 };

function world() {
  const clock = new VirtualClock();
  const directory = createDirectory();
  const purged: { vm: string; atMs: number }[] = [];
  let counter = 0;
  const commit = (record: NamespaceRecord) =>
    directory.update({ record, ballot: ballot(++counter) });
  const recordOf = (id: typeof vm) => directory.namespace(id) as NamespaceRecord;
  /** Each daemon takes itself for the first reachable voter. */
  function daemon(self: HostId): Jobs {
    const jobs = new Jobs({ clock, log: new SilentLog() });
    const parts = {
      records: { changeNamespace: async (id, decide) => commit(decide(recordOf(id))) },
      remover: { hasLostQuorum: () => false },
      bin: {
        isHeld: () => false,
        async purge(id) {
          purged.push({ vm: id, atMs: clock.now() });
          commit({ ...recordOf(id), lifecycle: 'removing' });
        },
      },
    };
    const binItems = new BinItems(directory, clock);
    const isReachable = (host: HostId) => host >= self;
    new BinExpiry({ ...parts, self, jobs, binItems, isReachable } as never).start();
    return jobs;
  }
  return { clock, commit, daemon, purged };
}

it('counts no time twice if two hosts count', async () => {
  const { clock, commit, daemon, purged } = world();
  for (const host of [h1, h2]) daemon(host);
  commit(asBinned(namespace(1), mark));
  const startMs = clock.now();
  await clock.run(11 * hourMs);
  expect(purged.map(({ atMs }) => Math.floor((atMs - startMs) / hourMs))).toEqual([10]);
});

it('keeps the age over restarts, and does not count the time without a daemon', async () => {
  const { clock, commit, daemon, purged } = world();
  commit(asBinned(namespace(1), mark));
  for (let run = 0; run < 3; run += 1) {
    const jobs = daemon(h1);
    await clock.run(3.5 * hourMs);
    await jobs.stop();
    await clock.run(100 * hourMs);
  }
  daemon(h1);
  await clock.run(0.9 * hourMs);
  expect(purged).toEqual([]);
  await clock.run(0.2 * hourMs);
  expect(purged).toHaveLength(1);
});
