// Cluster settings: replication without a quorum, and what becomes of them when files are damaged and hosts removed.

import { expect, it } from 'vitest';
import {
  formatSettingsFile,
  mergeRules,
  parseSettingsFile,
} from '../../../../src/host/settings/entries.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { merged } from '../../../../src/peer/replicated-map.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

const on = { vms: true, disks: false };
const inMaintenance = { since: 1, evacuateData: false };

function settingsOf(cluster: QuietCluster, number: number) {
  const { host } = cluster.machine(`host-${number}`);
  if (host === null) throw new Error(`host-${number} is down`);
  return host.settings;
}

it('says where a write is durable, and keeps a removal when a host returns with the old value', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  cluster.world.isolate('storage', 'host-2'); // one network is enough
  const first = await cluster.wait(settingsOf(cluster, 1).set('balancing', on));
  expect(first).toEqual({ durableOn: ['host-1', 'host-2', 'host-3'], pendingOn: [] });
  cluster.machine('host-3').crash();
  const second = await cluster.wait(settingsOf(cluster, 2).set('balancing', null));
  expect(second).toEqual({ durableOn: ['host-1', 'host-2'], pendingOn: ['host-3'] });
  await cluster.machine('host-3').boot();
  await cluster.run(2000);
  expect([1, 2, 3].map((it) => settingsOf(cluster, it).get('balancing'))).toEqual([
    null,
    null,
    null,
  ]);
});

it('agrees after a partition in which both sides wrote', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  cluster.world.isolate('both', 'host-1');
  await cluster.wait(settingsOf(cluster, 1).set('balancing', { vms: false, disks: false }));
  await cluster.wait(settingsOf(cluster, 1).set('maintenance', inMaintenance, 'host-1'));
  await cluster.wait(settingsOf(cluster, 3).set('balancing', on));
  cluster.world.heal('both');
  await cluster.run(5000);
  for (const settings of [1, 2, 3].map((it) => settingsOf(cluster, it))) {
    expect(settings.get('balancing')).toEqual(on);
    expect([...settings.all('maintenance').keys()]).toEqual(['host-1']);
  }
});

it('reports a damaged file until an intact host has refilled it, with unknown kinds too', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  const entry = { kind: 'token', key: 't1', version: [7, 'host-9'], value: 'x', more: 1 } as const;
  const intact = formatSettingsFile({
    entries: merged(mergeRules, new Map(), [entry]),
    incomplete: false,
  });
  for (const machine of cluster.machines) {
    machine.crash();
    machine.virtual.config.settingsFile =
      machine.name === 'host-3' ? intact : intact.replace('t1', 't2');
  }
  await cluster.machine('host-1').boot();
  await cluster.machine('host-2').boot();
  await cluster.wait(settingsOf(cluster, 1).set('balancing', on));
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot();
  await cluster.run(1000);
  const codes = () =>
    cluster
      .at(1)
      .status()
      .warnings.map(({ code }) => code);
  expect(codes()).toContain('settings-damaged');
  await cluster.machine('host-3').boot();
  await cluster.run(3000);
  expect(codes()).not.toContain('settings-damaged');
  for (const { virtual } of cluster.machines) {
    const file = parseSettingsFile(virtual.config.settingsFile ?? '');
    expect(file?.incomplete).toBe(false);
    expect([...(file?.entries.values() ?? [])]).toMatchObject([{ kind: 'balancing' }, entry]);
  }
});

it('drops the settings of a removed host', async () => {
  const cluster = await QuietCluster.started({ hosts: 4 });
  await cluster.wait(settingsOf(cluster, 1).set('maintenance', inMaintenance, 'host-4'));
  cluster.machine('host-4').crash();
  await cluster.run(5000);
  await cluster.wait(cluster.at(1).removeHost(hostId('host-4'), { force: false }));
  await cluster.run(1000);
  expect(settingsOf(cluster, 2).all('maintenance').size).toBe(0);
  expect(cluster.machine('host-2').virtual.config.settingsFile).not.toContain('host-4');
});
