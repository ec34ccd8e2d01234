// `holdfast network` on three Debian machines with their own systemd, under a guest. Bonds and VLANs need another kernel
// than the test may have, and are in test/suites/kvm/network.run.ts. The steps build on each other.

import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import type {
  HostNetworkReply,
  NetworkChangeReply,
} from '../../../src/schema/network/host-network.ts';
import { type Container, Containers } from './support/containers.ts';
import { eventually, here, packageFile } from './support/machine.ts';

const containers = new Containers();
const alpha = containers.define('alpha', 'bookworm');
const beta = containers.define('beta', 'trixie');
const gamma = containers.define('gamma', 'bookworm');
const hosts = [alpha, beta, gamma];
const guest = '192.0.2.50';
let guestBoot = '';

const onEach = (script: string) => Promise.all(hosts.map((host) => host.sh(script)));
const askGuest = async () =>
  JSON.parse(
    await containers.onSwitch(
      `${process.execPath} -e 'fetch("http://${guest}").then((r) => r.text()).then(console.log)'`,
    ),
  ).boot;
const answers = (host: Container) =>
  containers
    .onSwitch(`ping -c 1 -w 1 192.0.2.${hosts.indexOf(host) + 1}`)
    .then(Boolean, () => false);
const isOnTrial = (host: Container) =>
  host.succeeds('systemctl is-active holdfast-network-rollback.timer');
const status = () => gamma.json<NetworkChangeReply>('network status');
const managers = async () =>
  (await gamma.json<HostNetworkReply[]>('network show')).map(
    ({ interfaces }) => interfaces.find(({ name }) => name === 'br0')?.managedBy,
  );

/** Applies what the hosts have, with an edit. */
async function apply(edit: (file) => void, options = '') {
  const file = await gamma.json('network export');
  edit(file);
  writeFileSync(join(containers.shared, 'network.yaml'), JSON.stringify(file, null, 1));
  return gamma.run(`holdfast network apply /mnt/network.yaml --yes ${options}`);
}

const toDeadPort = (name: string) => (file) =>
  Object.assign(file.hosts[name].br0, { uplink: 'eth1' });

async function ended(): Promise<NetworkChangeReply> {
  await eventually('the change has ended', async () => (await status()).state !== 'running');
  await gamma.untilHealthy(hosts.length);
  expect(await askGuest()).toBe(guestBoot);
  return status();
}

/** A container's interfaces outlive it, and those of a machine do not. */
async function cutPowerAndBoot(host: Container): Promise<void> {
  await host.cutPower();
  await here.sh(`for bridge in br0 br1; do ip -n ${host.netns} link delete $bridge || true; done
    for port in eth0 eth1; do ip -n ${host.netns} link set $port down mtu 1500; done`);
  await host.boot();
}

beforeAll(async () => {
  copyFileSync(packageFile, join(containers.shared, 'holdfast.deb'));
  await containers.bootAll();
  for (const { name, netns } of hosts)
    await here.sh(
      `ip -n ${containers.switch} link add ${name}-dead up type veth peer eth1 netns ${netns}`,
    );
  // gamma keeps the bridge that was made by hand.
  for (const [index, host] of [alpha, beta].entries()) {
    await host.sh(`ip link delete br0
      printf '%s\\n' 'auto br0' 'iface br0 inet static' 'address 192.0.2.${index + 1}/24' 'gateway 192.0.2.9' \
        'bridge_ports eth0' 'bridge_fd 0' 'post-up ip route add 198.51.100.0/24 via 192.0.2.9' >/etc/network/interfaces
      systemctl restart networking`);
  }
  await gamma.sh('ip route add default via 192.0.2.9; ip route add 198.51.100.0/24 via 192.0.2.9');
  await onEach('apt-get install -y /mnt/holdfast.deb');
  await alpha.sh('holdfast cluster init');
  for (const host of [beta, gamma]) {
    const token = await alpha.sh('holdfast host token');
    await host.sh(`echo ${token} | holdfast host join --token-file -`);
  }
  for (const host of hosts) await host.relaxTimings(20);
  await alpha.untilHealthy(hosts.length);
  await alpha.sh(`holdfast vm create web --memory 128M --disk 8M --nic bridge=br0 --ip ${guest}/24
    holdfast vm start web --on alpha`);
  await eventually('the guest answers', () => askGuest().then(Boolean, () => false));
  guestBoot = await askGuest();
});

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  for (const host of hosts)
    console.error(
      (
        await host.run(
          "ip -brief address; journalctl -n 30 -u 'holdfast*' -u systemd-networkd -o cat",
        )
      ).out,
    );
});
afterAll(() => containers.removeAll());

