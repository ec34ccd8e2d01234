// An RBD image on two OSDs, each of which holds all of it, as each of Holdfast's two hosts does. osd.1 is the one that
// leaves, so Ceph misses and recovers the same data.

import { waitFor } from '../../harness/processes.ts';
import { sum } from '../../harness/statistics.ts';
import { askOsd, fioOnImage, startCephImage } from '../ceph.ts';
import { fullBytes, options } from '../options.ts';
import type { ReplicatedStore } from './store.ts';

const settings = {
  bluestore_block_size: Math.ceil(fullBytes * 1.25) + 4 * 2 ** 30,
  // Ceph's defaults for SSDs. A virtual disk claims to rotate, and Ceph would then sleep 0.1 s after each object.
  osd_recovery_sleep_hdd: 0,
  osd_recovery_sleep_hybrid: 0,
  osd_recovery_max_active: 10,
  // With the default of 1, each placement group would wait for the one before it, which is not copying.
  osd_max_backfills: 4,
  mgr_stats_period: 1,
  mgr_tick_period: 1,
};
/** An empty OSD stores its maps, which are smaller than one object of the image. */
const objectBytes = 4 * 2 ** 20;

export async function startCephStore(
  name: string,
  folder: string,
  sizeBytes: number,
): Promise<ReplicatedStore> {
  const image = { sizeBytes, replicas: 2, osds: 2 };
  const ceph = await startCephImage(folder, `${options.network}.2`, image, settings);
  const allGroupsAre = async (state: RegExp): Promise<boolean> => {
    const { pg_summary: summary } = JSON.parse(await ceph.ceph('pg', 'stat', '--format=json'));
    return summary.num_pg_by_state.every(({ name }: { name: string }) => state.test(name));
  };
  return {
    name,
    get processes() {
      return ceph.pids.map((pid) => ({ pid }));
    },
    fio: fioOnImage(ceph),
    countsClient: true,
    async leave() {
      await ceph.stopOsds(1);
      await waitFor('Ceph is degraded', () => allGroupsAre(/^active\+undersized/), null, 500);
    },
    wipe: () => ceph.wipeOsd(1),
    comeBack() {
      ceph.startOsds(1);
      return { pid: ceph.osdPid(1) };
    },
    isInSync: () => allGroupsAre(/^active\+clean/),
    async resyncSteps() {
      const stepsOf = async (id: number): Promise<number> => {
        const { osd } = JSON.parse(await askOsd(folder, id, 'perf dump', { logger: 'osd' }));
        return osd.recovery_ops + osd.recovery_bytes;
      };
      return sum(await Promise.all(ceph.osds.map(stepsOf)));
    },
    async rebuiltShare() {
      // The OSD does not answer while it starts.
      const counters = await askOsd(folder, 1, 'perf dump')
        .then(JSON.parse)
        .catch(() => null);
      const storedBytes: number = counters?.bluestore?.bluestore_stored ?? 0;
      return storedBytes < objectBytes ? 0 : Math.min(1, storedBytes / sizeBytes);
    },
    stop: () => ceph.stop(),
  };
}
