// The I/O limits of a storage policy, from the command line to what a guest is started with.

import { expect, it } from 'vitest';
import { limitsByDisk } from '../../../src/model/vm/effective-limits.ts';
import { storage, WebOnCeph } from '../../virtual/cluster/ceph/web-on-ceph.ts';
import { RestoredWeb } from '../../virtual/cluster/live-restore/restored-web.ts';
import { ended } from '../../virtual/cluster/tasks/support.ts';
import { twoProjects } from './projects/two-projects.ts';
import { served } from './served-cluster.ts';

const MiB = 2 ** 20;
const limits = { iops: 500, bandwidth: 50 * MiB };
const policy = { failuresToTolerate: 1, stripes: 1, limits };
const bronze = 'policy create bronze --failures-to-tolerate 1 --iops 500 --bandwidth 50MiB';

it('change without a copy, show their source, and stay with snapshots, clones and new disks', async () => {
  const { run, runVm, manager, cluster, crash } = await served();
  const ok = async (line: string) => {
    const { out, err, status } = await run(line);
    expect([line, status, status === 0 ? '' : err]).toEqual([line, 0, '']);
    return out;
  };
  const applied = (vm: string) => limitsByDisk(cluster.machine('host-3').manager.vm(vm).spec.disks);
  await runVm('web');
  await ok('snapshot create web before');
  expect(await ok(bronze)).toContain('limits each disk to iops=500,bandwidth=50MiB/s');
  expect(await ok('policy list')).toMatch(/^bronze .* iops=500,bandwidth=50MiB\/s/m);
  const replicas = () => manager.objects({}).flatMap(({ components }) => components);
  const before = replicas();
  expect(await ok('disk set-policy web/disk0 bronze')).toContain('The disk meets it');
  await cluster.run(3000);
  expect([applied('web'), replicas()]).toEqual([{ disk0: limits }, before]);

  const shown = 'bandwidth=50MiB/s from its storage policy, iops=100 from the disk';
  expect(await ok('disk set web/disk0 --iops 100 --bandwidth 1GiB')).toContain(
    `${shown}. The disk keeps its own, iops=100,bandwidth=1GiB/s,`,
  );
  expect(await ok('vm show web')).toContain(shown);
  await ok('disk set web/disk0 --iops none --bandwidth none');
  await ok('snapshot revert web before');
  expect(await ok('disk add web 4MiB')).toContain('iops=500,bandwidth=50MiB/s from its storage');
  await ok('vm clone web copy');
  await crash('host-2');
  for (const vm of ['web', 'copy']) expect(applied(vm)).toEqual({ disk0: limits, disk1: limits });
  await ok('disk set-policy web/disk0 mirror');
  expect(applied('web')).toEqual({ disk1: limits });
});

it("hold for the scratch disks of a project's VMs", async () => {
  const { run, file, manager, addVm } = await twoProjects();
  const ok = async (line: string) => expect(await run(line), line).toMatchObject({ status: 0 });
  const applied = (vm: string) => limitsByDisk(manager.vm(vm).spec.disks);
  await ok('policy create tin --failures-to-tolerate 1 --iops 20');
  await ok(bronze);
  await ok('project set shop --policies tin,bronze');
  const db =
    '{name: db, project: shop, memory: 96M, policy: bronze, disks: [4M, {size: 4M, scratch: true}]}';
  await ok(`apply -f ${file('db.yaml', db)}`);
  expect((await run(`apply -f ${file('db.yaml', db)}`)).out).toContain('1 unchanged');
  await ok('disk add db 4MiB,scratch=yes,iops=9000');
  await ok('vm clone db copy');
  for (const vm of ['db', 'copy'])
    expect(applied(vm)).toEqual({ disk0: limits, disk1: limits, disk2: limits });

  const disks = [
    { sizeBytes: 4 * MiB, policy },
    { sizeBytes: 4 * MiB, scratch: true },
  ];
  await addVm('web', { disks });
  expect(applied('web')).toEqual({ disk0: limits });
  const refusal = /may not use a scratch disk.*disk set web\/disk1 --iops 20/s;
  expect((await run('vm set web --project shop')).err).toMatch(refusal);
  await ok('disk set web/disk1 --iops 20');
  await ok('vm set web --project shop');
  for (const faster of ['--iops none', '--iops 600', '--iops none --read-iops 20 --write-iops 20'])
    expect((await run(`disk set web/disk1 ${faster}`)).err).toMatch(refusal);

  await ok('project set shop --policies bronze,mirror');
  await ok('disk add db 4MiB,scratch=yes');
  expect(applied('db').disk3).toBeUndefined();

  await ok('project set shop --policies bronze --storages fast');
  expect((await run('disk add db 4MiB,scratch=yes')).err).toContain('which scratch disks need');
  await ok('disk set db/disk3 --iops 20');
  expect((await run('disk set db/disk3 --iops none')).status).toBe(1);
});

it('follow a VM file, and are refused if they contradict', async () => {
  const { run, file, manager } = await served();
  const apply = (rates: string) =>
    run(
      `apply -f ${file('vm.yaml', `{name: db, memory: 96M, disks: [4M], policy: {limits: {${rates}}}}`)}`,
    );
  expect((await apply('bandwidth: 50MiB, iops: 500')).status).toBe(0);
  expect(limitsByDisk(manager.vm('db').spec.disks)).toEqual({ disk0: limits });
  expect((await apply('writeIops: 7')).out).toContain('thin, write-iops=7}');
  expect(limitsByDisk(manager.vm('db').spec.disks)).toEqual({ disk0: { writeIops: 7 } });
  expect((await apply('writeIops: 7')).out).not.toContain('->');
  expect((await apply('bandwidth: 1KiB')).err).toContain('policy.limits.bandwidth');
  expect((await apply('iops: 1, readIops: 1')).err).toContain('exclude each other');
  expect((await run(`${bronze} --read-iops 5`)).err).toContain('exclude each other');
});

it('come back with a restore', async () => {
  const web = await RestoredWeb.backedUp({ policy });
  await web.restore();
  expect(limitsByDisk(web.vm.spec.disks)).toEqual({ disk0: limits });
});

it('become those of a disk that is cloned or moved to Ceph', async () => {
  const disks = [{ sizeBytes: 4 * MiB, policy, limits: { iops: 900, writeBandwidth: MiB } }];
  const { cluster, manager } = await WebOnCeph.running(disks);
  for (const begin of [
    () => manager.cloneVm('web', { name: 'copy', storage }, null),
    () => manager.moveDisk('web', 'disk0', { to: storage }, null),
  ])
    expect((await ended(cluster, manager, begin())).error).toBeNull();
  const kept = { iops: 500, readBandwidth: 49 * MiB, writeBandwidth: MiB };
  for (const vm of ['web', 'copy'])
    expect(manager.vm(vm).spec.disks).toMatchObject([{ storage, limits: kept }]);
});