it('names the neighbour of a port', async () => {
  // The switch passes LLDP on, so the hosts are each other's neighbours.
  await containers.onSwitch('ip link set switch type bridge group_fwd_mask 0x4000');
  for (const host of [alpha, beta]) await host.sh('systemctl start lldpd');
  await eventually('alpha sees beta', async () =>
    /eth0 .* beta eth0 /.test(await gamma.sh('holdfast network show alpha')),
  );
  for (const host of [alpha, beta]) await host.sh('systemctl stop lldpd');
});

it('sets up a free port beside ifupdown, and moves no guest for that', async () => {
  expect(await managers()).toEqual(['ifupdown', 'ifupdown', 'hand']);
  const ran = await apply((file) => {
    file.interfaces = {};
    for (const [index, { name }] of hosts.entries())
      file.hosts[name] = {
        br1: { type: 'bridge', uplink: 'eth1', addresses: [`10.1.0.${index + 1}/24`] },
      };
  });
  expect(ran).toMatchObject({
    status: 0,
    out: expect.stringMatching(/warning: \w+ does not reach \w+ at 10\.1\.0/),
  });
  expect(await gamma.json('vm migrations')).toEqual([]);
  expect(await managers()).toEqual(['ifupdown', 'ifupdown', 'hand']);
  const emptied = await apply((file) =>
    Object.assign(file, { interfaces: {}, hosts: { beta: {}, alpha: {}, gamma: {} } }),
  );
  expect(emptied).toMatchObject({ status: 0 });
  expect(await onEach('ip -brief address')).not.toContainEqual(
    expect.stringMatching(/br1|10\.1\.0/),
  );
});

it('gives a network back to ifupdown if taking it over goes wrong', async () => {
  expect(await apply(() => {})).toMatchObject({
    status: 1,
    err: expect.stringContaining('is managed by ifupdown'),
  });
  const ran = await apply(toDeadPort('alpha'), '--take-over --hosts alpha');
  expect(ran).toMatchObject({
    status: 1,
    out: expect.stringContaining('alpha has rolled back: it no longer heard beta, gamma'),
  });
  await ended();
  expect(await managers()).toEqual(['ifupdown', 'ifupdown', 'hand']);
  expect(await alpha.sh('ip route')).toContain('198.51.100.0/24 via 192.0.2.9');
});

it('gives back a network that was made by hand', async () => {
  const ran = await apply(toDeadPort('gamma'), '--take-over --hosts gamma');
  expect(ran).toMatchObject({ status: 1, out: expect.stringContaining('gamma has rolled back') });
  await ended();
  expect(await managers()).toEqual(['ifupdown', 'ifupdown', 'hand']);
  // A further change must not take away the files by which the bridge has come back.
  const free = (file) => Object.assign(file, { interfaces: {}, hosts: { gamma: { eth1: {} } } });
  expect(await apply(free)).toMatchObject({ status: 0 });
  expect(await apply((file) => Object.assign(free(file).hosts, { gamma: {} }))).toMatchObject({
    status: 0,
  });
  expect(await gamma.sh('ip route')).toMatch(/default via 192.0.2.9[^]*198.51.100.0\/24/);
});

