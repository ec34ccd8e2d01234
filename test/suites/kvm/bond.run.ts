// Bonds that `holdfast network` has made, on a single host. Its ports eth1 and eth2 lead to port1 and port2 of a switch in
// a network namespace, where a second Linux bond is the LACP partner. The host is in VLAN 10, and a
// guest is in VLAN 20. The steps build on each other.

import { afterAll, afterEach, expect, it } from 'vitest';
import type { Finding } from '../../../src/daemon/doctor/finding.ts';
import { KvmMachine } from './kvm-machine.ts';

const machine = new KvmMachine();
const { api } = machine;
const [host, guest] = ['198.51.100.11', '203.0.113.10'];
const guestMac = '52:54:00:00:00:10';

const onSwitch = (script: string) => machine.sh(`ip netns exec switch sh -ec '${script}'`);
const answers = (ip: string) => machine.succeeds(`ip netns exec switch ping -c 1 -W 10 ${ip}`);
const untilAnswers = (ip: string) => machine.until(`${ip} answers`, () => answers(ip));
const cable = (n: number) => `ip link add eth${n} type veth peer name port${n} netns switch`;
const trunk = (port: string) => `ip link set ${port} up master sw
  bridge vlan add vid 10 dev ${port}; bridge vlan add vid 20 dev ${port}`;
const portChannel = (name: string, ...ports: string[]) =>
  `ip link add ${name} type bond mode 802.3ad miimon 100 lacp_rate fast
  ${ports.map((port) => `ip link set ${port} down; ip link set ${port} master ${name}`).join('\n')}
  ${trunk(name)}`;

async function change(body: object): Promise<void> {
  await machine.until('the change has begun', () =>
    api.call('POST /v1/network/change', { body: { ...body, allowDowntime: true } }),
  );
  const status = await machine.until('the change has ended', async () => {
    const now = await api.call('GET /v1/network/change');
    return now.state !== 'running' && now;
  });
  expect(status).toMatchObject({ state: 'done', problem: null });
}

/** The export must then give the same settings. */
async function applyBond(settings: object): Promise<void> {
  const bond0 = { type: 'bond', ports: ['eth1', 'eth2'], ...settings };
  const br1 = { type: 'bridge', uplink: 'bond0', vlans: [20] };
  const own = { type: 'vlan', on: 'br1', id: 10, addresses: [`${host}/24`] };
  await change({ file: { hosts: { h1: { bond0, br1, own } } } });
  expect((await api.call('GET /v1/network/file')).interfaces).toMatchObject({ bond0 });
  expect(await bond()).toMatchObject(settings);
}

async function bond() {
  const [h1] = await api.call('GET /v1/network');
  return h1?.interfaces.find(({ name }) => name === 'bond0')?.bond;
}

const sysfs = (file: string) => machine.sh(`cat /sys/class/net/${file}`);
const untilOption = (key: string, value: string) =>
  machine.until(`${key} is ${value}`, async () => (await sysfs(`bond0/bonding/${key}`)) === value);

async function doctor(): Promise<string> {
  const { checks } = JSON.parse((await machine.run('holdfast --output json doctor')).out);
  const found = (checks as Finding[]).find(({ text }) => text.startsWith('bond0'));
  return `${found?.status}: ${found?.text}`;
}

async function expectFault(state: string): Promise<void> {
  await machine.until(`the status says that the bond ${state}`, async () => {
    const { warnings } = await api.call('GET /v1/cluster');
    return JSON.stringify(warnings).includes(`The bond bond0 of h1 ${state}`);
  });
  expect(await doctor()).toMatch(new RegExp(`^warning: .* ${state}`));
}

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const logs = await machine.run(
    'journalctl --lines 60 --output cat; cat /proc/net/bonding/bond0; bridge -netns switch fdb show dynamic',
  );
  console.error(`${machine.console().slice(-1500)}\n${logs.out}${logs.err}`);
});
afterAll(() => machine.remove());

it('boots a host with two ports', async () => {
  await machine.install('single');
  await machine.boot();
  await machine.sh(`ip netns add switch; ${cable(1)}; ${cable(2)}`);
  // The switch forgets no address during the test.
  await onSwitch(`ip link add sw up type bridge vlan_filtering 1 ageing_time 360000
    for id in 10 20; do bridge vlan add vid $id dev sw self; ip link add sw.$id up link sw type vlan id $id; done
    ip address add 198.51.100.1/24 dev sw.10; ip address add 203.0.113.1/24 dev sw.20`);
  await machine.until('the host is ready', async () => {
    const [h1] = await api.hosts();
    return h1?.state === 'master' && Boolean(h1.capabilities?.machineTypes.length);
  });
});

