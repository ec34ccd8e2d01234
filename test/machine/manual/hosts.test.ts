import { it } from 'vitest';
import { fastPolicy, GiB } from '../../support/cluster.ts';
import { describeMachines } from '../../support/host-system.ts';
import { examplesOf } from '../../support/manual-examples.ts';
import { served } from '../cli/served-cluster.ts';
import { manualCluster, runnerOf } from './manual.ts';

it('operating/hosts.md', async () => {
  const devices = [{ name: '/mnt/nvme1', class: 'fast', diskBytes: 1024 * GiB }] as const;
  const api = await served(describeMachines(manualCluster({ devices })));
  const { next } = examplesOf('operating/hosts.md', runnerOf(api));
  await api.addVm('db', { disks: [{ sizeBytes: GiB, policy: fastPolicy }] });
  await api.cluster.run(5000);
  api.cluster.machine('h2').virtual.device('/mnt/nvme1').disk.isFailed = true;
  await api.cluster.run(20_000);
  await next('host show');
});