it('takes all hosts over, and they boot with that network', async () => {
  expect(await apply(() => {}, '--take-over')).toMatchObject({ status: 0 });
  await cutPowerAndBoot(beta);
  await ended();
  expect(await managers()).toEqual(['holdfast', 'holdfast', 'holdfast']);
  expect(await beta.succeeds('systemctl is-active networking')).toBe(false);
  expect(await beta.sh('ip route')).toContain('198.51.100.0/24 via 192.0.2.9');
  expect((await apply(() => {})).out).toContain('already');
});

it("keeps a bridge's MTU below that of its uplink, also after a boot", async () => {
  const br1 = { type: 'bridge', uplink: 'eth1', mtu: 1500 };
  const narrow = (file) => {
    for (const name of ['alpha', 'beta'])
      Object.assign(file.hosts[name], { br1, eth1: { mtu: 9000 } });
  };
  const mtus = (host: Container) => host.sh('cat /sys/class/net/br1/mtu /sys/class/net/eth1/mtu');
  expect(await apply(narrow)).toMatchObject({ status: 0 });
  await cutPowerAndBoot(beta);
  await ended();
  expect([await mtus(alpha), await mtus(beta)]).toEqual(['1500\n9000', '1500\n9000']);
  await beta.sh('ip link set br1 mtu 1400');
  expect(await apply(() => {})).toMatchObject({
    status: 0,
    out: expect.stringContaining('repair: br1 has MTU 1400'),
  });
  expect(await mtus(beta)).toBe('1500\n9000');
  const remove = (file) => {
    for (const name of ['alpha', 'beta'])
      Object.assign(file.hosts[name], { br1: undefined, eth1: undefined });
  };
  expect(await apply(remove)).toMatchObject({ status: 0 });
});

it('rolls back by its timer while the daemon hangs', async () => {
  await apply(toDeadPort('beta'), '--no-wait');
  const pid = await beta.daemonPid();
  await eventually('beta is cut off', async () => !(await answers(beta)));
  // Without its socket the keeper exits, and does not kill the daemon.
  await beta.sh(`kill -STOP ${pid}; rm /run/holdfast/keeper.sock`);
  const cutAtMs = Date.now();
  await eventually('beta is back', () => answers(beta));
  console.log(`The host was back after ${Math.round((Date.now() - cutAtMs) / 1000)} s.`);
  await beta.sh(`kill -CONT ${pid}`);
  expect(await ended()).toMatchObject({
    state: 'failed',
    problem: expect.stringContaining('beta has rolled back'),
  });
  expect(await isOnTrial(beta)).toBe(false);
});

it('boots with its old network after a power cut in a trial', async () => {
  await apply(toDeadPort('alpha'), '--no-wait');
  await eventually('alpha is cut off', async () => !(await answers(alpha)));
  expect(await isOnTrial(alpha)).toBe(true);
  await cutPowerAndBoot(alpha);
  expect(await ended()).toMatchObject({
    state: 'failed',
    problem: expect.stringContaining('has restarted during the trial'),
  });
  expect(await gamma.json('vm show web')).toMatchObject({ host: 'alpha' });
});

it('finds an MTU that the switch does not pass', async () => {
  const ran = await apply(
    (file) => Object.assign(file.interfaces.br0, { mtu: 9000 }),
    '--hosts gamma,beta',
  );
  expect(ran).toMatchObject({
    status: 1,
    out: expect.stringMatching(/beta has rolled back: .*gamma/),
  });
  expect(await onEach('cat /sys/class/net/br0/mtu /sys/class/net/eth0/mtu')).toEqual([
    '1500\n1500',
    '1500\n1500',
    '9000\n9000',
  ]);
});

it('reports files that were edited, and writes them again', async () => {
  await gamma.sh('sed -i s/9000/1500/ /etc/holdfast-network/current/files/*');
  expect((await gamma.run('holdfast doctor')).out).toContain('damaged or edited');
  const lower = (file) => delete file.hosts.gamma.br0.mtu;
  expect(await apply(lower)).toMatchObject({
    status: 1,
    err: expect.stringContaining('--take-over'),
  });
  expect(await apply(lower, '--take-over')).toMatchObject({ status: 0 });
  await ended();
  expect(await gamma.sh('holdfast network show')).not.toMatch(/damaged|9000/);
});
