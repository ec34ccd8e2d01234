// An administrator reboots every host in turn, and no guest notices: real daemons, QEMU guests and TCP connections.
//
// @coveredBy test/virtual/cluster/maintenance/maintenance.test.ts
// @coveredBy test/machine/cli/maintenance.test.ts
// @coveredBy test/e2e/mixed.test.ts

import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { bridgedLab } from './support/bridged-lab.ts';
import { guestReports } from './support/guest-reports.ts';
import { patienceMs } from './support/real-cluster.ts';
import { slowRequest } from './support/slow-request.ts';

const patiently = { timeout: patienceMs, interval: 200 };

test('guests keep their connections and their writes while every host is rebooted', async ({
  signal,
}) => {
  const lab = await bridgedLab(signal);
  const { cluster } = lab;
  const { hosts, client } = cluster;
  const vms = await Promise.all(
    ['web', 'db'].map(async (name, index) => {
      const address = `192.0.2.${50 + index}`;
      const hardware = ['--memory', '96MiB', '--disk', '8MiB', '--nic', 'bridge=br0'];
      await lab.holdfast(hosts[0], 'vm', 'create', name, ...hardware, '--ip', `${address}/24`);
      const { id } = await client.call('POST /v1/vms/:vm/start', {
        vm: name,
        body: { on: hosts[index].name },
      });
      return { id, name, address, reports: () => guestReports(hosts, id) };
    }),
  );
  const untilTheyCount = async () => {
    for (const { reports } of vms) {
      const before = reports().last;
      await expect.poll(() => reports().last, patiently).toBeGreaterThan(before + 1);
    }
  };
  await untilTheyCount();
  const requests = [];
  for (const { address } of vms) {
    const request = lab.spawnOnClient(process.execPath, '-e', slowRequest, address);
    await once(request.stdout, 'data');
    requests.push({ request, answer: text(request.stdout) });
  }

  for (const [index, host] of hosts.entries()) {
    const via = hosts[(index + 1) % hosts.length];
    await lab.holdfast(via, 'host', 'ok-to-stop', host.name, '--wait', '8m');
    await lab.holdfast(via, 'host', 'maintenance', 'on', host.name);
    await host.endDaemon();
    await host.crash();
    await untilTheyCount();
    await host.powerOn();
    cluster.startDaemon(host);
    await expect
      .poll(() => host.client.cluster().then(({ master }) => master), patiently)
      .toBeTruthy();
    await lab.holdfast(via, 'host', 'maintenance', 'off', host.name);
  }

  await untilTheyCount();
  for (const [index, { reports }] of vms.entries()) {
    const { request, answer } = requests[index];
    const { last, ...rest } = reports();
    expect(rest).toEqual({ boots: 1, faults: [] });
    request.kill('SIGUSR2');
    const [, body] = (await answer).split('\r\n\r\n');
    expect(body, 'the connection has broken').toBeDefined();
    expect(JSON.parse(body)).toMatchObject({ counterAtBoot: 0, intact: true });
    expect(JSON.parse(body).counter).toBeGreaterThanOrEqual(last - 1);
  }
  expect(lab.daemonExits).toEqual([]);
});
