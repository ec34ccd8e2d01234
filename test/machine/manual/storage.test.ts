import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { cephDefinition } from '../../../src/simulator/world/ceph/ceph.ts';
import { GiB } from '../../support/cluster.ts';
import { testFolder } from '../cli/run-cli.ts';
import { manual } from './manual.ts';

it('operating/storage.md', async () => {
  const devices = ['nvme1', 'nvme2'].map((name, at) => {
    return { name, class: 'fast', diskBytes: (2 - at) * 1024 * GiB } as const;
  });
  const { cluster, prepare, next } = await manual('operating/storage.md', {
    devices,
    timings: { repairIntervalMs: 500 },
    paths: { '/mnt/nvme1': 'nvme1' },
  });
  // The checkers know only the removals that scenarios ask for.
  cluster.allowViolation('removed-by-user');
  /** In virtual time, because the command would wait in real time. */
  async function drain(host: string): Promise<void> {
    await prepare(`host drain-device ${host} nvme1 --no-wait`);
    await cluster.run(15_000);
  }
  await prepare('policy create ssd --failures-to-tolerate 1 --class fast');
  await prepare('vm create web --memory 2G --disk 20G');
  await prepare('vm create db --memory 8G --disk 40G,policy=ssd --storage-hosts h1,h2,h3');
  await prepare('vm start web');
  await prepare('vm start db');
  await next('object show');
  await next('object list');
  await next('policy create');
  await next('disk set-policy');
  await cluster.run(10_000);
  await next('disk add');
  await next('disk remove');
  await next('disk resize');
  await drain('h1');
  await next('host drain-device');
  await next('host remove-device');
  await next('cluster repair');

  await prepare('policy create one --failures-to-tolerate 0 --class fast');
  await prepare('vm create logs --memory 1G --disk 20G,policy=one --storage-hosts h3');
  await prepare('vm start logs');
  await cluster.run(10_000);
  await prepare('vm stop logs');
  cluster.machine('h3').virtual.device('nvme1').disk.corrupt(2);
  await drain('h3');
  await next('object list');
  await next('disk accept');
});

it('operating/ceph.md', async () => {
  const folder = testFolder();
  const paths = { 'ceph.conf': join(folder, 'conf'), 'holdfast.keyring': join(folder, 'keyring') };
  writeFileSync(paths['ceph.conf'], cephDefinition.conf);
  writeFileSync(paths['holdfast.keyring'], `[client.holdfast]\nkey = ${cephDefinition.key}\n`);
  const { prepare, rest } = await manual('operating/ceph.md', { ceph: true, paths });
  await prepare('vm create web --memory 2G --disk 1G');
  await rest();
});

it('operating/shared-storage.md', async () => {
  await (await manual('operating/shared-storage.md')).rest();
});

it('operating/recovery.md', async () => {
  const { prepare, next, crash, cluster } = await manual('operating/recovery.md', { hosts: 4 });
  await prepare('vm create web --memory 2G --disk 1G --storage-hosts h1,h2,h3');
  await prepare('vm start web --on h2');
  await crash('h4');
  await next('host remove');
  await crash('h2', 'h3');
  await cluster.run(30_000);
  await next('vm recover');
  await next('vm recover');
});

it('operating/encryption.md', async () => {
  const { cluster, prepare, next } = await manual('operating/encryption.md', { hosts: 4 });
  for (const { disk } of cluster.machines.slice(0, 3)) disk.encryption = 'encrypted';
  await prepare('vm create web --memory 2G --disk size=1G --storage-hosts h4,h1,h2');
  await cluster.run(2000);
  await next('cluster encryption');
  await next('cluster encryption required');
  await next('vm create', { status: 1 });
});
