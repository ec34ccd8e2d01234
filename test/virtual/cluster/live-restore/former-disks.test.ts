// The former disks of a live restore over a VM's disks are looked after like those of a stopped VM.

import { expect, it } from 'vitest';
import { MiB } from '../maintenance/fixture.ts';
import { outdated } from './outdated-web.ts';

/** The restore stands still. The former disk has replicas on host-1 and host-2. */
async function replacing(before = async (_: Awaited<ReturnType<typeof outdated>>) => {}) {
  const fixture = await outdated({}, { hosts: 4, timings: { repairDelayMs: 20_000 } });
  const { web, kept, replace } = fixture;
  const { object } = web.manager.object('web/disk0');
  await before(fixture);
  kept.blockMs = 600_000;
  await replace({ removeSnapshots: true });
  const former = () => web.manager.object(object);
  const holders = () =>
    former().components.flatMap(({ host, state }) => (state === 'active' ? host : []));
  return { ...fixture, former, holders };
}

it.each(['running', 'stopped', 'stopped and cut off from the backup'])(
  'rebuilds a lost replica while the VM is %s, so that a cancellation outlasts a second loss',
  async (state) => {
    const { web, cluster, cancel, former, holders } = await replacing(({ web, done }) =>
      done(web.manager.snapshots.create('web', { name: 'one' }, null)),
    );
    if (state.endsWith('backup')) web.outage();
    if (state !== 'running') await web.stop();
    await cluster.run(5000);
    cluster.machine('host-2').crash();
    await cluster.run(8000);
    expect(JSON.stringify(web.manager.status().repair)).toContain('web/former-disk0');
    const all = () => web.manager.objects({ vm: 'web' });
    expect(all().filter(({ label }) => label.startsWith('former-'))).toHaveLength(2);
    await web.until(() => all().every(({ problems }) => problems.length === 0), 120_000);
    expect([holders().length, former().voters.includes('host-2')]).toEqual([2, false]);
    await web.until(() => web.manager.vm('web').redundancy.state === 'redundant');
    cluster.machine('host-1').crash();
    await cluster.run(15_000);
    await cluster.wait(cancel(3));
    await web.start();
    await web.writes();
  },
);

it('resynchronises a replica that was stale when the restore began', async () => {
  const { web, cluster, holders } = await replacing(async ({ web, cluster }) => {
    await web.start();
    cluster.machine('host-2').crash();
    await cluster.run(8000);
    await web.writes();
    await web.stop();
  });
  await cluster.machine('host-2').boot();
  await web.until(() => holders().length === 2);
  expect(web.vm.liveRestore?.state).toBe('copying');
});

it('moves them off a host that is evacuated', async () => {
  const { web, cluster, former, holders } = await replacing();
  await cluster.wait(web.manager.maintenance.set('host-2', { on: true, evacuateData: true }));
  const hosts = () => [...former().components.map(({ host }) => host), ...former().voters];
  await web.until(() => !hosts().includes('host-2'), 120_000);
  expect(holders()).toHaveLength(2);
});

it('counts them when a host is to stop or to be removed, and in the redundancy', async () => {
  const { web, cluster, kept, replace } = await outdated(
    { disks: [{ sizeBytes: MiB, policy: 'single' }], objectHosts: { disk0: ['host-3'] } },
    { hosts: 4 },
  );
  kept.blockMs = 600_000;
  await replace({ policy: 'mirror' });
  expect(await cluster.wait(web.manager.maintenance.okToStop(['host-3']))).toMatchObject({
    ok: false,
    blockers: [{ object: 'web/former-disk0' }],
  });
  cluster.machine('host-3').crash();
  await cluster.run(15_000);
  await expect(cluster.wait(web.manager.removeHost('host-3'))).rejects.toThrow('web/former-disk0');
  expect(web.vm.redundancy.state).toBe('degraded');
});
