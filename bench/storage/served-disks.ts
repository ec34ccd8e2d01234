// Disks that real daemons serve with `disk serve`, through the same data path as a guest's.

import path from 'node:path';
import type { HostSettings } from '../../src/lab/infra/config-file.ts';
import { hostNames, startDaemons, withoutQemu } from '../harness/daemons.ts';
import { heartbeatsIn, recordHeartbeats } from '../harness/heartbeats.ts';
import { options } from './options.ts';

export type ServedDisks = Awaited<ReturnType<typeof startServedDisks>>;

/** `program`: that of another checkout. */
export async function startServedDisks(
  folder: string,
  program?: string,
  hypervisor: HostSettings = withoutQemu,
) {
  const symbols = options.profile === undefined ? '' : ' --perf-basic-prof-only-functions';
  const env = { NODE_OPTIONS: recordHeartbeats + symbols };
  const network = `${options.network}.${program === undefined ? 7 : 8}`;
  // Thin disks are larger than the device.
  const settings = { ...hypervisor, capacity: { overcommitRatio: 100 } };
  const daemons = await startDaemons(folder, network, settings, env, program);
  const { client } = daemons;
  let served = 0;
  const isInSync = async (host = 'h1'): Promise<boolean> => {
    const objects = await daemons.clientOf(host).call('GET /v1/objects');
    return objects.every(({ components }) => components.every(({ state }) => state === 'active'));
  };
  return {
    ...daemons,
    folder,
    isInSync,
    /** Creates a VM with one disk. Its replicas are on the first hosts. */
    async create(vm: string, sizeBytes: number, replicas: number) {
      const policy = { failuresToTolerate: replicas === 1 ? 0 : 1, replicas, stripes: 1 };
      const disks = [{ sizeBytes, policy }];
      const hosts = replicas === 1 ? ['h1'] : hostNames;
      await client.call('POST /v1/vms', {
        body: { name: vm, memoryBytes: 96 * 2 ** 20, disks, hosts },
      });
    },
    /** Makes `host` the writer of the VM's disk, until `close`. */
    async serve(vm: string, host = 'h1') {
      served += 1;
      const socket = path.join(folder, `${served}.sock`);
      const closing = new AbortController();
      let ended: Promise<unknown>;
      await new Promise((onServing, reject) => {
        const events = { signal: closing.signal, onServing };
        ended = daemons
          .clientOf(host)
          .serveDisk({ vm, disk: 'disk0' }, { socket, readOnly: false }, events)
          .then((why) => reject(new Error(`${vm} is not served: ${why?.message}`)), reject);
      });
      const close = async (): Promise<void> => {
        closing.abort();
        await ended;
      };
      return { socket, close };
    },
    /** A disk that has lost a replica is faster, so its figures would be wrong. */
    async assertInSync() {
      if (!(await isInSync())) throw new Error('a replica has fallen out of sync');
    },
    /** The longest delay of a heartbeat that arrived in one of the periods, given in Unix milliseconds. */
    latestHeartbeatMs(periods: [from: number, to: number][]) {
      const all = hostNames.flatMap((name) => heartbeatsIn(path.join(folder, name)));
      const within = all.filter(({ at }) => periods.some(([from, to]) => from <= at && at <= to));
      return Math.max(0, ...within.map(({ lateMs }) => lateMs));
    },
  };
}
