// Limits a disk's I/O. Each disk is a throttle group of its own, at its device and above all block nodes. So the limits
// hold for every kind of storage, stay when the disk moves, and do not slow down the copying of a move.

import type { DiskLimits } from '../../model/disk-limits.ts';
import { type QmpClient, type QmpObject, textOf } from './qmp.ts';
import { deviceId } from './queries.ts';

/** Returns the disks that have no device yet. Empty limits lift those that a disk had. */
export async function throttle(
  qmp: QmpClient,
  limits: Readonly<Record<string, DiskLimits>>,
): Promise<string[]> {
  if (Object.keys(limits).length === 0) return [];
  const drives = (await qmp.execute('query-blockstats')) as readonly QmpObject[];
  // An id, or for virtio the path of a part of the device.
  const ids = drives.map(({ qdev }) => textOf(qdev, ''));
  const absent: string[] = [];
  for (const [disk, one] of Object.entries(limits)) {
    const id = ids.find((path) => path.split('/').includes(deviceId(disk)));
    if (id === undefined) absent.push(disk);
    else await qmp.execute('block_set_io_throttle', { id, group: disk, ...rates(one) });
  }
  return absent;
}

/** 0 is no limit. */
function rates(limits: DiskLimits): QmpObject {
  return {
    iops: limits.iops ?? 0,
    iops_rd: limits.readIops ?? 0,
    iops_wr: limits.writeIops ?? 0,
    bps: limits.bandwidth ?? 0,
    bps_rd: limits.readBandwidth ?? 0,
    bps_wr: limits.writeBandwidth ?? 0,
  };
}
