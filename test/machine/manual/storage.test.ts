import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { cephDefinition } from '../../../src/simulator/world/ceph/ceph.ts';
import { testFolder } from '../cli/run-cli.ts';
import { manual } from './manual.ts';

it('operating/storage.md', async () => {
  const { prepare, rest } = await manual('operating/storage.md');
  await prepare('vm create web --memory 2G --disk 20G');
  await prepare('vm start web');
  await rest();
  expect(await prepare('cluster moves')).toBe('No replica is moving.');
});

it('operating/disks.md', async () => {
  const { cluster, prepare, rest } = await manual('operating/disks.md');
  // The checkers know only the removals that scenarios ask for.
  cluster.allowViolation('removed-by-user');
  await prepare('vm create web --memory 2G --disk 20G');
  await prepare('vm create db --memory 8G --disk 40G');
  await prepare('vm start db');
  await rest();
});

it('operating/repair.md', async () => {
  await (await manual('operating/repair.md')).rest();
});

it('operating/ceph.md', async () => {
  const folder = testFolder();
  const paths = { 'ceph.conf': join(folder, 'conf'), 'holdfast.keyring': join(folder, 'keyring') };
  writeFileSync(paths['ceph.conf'], cephDefinition.conf);
  writeFileSync(paths['holdfast.keyring'], `[client.holdfast]\nkey = ${cephDefinition.key}\n`);
  const { prepare, rest } = await manual('operating/ceph.md', { ceph: true, paths });
  await prepare('vm create web --memory 2G --disk 1G');
  await rest();
  expect(await prepare('disk list db')).toMatch(/storage fast, image holdfast-\w+-disk0/);
});

it('operating/disk-identity.md', async () => {
  const { prepare, rest, cluster } = await manual('operating/disk-identity.md');
  for (const { virtual } of cluster.machines) {
    virtual.pathIds.set('/mnt/nfs/vms/db.raw', 'nfs:/mnt/nfs/db.raw');
    for (const path of ['/dev/vdb', '/dev/disk/by-id/virtio-old'])
      virtual.pathIds.set(path, 'wwid:old');
  }
  await prepare('vm create old --memory 1GiB --disk path=/dev/vdb');
  await prepare('vm create db --memory 1GiB --disk path=/mnt/nfs/db.raw');
  await rest();
});

it('operating/shared-storage.md', async () => {
  const { prepare, next, rest, crash, cluster } = await manual('operating/shared-storage.md');
  await next('vm create');
  expect(await prepare('disk list old')).toContain('/mnt/nfs/old.qcow2 (qcow2)');
  await prepare('vm start old --on h3');
  await cluster.run(5000);
  await crash('h3');
  await cluster.run(20_000);
  const why = await prepare('vm why old');
  expect(why).toContain('waits for a proof that h3 cannot write to its disks any more');
  expect(why).toContain('holdfast host confirm-off h3');
  await rest();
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
  await prepare('host remove h2 --force');
  await prepare('host remove h3 --force');
  expect(await prepare('vm recover --all --accept-data-loss')).toMatch(
    /web-recovered-\w+ +recovered/,
  );
});

it('operating/encryption.md', async () => {
  const { cluster, prepare, next } = await manual('operating/encryption.md', { hosts: 4 });
  for (const { disk } of cluster.machines.slice(0, 3)) disk.encryption = 'encrypted';
  await prepare('vm create web --memory 2G --disk size=1G --storage-hosts h4,h1,h2');
  await cluster.run(2000);
  await next('cluster encryption');
  const required = await prepare('cluster encryption required');
  expect(required).toContain('Still to move: 1 component and 2 votes.');
  expect(required).toMatch(/h4 +main +plain, excluded/);
  expect(
    await prepare('vm create big --memory 1GiB --disk 10GiB --storage-hosts h1,h2,h4', {
      status: 1,
    }),
  ).toContain('the cluster requires encrypted devices, which excludes h4');
});
