// A disk with two replicas on three hosts. h1 has one and is the writer; the host of the other is the one that leaves.

import { rm } from 'node:fs/promises';
import path from 'node:path';
import { hostNames } from '../../harness/daemons.ts';
import { type Child, end, waitFor } from '../../harness/processes.ts';
import { type ServedDisks, startServedDisks } from '../served-disks.ts';
import { fioOnSocket, runFio, smallWrites } from './fio-jobs.ts';
import type { ReplicatedStore } from './store.ts';

export async function stopHost({ processes, client }: ServedDisks, host: string): Promise<void> {
  await end(processes[hostNames.indexOf(host)] as Child);
  const isGone = async () =>
    (await client.hosts()).filter(({ storage }) => storage === 'reachable').length === 2;
  await waitFor(`${host} is seen to be away`, isGone, null, 100);
}

export async function startHoldfastStore(
  name: string,
  folder: string,
  sizeBytes: number,
  program?: string,
): Promise<ReplicatedStore> {
  const daemons = await startServedDisks(folder, program);
  await daemons.create('db', sizeBytes, 2);
  let [writer, away] = ['h1', 'h2'];
  let served = await daemons.serve('db', writer);
  const disk = () =>
    daemons.clientOf(writer).call('GET /v1/objects/:object', { object: 'db/disk0' });
  type Disk = Awaited<ReturnType<typeof disk>>;
  const isWhole = ({ components }: Disk) =>
    components.length === 2 && components.every(({ state }) => state === 'active');

  async function changeWriter(): Promise<void> {
    await served.close();
    writer = writer !== 'h1' ? 'h1' : away === 'h2' ? 'h3' : 'h2';
    served = await daemons.serve('db', writer);
  }
  return {
    name,
    get processes() {
      return daemons.processes.filter(({ exited }) => !exited.aborted);
    },
    get fio() {
      return fioOnSocket(served.socket);
    },
    async leave() {
      away = (await disk()).components.find(({ host }) => host !== 'h1')?.host ?? away;
      await stopHost(daemons, away);
      // Only a write drops the replica from the in-sync set.
      await runFio({ fio: fioOnSocket(served.socket) }, smallWrites, ['--number_ios=1']);
    },
    ...(program === undefined && {
      async untilCovered() {
        const isCovered = async () => (await disk()).partials?.[0]?.state === 'active';
        await waitFor('the disk has a partial replica', isCovered, null, 500);
      },
    }),
    wipe: () => rm(path.join(folder, away, 'data/store'), { recursive: true }),
    comeBack: () => daemons.startHost(away),
    async isInSync() {
      // After a wipe the votes must be back too, before the next host may leave.
      const objects = await daemons.clientOf(writer).call('GET /v1/objects');
      return isWhole(await disk()) && objects.every(({ problems }) => problems.length === 0);
    },
    async rebuiltShare() {
      const now = await disk();
      if (isWhole(now)) return 1;
      // The last bytes count only when they are durable, and the replica is in sync.
      return now.resync === null ? 0 : Math.min(0.99, (now.resync.bytesDone + 1) / sizeBytes);
    },
    changeWriter,
    stop: () => Promise.all(daemons.processes.map(end)),
  };
}
