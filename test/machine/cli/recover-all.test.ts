// `vm recover --all`, after the node with the only vote has lost it.

import { expect, it } from 'vitest';
import { damageVotes } from '../../../src/simulator/world/disk/vote-damage.ts';
import { Cluster, fastDevices } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

const command = 'vm recover --all --accept-data-loss';

/** host-2 runs these VMs while host-3 is away, and then has a damaged journal. The VM `off` keeps all its voters. */
async function withDamagedNode(...names: string[]) {
  const timings = { retreatDelayMs: 3000 };
  const shape = { hosts: 3, witnesses: ['host-1'], devices: fastDevices, writeIntervalMs: 2000 };
  const cluster = new Cluster({ ...shape, timings });
  const api = await served(cluster);
  const [other, own] = [cluster.machine('host-3'), cluster.machine('host-2')];
  const hosts = [own, other, cluster.machine('host-1')].map(({ name }) => name);
  await api.addVm('off', { hosts });
  for (const name of names) await api.runVm(name, 'host-2', { hosts });
  await api.crash('host-3');
  own.crash();
  damageVotes(own.disk, own.disk, { file: 'journal', how: 'cut' });
  await own.boot();
  await other.boot();
  await cluster.run(15_000);
  return {
    ...api,
    async moveStoreAside(): Promise<void> {
      own.disk.files.clear();
      await cluster.run(15_000);
    },
  };
}

const outcomesIn = (out: string): string[] =>
  (JSON.parse(out) as { vms: { name: string; outcome: string }[] }).vms.map(
    ({ name, outcome }) => `${name} ${outcome}`,
  );

it('is named by the status, and copies each VM that has lost its vote', async () => {
  const { cluster, run, moveStoreAside } = await withDamagedNode('db', 'web');
  const status = async () => (await run('cluster status')).out.replace(/\s+/g, ' ');
  expect(await status()).toContain('The only vote of 2 VMs (db, web) is in the failed store');
  expect(await status()).toContain(`holdfast ${command}`);
  expect((await run(command)).out, 'the store may still be repaired').toContain('No VM has lost');
  await moveStoreAside();
  expect(await status()).toContain('The votes of 2 VMs (db, web) on host-2 are lost');
  expect(await status()).toContain(`holdfast ${command}`);
  const why = (await run('vm why web')).out;
  expect(why).toMatch(/lost for good.*never starts by itself.*--adopt.*holdfast vm recover web/s);
  expect(why).not.toMatch(/storage has failed|Repair the storage|HA restarts it/);

  const plan = await run('vm recover --all -o json');
  expect(outcomesIn(plan.out)).toEqual(['db recoverable', 'web recoverable']);
  const { status: exitCode, out, err } = await run(command);
  expect(exitCode).toBe(0);
  expect(err).toMatch(/VM \w+ \(\d of 2\)/);
  expect(out).toMatch(/db +db-recovered-\w{8} +recovered\nweb +web-recovered-\w{8} +recovered/);
  expect(out).not.toContain('lacks later writes');
  expect(outcomesIn((await run(`${command} -o json`)).out)).toEqual(['db present', 'web present']);
  for (const name of ['db', 'web'])
    expect((await run(`vm remove ${name} --yes --purge`)).status).toBe(0);
  expect((await run(`vm set ${/web-recovered-\w+/.exec(out)?.[0]} --name web`)).status).toBe(0);
  await cluster.run(5000);
  expect(await status()).not.toContain('votes');
});

it('goes on after a VM that fails', async () => {
  const { cluster, run, moveStoreAside } = await withDamagedNode('db', 'web');
  await moveStoreAside();
  // An unfinished import takes the name of the first copy.
  const { manager } = cluster.machine('host-2');
  const name = `db-recovered-${manager.vm('db').id.slice(0, 8)}`;
  const request = { memoryBytes: 2 ** 27, disks: [{ sizeBytes: 2 ** 20 }] };
  await cluster.wait(manager.importVm({ ...request, name }));
  // This VM is no copy of web.
  await cluster.wait(manager.createVm({ ...request, name: 'web-recovered' }));
  const { status, out } = await run(command);
  expect(status).not.toBe(0);
  expect(out).toMatch(/db +db-recovered-\w{8} +failed\nweb +web-recovered-\w{8} +recovered/);
  expect(out).toContain(`db: There is a VM named ${name} already`);
});

it('needs consent, and takes no name', async () => {
  const { manager, run } = await served();
  await expect(manager.recoverAll({}, null)).rejects.toMatchObject({ code: 'bad-request' });
  expect((await run('vm recover web --all')).err).toContain('but not both');
});
