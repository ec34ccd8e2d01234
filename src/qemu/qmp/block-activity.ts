// Reads QEMU's counters of a guest's disk requests. A request is counted only on completion, so one that is blocked on
// storage does not show: whoever acts on a guest's silence must ask the storage itself.

import type { DiskActivity } from '../../ports/guests.ts';
import type { QmpClient, QmpObject } from './qmp.ts';

const kinds = ['rd', 'wr', 'flush', 'unmap'].flatMap((kind) => [
  `${kind}_operations`,
  `failed_${kind}_operations`,
  `invalid_${kind}_operations`,
]);

/** Rejects like `execute`. */
export async function blockActivity(qmp: QmpClient): Promise<DiskActivity> {
  const disks = (await qmp.execute('query-blockstats')) as readonly QmpObject[];
  const counts = disks.flatMap(({ stats }) =>
    kinds.map((kind) => Number((stats as QmpObject | undefined)?.[kind] ?? 0)),
  );
  return { requests: counts.reduce((sum, count) => sum + count, 0), inFlight: 0 };
}

/** The guest's completed reads since QEMU's start. A reset does not clear them. */
export async function readRequests(qmp: QmpClient): Promise<number> {
  const devices = (await qmp.execute('query-blockstats')) as readonly { stats: QmpObject }[];
  return devices.reduce((sum, { stats }) => sum + Number(stats['rd_operations']), 0);
}
