// examples/ansible/cluster.yaml, over SSH, against three clean Debian machines. The steps build on each other.

import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { HostReply } from '../../../src/schema/cluster/cluster.ts';
import { type Container, Containers } from '../package/support/containers.ts';
import { eventually, here, packageFile } from '../package/support/machine.ts';
import { ControlNode, changesIn } from './control-node.ts';

const containers = new Containers();
/** The last one only lends its network to Ansible. */
const [h1, h2, h3, desk] = ['one', 'two', 'three', 'desk'].map((name) =>
  containers.define(name, 'bookworm'),
) as [Container, Container, Container, Container];
const hosts = [h1, h2, h3];
const control = new ControlNode(containers.shared, ['ip', 'netns', 'exec', desk.netns]);
const playbook = 'ansible-playbook -i hosts.yaml cluster.yaml';
const unchanged = { h1: 0, h2: 0, h3: 0 };
const config = '/var/lib/holdfast/config.yaml';
const aptHook = '/etc/apt/apt.conf.d/hook';
const joinToken = 'holdfast-join';

const onAll = (script: string) => Promise.all(hosts.map((host) => host.sh(script)));
const daemons = () => Promise.all(hosts.map((host) => host.daemonPid()));
const isHost = (host: Container) => host.succeeds(`test -e ${config}`);
const versions = () => onAll('dpkg-query --show holdfast | grep -o next || true');

beforeAll(async () => {
  await control.setUp();
  copyFileSync(packageFile, join(control.example, 'holdfast.deb'));
  await containers.bootAll();
  // The machines have the package's dependencies, and no route to an archive.
  await onAll(`rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*
    mkdir -p /root/.ssh
    echo '${readFileSync(control.publicKeyFile, 'utf8')}' >/root/.ssh/authorized_keys
    systemctl start ssh`);
  await control.sh('ssh-keyscan -T 120 192.0.2.1 192.0.2.2 192.0.2.3 >~/.ssh/known_hosts');
});

afterAll(() => containers.removeAll());

it('only says what it would do in check mode', async () => {
  const output = await control.sh(`${playbook} --check`);
  expect(changesIn(output)).toEqual({ h1: 3, h2: 3, h3: 3 });
  expect(output.match(/Would \w+ the cluster/g)?.sort()).toEqual(
    ['create', 'join', 'join'].map((verb) => `Would ${verb} the cluster`),
  );
  expect(await onAll('find /var/cache /var/lib /usr/bin -maxdepth 1 -name "holdfast*"')).toEqual([
    '',
    '',
    '',
  ]);
});

it('names a wrong option', async () => {
  const options = `-e '{"holdfast_options": {"adress": "192.0.2.1"}}'`;
  expect(await control.sh(`${playbook} ${options}`, 'fails')).toMatch(
    /adress.*Supported parameters/,
  );
});

it('forms the cluster, and shows no token', async () => {
  const output = await control.sh(`${playbook} -vvv`);
  await h3.untilHealthy(3);
  const listed = await h2.json<HostReply[]>('host list');
  expect(listed.map(({ name }) => name)).toEqual(['h1', 'h2', 'h3']);
  expect(await h1.sh('holdfast host token')).toContain(joinToken);
  expect([output, ...(await onAll('journalctl'))].join()).not.toContain(joinToken);
});

it('changes nothing on a second run', async () => {
  const before = await daemons();
  expect(changesIn(await control.sh(playbook))).toEqual(unchanged);
  expect(changesIn(await control.sh(`${playbook} --check`))).toEqual(unchanged);
  expect(await daemons()).toEqual(before);
});

