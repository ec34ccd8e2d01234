// A host works long on a start, and is not heard for a while: its user is told that it can not be reached, and then that the VM is off.

import { expect, it } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { Cluster } from '../../support/cluster.ts';

type Cut = { readonly begin: (cluster: Cluster) => void; readonly end: (cluster: Cluster) => void };

const network: Cut = {
  begin: ({ world }) => world.partition('ha', [['host-4'], ['host-1', 'host-2', 'host-3']]),
  end: ({ world }) => world.heal('ha'),
};
const freeze: Cut = {
  begin: (cluster) => cluster.machine('host-4').virtual.freezeDaemon(),
  end: (cluster) => cluster.machine('host-4').virtual.thawDaemon(),
};

it.each([
  ['its HA network fails for long', network, 20_000, 2000],
  ['its HA network fails for long', network, 20_000, 2900],
  ['its HA network fails', network, 0, 2000],
  ['its HA network fails', network, 0, 2900],
  ['it stands still', freeze, 0, 500],
  ['it stands still', freeze, 0, 2000],
])('the VM stays off where %s', async (_, cut, longerByMs, lookMs) => {
  const cluster = new Cluster({ hosts: 4 });
  await cluster.start();
  await cluster.makeWeb({ disks: [{ path: '/mnt/nfs/web.img' }, { path: '/mnt/nfs/data.img' }] });
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-4').virtual.pathLookMs = lookMs;
  const start = manager.startVm('web', { on: hostId('host-4') });
  start.catch(() => undefined);
  await cluster.run(50);
  cut.begin(cluster);
  await expect(cluster.wait(start)).rejects.toThrow();
  const stopped = manager.stopVm('web', { force: true }).then(({ power }) => power, String);
  const isOff = /^off$|does not run/.test(await cluster.wait(stopped));
  await cluster.run(longerByMs);
  cut.end(cluster);
  await cluster.run(20_000);
  expect(isOff && cluster.running('web').length > 0).toBe(false);
});
