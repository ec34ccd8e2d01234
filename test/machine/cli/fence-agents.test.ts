// `holdfast host fence-agent`, with the simulator's controllers.

import { expect, it } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { twoProjects } from './projects/two-projects.ts';
import { served } from './served-cluster.ts';

const password = 'the-secret';
const agent = { agent: 'fence_redfish', address: 'host-2', username: 'fence', password };
const route = 'PUT /v1/hosts/host-2/fence-agent';

it('sets, shows, tests and removes an agent, and never tells its password', async () => {
  const { cluster, manager, run, json, file } = await served();
  const login = `--username fence --password-file ${file('password', `${password}\n`)}`;
  const set = await run(
    `host fence-agent set host-2 --address host-2 ${login} --option ipport=8443`,
  );
  expect(set).toMatchObject({ status: 0, out: expect.stringMatching(/host-3 +the power is on/) });
  const shown = await json('host fence-agent show host-2');
  expect(shown.fenceAgent).toEqual({ ...agent, password: undefined, options: { ipport: '8443' } });

  cluster.machine('host-2').virtual.isControllerUp = false;
  const test = await run('host fence-agent test host-2');
  expect(test).toMatchObject({ status: 1, out: expect.stringContaining('does not answer') });
  const status = await run('cluster status');
  expect(status.out).toContain('holdfast host fence-agent test host-2');
  expect((await run('host why host-2')).out).toContain('fence agent');

  await run('host fence-agent remove host-2');
  expect(manager.status().warnings).toEqual([]);
  expect((await run('host fence-agent test host-2')).err).toContain('host-2 has no fence agent');
  const events = JSON.stringify(manager.events());
  expect(events).toContain('fence agent host-2');
  expect(JSON.stringify([set, test, status, events, cluster.log])).not.toContain(password);
  expect(cluster.machines.every(({ virtual }) => virtual.boots === 1 && virtual.isPowered)).toBe(
    true,
  );
});

it('refuses all that could run a command, write a file or change the action', async () => {
  const { send, json } = await served();
  const options =
    'password_script passwd_script gnutlscli_path debug_file action __proto__ toString';
  const changes = [
    ...['/bin/true', '../bin/true', 'fence_dummy', 'toString'].map((it) => ({ agent: it })),
    ...options.split(' ').map((name) => ({ options: { [name]: password } })),
    { agent: 'fence_ipmilan', options: { ipmitool_path: '/bin/true' } },
    { agent: 'fence_ipmilan', options: { cipher: '3 exec file' } },
    { options: { ipport: '1\naction=off' } },
    { options: { ssl_insecure: '0' } },
    { options: { systems_uri: '@other/' } },
    { address: 'host-2 exec file' },
    { address: '-H' },
    { username: 'fence\raction=off' },
    { password: `${password}\naction=off` },
    { password: password.repeat(100) },
  ];
  for (const change of changes) {
    const { status, body } = await send(route, JSON.stringify({ ...agent, ...change }));
    expect([change, status]).toEqual([change, 400]);
    expect(body).not.toContain(password);
  }
  expect((await json('host fence-agent show host-2')).fenceAgent).toBeNull();
});

it("tells a project's member nothing of a controller", async () => {
  const { cluster, run, ann, manager } = await twoProjects();
  await run('vm create db --project shop --memory 96M --disk path=/dev/san/db');
  await run('vm start db --on host-2');
  cluster.machine('host-2').virtual.isControllerUp = false;
  await manager.fenceAgents.set('host-2', { ...agent, address: 'host-2-bmc' });
  cluster.machine('host-2').crash();
  await cluster.run(100_000);
  const routes = ['vms/db/why', 'vms/db', 'events', 'cluster', 'hosts/host-2/fence-agent'];
  const replies = await Promise.all(routes.map((it) => ann(`GET /v1/${it}`)));
  expect(replies[0].text).toContain('the fence agent of host-2, which failed');
  expect(replies.map(({ text }) => text).join()).not.toContain('bmc');
});

it('waits for the end of an upgrade', async () => {
  const { send } = await served(new Cluster({ hosts: 3, isLastRelease: true }));
  expect((await send(route, JSON.stringify(agent))).body).toContain('needs feature level 8');
});
