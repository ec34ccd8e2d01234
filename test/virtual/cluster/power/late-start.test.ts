// A host becomes unreachable while it checks the paths of a slow start. The user is told that the start failed, and then
// that the VM is off. When the checks finish, the host must drop the start instead of taking the lock.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

type Cut = { readonly begin: (cluster: Cluster) => void; readonly end: (cluster: Cluster) => void };

const network: Cut = {
  begin: ({ world }) => world.partition('ha', [['host-4'], ['host-1', 'host-2', 'host-3']]),
  end: ({ world }) => world.heal('ha'),
};
const freeze: Cut = {
  begin: (cluster) => cluster.machine('host-4').virtual.freezeDaemon(),
  end: (cluster) => cluster.machine('host-4').virtual.thawDaemon(),
};

// The VM has two paths, so the checks take twice `pathLookMs`. The stop returns after less than 3 s.
it.each([
  { when: 'during an HA network outage', cut: network, pathLookMs: 2000, endsDuringCut: true },
  { when: 'during an HA network outage', cut: network, pathLookMs: 2900, endsDuringCut: true },
  { when: 'after an HA network outage', cut: network, pathLookMs: 2000, endsDuringCut: false },
  { when: 'after an HA network outage', cut: network, pathLookMs: 2900, endsDuringCut: false },
  { when: 'after a stall', cut: freeze, pathLookMs: 500, endsDuringCut: false },
  { when: 'after a stall', cut: freeze, pathLookMs: 2000, endsDuringCut: false },
])('a start is dropped if its path checks ($pathLookMs ms each) end $when', async (test) => {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.makeWeb({ disks: [{ path: '/mnt/nfs/web.img' }, { path: '/mnt/nfs/data.img' }] });
  const { manager } = cluster.machine('host-1');
  const target = cluster.machine('host-4');
  const powerOnTarget = () => target.manager.vm('web').power;
  const { epoch } = manager.vm('web');
  target.virtual.pathLookMs = test.pathLookMs;

  const start = manager.startVm('web', { on: target.name });
  start.catch(() => undefined);
  await cluster.run(50);
  test.cut.begin(cluster);
  await expect(cluster.wait(start)).rejects.toMatchObject({
    code: 'unreachable',
    message: expect.stringContaining('host-4'),
  });
  // Once host-4 counts as failed, there is nothing to stop.
  const told = await cluster.wait(manager.stopVm('web', { force: true })).then(
    ({ power }) => power,
    ({ code }) => code,
  );
  expect(['off', 'not-running']).toContain(told);
  // The race: the user has been told that the VM is off, and its start is still in progress.
  expect(powerOnTarget()).toBe('starting');

  if (test.endsDuringCut) await cluster.run(20_000);
  expect(powerOnTarget()).toBe(test.endsDuringCut ? 'off' : 'starting');
  test.cut.end(cluster);
  await cluster.run(20_000);

  expect(powerOnTarget()).toBe('off');
  expect(manager.vm('web')).toMatchObject({ power: 'off', epoch }); // no host took the lock
  expect(cluster.boots('web')).toBe(0);
});