it('upgrades no host while that would make a disk inaccessible', async () => {
  await here.sh(`cd ${control.example}
    dpkg-deb --raw-extract holdfast.deb next
    sed -i 's/^Version: .*/&+next/' next/DEBIAN/control
    dpkg-deb -Znone --build next holdfast.deb`);
  // Each host has the only replica of a disk, so it does not matter which comes first.
  await h1.sh(`for host in h1 h2 h3; do
    holdfast vm create lone-$host --memory 96M --disk 8M --policy single --storage-hosts $host
  done`);
  const output = await control.sh(`${playbook} -e holdfast_ok_to_stop_wait=1s`, 'fails');
  expect(output).toMatch(/(h\d) must not stop.*lone-\1/);
  expect(await versions()).toEqual(['', '', '']);
  await h1.sh(`for host in h1 h2 h3; do holdfast vm remove lone-$host --yes; done
    holdfast vm create web --memory 96M --disk 8M`);
});

it('stops an upgrade at the first host that fails, also on the next run', async () => {
  await onAll(`echo 'DPkg::Pre-Invoke {"echo colour: red >>${config}";};' >${aptHook}`);
  for (let run = 0; run < 2; run += 1) {
    expect(await control.sh(playbook, 'fails')).toMatch(/fatal: .*colour/);
    expect((await versions()).sort()).toEqual(['', '', 'next']);
  }
});

it('upgrades one host after the other', async () => {
  await onAll(`sed -i /^colour/d ${config}
    printf 'DPkg::%s-Invoke {"date +%%s%%3N >>/run/dpkg-times";};\\n' Pre Post >${aptHook}`);
  const installed = await versions();
  const outdated = hosts.filter((_, index) => installed[index] === '');
  const before = await daemons();
  const changes = Object.fromEntries(
    installed.map((one, at) => [`h${at + 1}`, Number(one === '')]),
  );
  expect(changesIn(await control.sh(`${playbook} --check`))).toEqual(changes);
  expect(changesIn(await control.sh(playbook))).toEqual(changes);
  expect(await versions()).toEqual(['next', 'next', 'next']);
  expect((await daemons()).filter((pid, index) => pid !== before[index])).toHaveLength(2);

  const times = await Promise.all(outdated.map((host) => host.sh('cat /run/dpkg-times')));
  const [first, second] = times.sort().map((text) => text.split('\n').map(Number));
  expect(first.at(-1)).toBeLessThan(second[0]);
  await h3.untilHealthy(3);
});

it('creates no second cluster on a reinstalled first host', async () => {
  await h1.sh('apt-get purge -y holdfast; rm -r /var/lib/holdfast /var/cache/holdfast.deb');
  for (const host of [h2, h3]) await host.sh('systemctl stop ssh');
  expect(await control.sh(playbook, 'fails')).toContain('while h2, h3 cannot be reached');
  await h2.sh('systemctl start ssh');
  expect(await control.sh(playbook, 'fails')).toContain('h3 has not answered');

  const output = await control.sh(`${playbook} --limit h1`, 'fails');
  await h3.sh('systemctl start ssh');
  expect(output).toMatch(/fatal: \[h1\].*holdfast host remove/);
  expect(output).not.toContain(joinToken);
  expect(await isHost(h1)).toBe(false);
});

it('refuses hosts of two clusters', async () => {
  await h1.sh('holdfast cluster init');
  expect(await control.sh(playbook, 'fails')).toContain('are not all in the same cluster');
  await h1.sh('systemctl stop holdfast; rm -r /var/lib/holdfast');
});

it('adds a witness later, and names a wrong address', async () => {
  await eventually('h1 is removed', () => h2.succeeds('holdfast host remove h1'));
  const withAddress = (address: string) =>
    `${playbook} --limit h1 -e '${JSON.stringify({ holdfast_options: { name: 'h1', kind: 'witness', address } })}'`;
  expect(await control.sh(withAddress('192.0.2.99'), 'fails')).toContain(
    '192.0.2.99:7440 cannot be used',
  );
  expect(changesIn(await control.sh(withAddress('192.0.2.1')))).toEqual({ h1: 1 });
  expect(await h1.sh(`grep ^kind ${config}`)).toBe('kind: witness');
  await h1.untilHealthy(3);
  expect(changesIn(await control.sh(playbook))).toEqual(unchanged);
});
