// Reads QEMU's counters of a guest's disk requests. A request is counted only on completion, so one that is blocked on
// storage does not show: whoever acts on a guest's silence must ask the storage itself.

import type { DiskIo } from '../../model/monitoring/disk-io.ts';
import type { DiskActivity } from '../../ports/guests.ts';
import { type QmpClient, type QmpObject, textOf } from './qmp.ts';
import { deviceId } from './queries.ts';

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

/** The guest's completed requests on each of its disks, since QEMU's start. */
export async function blockIo(qmp: QmpClient): Promise<DiskIo[]> {
  const prefix = deviceId('');
  const devices = (await qmp.execute('query-blockstats')) as readonly QmpObject[];
  return devices.flatMap(({ qdev, stats }) => {
    const path = textOf(qdev, '').split('/');
    const id = path.find((part) => part.startsWith(prefix));
    if (id === undefined) return [];
    const count = (key: string) => Number((stats as QmpObject | undefined)?.[key] ?? 0);
    const waits = (kind: string) => ({
      requests: count(`${kind}_operations`),
      totalMs: count(`${kind}_total_time_ns`) / 1e6,
    });
    return {
      disk: id.slice(prefix.length),
      reads: count('rd_operations'),
      readBytes: count('rd_bytes'),
      writes: count('wr_operations'),
      writtenBytes: count('wr_bytes'),
      waits: { read: waits('rd'), write: waits('wr'), flush: waits('flush') },
    };
  });
}