it('forms an LACP bond with its partner', async () => {
  await onSwitch(portChannel('lag', 'port1', 'port2'));
  await applyBond({ mode: '802.3ad', lacpRate: 'slow', downDelayMs: 200 });
  expect(await sysfs('bond0/bonding/lacp_rate')).toBe('slow 0');
  await applyBond({ mode: '802.3ad' });
  await untilOption('ad_num_ports', '2');
  await untilAnswers(host);
  expect(await doctor()).toMatch(/^ok: .* has eth\d, eth\d/);
});

it('keeps its ports up through a restart of systemd-networkd, and a new VLAN after that', async () => {
  const flaps = () => sysfs('eth[12]/carrier_changes');
  const before = await flaps();
  await machine.sh('systemctl restart systemd-networkd');
  await change({ vlans: { bridge: 'br1', add: [30] } });
  expect(await flaps()).toBe(before);
  expect(await answers(host)).toBe(true);
});

it('survives the loss of a leg, and takes a card back that has been gone', async () => {
  await machine.sh('ip link delete eth1');
  await untilOption('ad_num_ports', '1');
  await untilAnswers(host);
  await machine.sh(cable(1));
  await onSwitch('ip link set port1 master lag');
  await untilOption('ad_num_ports', '2');
  await onSwitch('ip link set port2 down');
  await expectFault('has no link on eth2');
  expect(await answers(host)).toBe(true);
});

it('reports split aggregators, and a switch without LACP', async () => {
  await onSwitch(`ip link set port2 nomaster
    ${portChannel('other', 'port2')}; ip link set other address 02:00:00:00:00:02`);
  await expectFault('does not use eth2, which LACP has put into another aggregator');
  await onSwitch(`ip link delete lag; ip link delete other; ${trunk('port1')}; ${trunk('port2')}`);
  await expectFault('has no LACP partner on');
});

it('runs a guest on an active-backup bond, which uses its primary port', async () => {
  await applyBond({ mode: 'active-backup', primary: 'eth2', upDelayMs: 1000 });
  expect(await bond()).toMatchObject({ activePort: 'eth2' });
  await machine.createVm({
    body: {
      name: 'web',
      memoryBytes: 128 * 2 ** 20,
      disks: [{ sizeBytes: 8 * 2 ** 20, policy: { failuresToTolerate: 0, stripes: 1 } }],
      nics: [{ bridge: 'br1', vlan: 20, mac: guestMac }],
      cloudInit: { ip: { nic0: { address: `${guest}/24` } } },
    },
  });
  await machine.until('the guest has started', async () => {
    if ((await api.vm('web')).host === 'h1') return true;
    return api.call('POST /v1/vms/:vm/start', { vm: 'web', body: {} });
  });
  await untilAnswers(guest);
});

it('announces a quiet guest and the host when the bond switches, and when it returns', async () => {
  const macs = { 10: await sysfs('own/address'), 20: guestMac };
  const untilLearnedOn = (port: string) =>
    machine.until(`the switch has both addresses on ${port}`, async () => {
      const table = await onSwitch(`bridge fdb show dev ${port}`);
      return Object.entries(macs).every(([vlan, mac]) => table.includes(`${mac} vlan ${vlan} `));
    });
  // Only announcements may teach the switch, so it drops all frames but RARP.
  await onSwitch(`nft -f - <<END
    table netdev quiet {
      chain ports {
        type filter hook ingress devices = { port1, port2 } priority 0;
        meta protocol != 0x8035 drop
      }
    }\nEND`);

  await onSwitch('ip link set port2 down');
  await untilLearnedOn('port1');

  // The old port stays up, so the switch goes on using it for as long as the daemon says nothing.
  const daemon = await machine.daemonPid();
  await machine.sh(`kill -STOP ${daemon}`);
  await onSwitch('ip link set port2 up');
  await untilOption('active_slave', 'eth2');
  expect(await onSwitch('bridge fdb show dev port1')).toContain(guestMac);
  await machine.sh(`kill -CONT ${daemon}`);
  await untilLearnedOn('port2');
  await onSwitch('nft delete table netdev quiet');
  for (const ip of [guest, host]) await untilAnswers(ip);
});
