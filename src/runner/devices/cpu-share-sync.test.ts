import { expect, it } from 'vitest';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { vmId } from '../../model/ids.ts';
import type { CpuShare } from '../../ports/hypervisor/cpu-share.ts';
import { Jobs } from '../../ports/jobs.ts';
import type { VmView } from '../../storage/api/storage.ts';
import { CpuShareSync } from './cpu-share-sync.ts';

function synced(spec: object, canShare = true, cpus = 2) {
  const log = new SilentLog();
  const jobs = new Jobs({ clock: new VirtualClock(), log });
  const view = { name: 'web', spec, activeSpec: { cpus } } as VmView;
  const guest = { shares: [] as CpuShare[], isInOperation: false, answer: async () => true };
  const setShare = (share: CpuShare) => (guest.shares.push(share), guest.answer());
  const sync = new CpuShareSync(
    { jobs, log, storage: { vm: () => view } },
    {
      vm: vmId('web'),
      cpu: { canShare, setShare, pace: () => 1 },
      isOver: () => false,
      isInOperation: () => guest.isInOperation,
    },
  );
  return { guest, sync: () => sync.sync() };
}

it('sets a share once, and again for an operation', async () => {
  const { guest, sync } = synced({ cpuLimit: 0.5 });
  await sync();
  guest.isInOperation = true;
  await sync();
  const share = { cpus: 2, weight: 100, limit: 0.5 };
  expect(guest.shares).toEqual([false, true].map((isInOperation) => ({ ...share, isInOperation })));
});

it('gives each vCPU that the guest has its least time, also if the definition has fewer', async () => {
  const { guest, sync } = synced({ cpus: 1, cpuLimit: 0.1 }, true, 40);
  await sync();
  expect(guest.shares).toMatchObject([{ cpus: 40, limit: 2 }]);
});

it('reports a failure, and repeats until the guest has the share for all its vCPUs', async () => {
  const { guest, sync } = synced({ cpuWeight: 200 });
  guest.answer = () => Promise.reject(new Error('EROFS'));
  expect(await sync()).toEqual([expect.stringContaining('EROFS')]);
  guest.shares = [];
  for (const hasAll of [false, true, true]) {
    guest.answer = async () => hasAll;
    expect(await sync()).toEqual([]);
  }
  expect(guest.shares).toHaveLength(2);
});

it('warns on a host without cgroups, but only about a VM that has a weight or limit', async () => {
  expect(await synced({}, false).sync()).toEqual([]);
  expect(await synced({ cpuLimit: 1 }, false).sync()).toEqual([expect.stringContaining('cgroups')]);
});
