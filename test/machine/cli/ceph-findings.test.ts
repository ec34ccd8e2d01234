// What the command line and the metrics show of a VM on Ceph.

import { expect, it } from 'vitest';
import { cephDefinition } from '../../../src/simulator/world/ceph/ceph.ts';
import { Cluster } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

async function withVm() {
  const it = await served(new Cluster({ hosts: 3, ceph: true }));
  await it.cluster.addCeph();
  await it.run('vm create db --memory 96MiB --boot counter --disk size=16MiB,storage=ceph');
  await it.run('vm start db --on host-1');
  return { ...it, ceph: it.cluster.world.ceph };
}

it('measures the I/O of a disk on Ceph', async () => {
  const { cluster, send } = await withVm();
  await cluster.run(25_000);
  expect((await send('GET /metrics')).body).toMatch(
    /_vm_disk_written_bytes_total\{vm="db",vm_id="\w+",disk="disk0"\} \d{4}/,
  );
  const { samples } = JSON.parse((await send('GET /v1/vms/db/stats')).body);
  expect(samples.at(-1).diskWriteBytesPerSecond).toBeGreaterThan(0);
});

it('shows a missing image and the users of an old key', async () => {
  const { cluster, ceph, run, file } = await withVm();
  ceph.users.add('second');
  const keyring = file('keyring', `[client.second]\nkey = ${cephDefinition.key}\n`);
  expect((await run(`storage set ceph --user second --keyring ${keyring}`)).out).toContain(
    'old key: db (client.holdfast)',
  );
  ceph.images.clear();
  await cluster.run(45_000);
  expect((await run('disk list db')).out).toMatch(
    /inaccessible .* the pool does not list the image/,
  );
  expect((await run('storage show ceph')).out).toMatch(/Old key in use:? +db .*\nMissing images/);
});

it('starts a VM beside another client only with --force', async () => {
  const { cluster, ceph, run } = await withVm();
  await run('vm stop db');
  ceph.openForeign([...ceph.images.keys()][0] ?? '');
  expect((await run('vm start db')).err).toContain('holdfast vm start db --force');
  await cluster.run(1000);
  expect((await run('vm start db --force')).out).toContain('VM db is running');
});
