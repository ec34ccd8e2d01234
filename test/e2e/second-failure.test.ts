// One host is in maintenance and off while a QEMU guest writes. The host with the other replica dies for good, and the
// first returns: real daemons, on devices that lose what was not synced.
//
// @coveredBy test/virtual/cluster/repair/partial-replicas.test.ts

import { expect, test } from 'vitest';
import { bridgedLab } from './support/bridged-lab.ts';
import { guestReports } from './support/guest-reports.ts';
import { patienceMs } from './support/real-cluster.ts';

const patiently = { timeout: patienceMs, interval: 200 };

test('a guest has every flushed write after its last whole replica has died', async ({
  signal,
}) => {
  const lab = await bridgedLab(signal, { losesUnsynced: true });
  const { cluster } = lab;
  const { hosts } = cluster;
  await lab.holdfast(hosts[0], 'vm', 'create', 'db', '--memory', '96MiB', '--disk', '8MiB');
  const diskOn = ({ client }) => client.call('GET /v1/objects/:object', { object: 'db/disk0' });
  const { components } = await diskOn(hosts[0]);
  const [away, last] = components.map(({ host }) => hosts.find(({ name }) => name === host));
  const spare = hosts.find((host) => host !== away && host !== last);
  const { id } = await spare.client.call('POST /v1/vms/:vm/start', {
    vm: 'db',
    body: { on: last.name },
  });
  const reports = () => guestReports(hosts, id);
  const untilItCounts = async () => {
    const before = reports().last;
    await expect.poll(() => reports().last, patiently).toBeGreaterThan(before + 2);
  };
  await untilItCounts();

  await lab.holdfast(spare, 'host', 'maintenance', 'on', away.name);
  await expect
    .poll(async () => (await diskOn(spare)).partials, patiently)
    .toMatchObject([{ host: spare.name, baseHost: away.name, state: 'active' }]);
  await away.endDaemon();
  await away.crash();
  await expect.poll(async () => (await diskOn(spare)).inSync, patiently).toHaveLength(1);
  await untilItCounts();

  await last.crash();
  await away.powerOn();
  cluster.startDaemon(away);
  await expect.poll(() => reports().boots, patiently).toBe(2);
  await untilItCounts();
  // A guest that missed a flushed write would count a number twice.
  expect(reports().faults).toEqual([]);
  expect((await diskOn(spare)).inSync).toEqual([components[0].component]);
});
