// The address filter and the firewall on Debian's kernel and nftables, with vhost-net and a bridge that filters VLANs. Each
// of the three hosts has its own network namespace, and so its own rules. The steps build on each other.

import { readFileSync } from 'node:fs';
import { afterAll, afterEach, expect, it } from 'vitest';
import { isError } from '../../../src/model/errors.ts';
import { datagram, everybody } from '../../e2e/support/frames.ts';
import { KvmMachine } from './kvm-machine.ts';

const machine = new KvmMachine();
const { api } = machine;
const card = { mac: '52:54:00:00:00:10', ip: '192.0.2.10' };
const [openPort, closedPort] = [9001, 9002];

/** What takes the commands of guest/commands.c or station.mjs. */
interface Side {
  tell(...lines: string[]): Promise<unknown>;
  readonly log: string;
}

const guest: Side = {
  async tell(...lines) {
    for (const line of lines) {
      const body = { data: btoa(`${line}\n`) };
      // An emulated guest may read it only after the daemon has stopped waiting.
      await api.call('POST /v1/vms/:vm/console/input', { vm: 'web', body }).catch((error) => {
        if (!isError(error, 'timeout')) throw error;
      });
    }
  },
  log: '/run/holdfast*/*/serial.log',
};
const client: Side = {
  tell: (...lines) => machine.sh(`echo '${lines.join('\n')}' >/run/station`),
  log: '/run/station.log',
};

async function hasReported({ log }: Side, ...lines: string[]): Promise<boolean> {
  const reported = (await machine.sh(`cat ${log}`)).split(/\r?\n/);
  return lines.every((line) => reported.some((one) => one.endsWith(`holdfast: ${line}`)));
}

const untilReported = (side: Side, ...lines: string[]) =>
  machine.until(`${side.log} has ${lines.join(', ')}`, () => hasReported(side, ...lines));

let texts = 0;

/** What has passed of the forbidden datagrams. An allowed one follows them each way. */
async function leaks(): Promise<string[]> {
  const round = ++texts;
  const foreignMac = { ...card, mac: '52:54:00:00:00:66' };
  const frames = [
    datagram(foreignMac, everybody, openPort, `mac${round}`),
    datagram({ ...card, ip: '192.0.2.66' }, everybody, openPort, `ip${round}`),
    datagram(card, everybody, closedPort, `out${round}`),
    datagram(card, everybody, openPort, `last${round}`),
  ];
  await guest.tell(...frames.map((frame) => `frame eth0 ${frame}`));
  await untilReported(client, `heard last${round}`);
  await client.tell(
    `send ${closedPort} ${card.ip} in${round}`,
    `send ${openPort} ${card.ip} last${round}`,
  );
  await untilReported(guest, `heard last${round}`);
  const heard = await machine.sh(`cat ${client.log} ${guest.log}`);
  return ['mac', 'ip', 'out', 'in'].filter((kind) =>
    new RegExp(`heard ${kind}${round}\\b`).test(heard),
  );
}

/** The guest is the server of ports 7001 and 7002, and the client of the others. It speaks first on the odd ones. */
async function expectConnected(): Promise<void> {
  const turns = [
    [guest, client, 7001, 7003],
    [client, guest, 7001, 7002, 7003, 7004],
    [guest, client, 7002, 7004],
  ] as const;
  for (const [speaker, listener, ...ports] of turns) {
    const round = ++texts;
    await speaker.tell(...ports.map((port) => `say ${port} ${port}-${round}`));
    await untilReported(listener, ...ports.map((port) => `heard ${port}-${round}`));
  }
  expect(await hasReported(client, 'connected 80')).toBe(false);
}

/** An emulated machine may be too slow for the first attempt. */
async function untilOn(host: string, move: () => Promise<unknown>): Promise<void> {
  await machine.until(`the guest runs on ${host}`, async () => {
    const isMoving = (await api.call('GET /v1/migrations')).some(({ endedAt }) => endedAt === null);
    if (isMoving) return false;
    if ((await api.vm('web')).host === host) return true;
    await move();
    return false;
  });
}

const migrate = (to: string) =>
  untilOn(to, () => api.call('POST /v1/vms/:vm/migrate', { vm: 'web', body: { to } }));

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const logs = await machine.run(
    `journalctl --lines 80 --output cat; tail ${client.log} ${guest.log}`,
  );
  console.error(`${machine.console().slice(-1500)}\n${logs.out}`);
});
afterAll(() => machine.remove());

it('boots three hosts on one switch, and a client', async () => {
  await machine.install('switched');
  await machine.boot();
  const script = readFileSync(new URL('../../e2e/support/station.mjs', import.meta.url), 'base64');
  await machine.sh(`echo ${script} | base64 -d >/run/station.mjs; mkfifo /run/station
    setsid /usr/lib/holdfast/node/bin/node /run/station.mjs <>/run/station >${client.log} 2>&1 &`);
  await machine.until('the hosts are connected', async () =>
    (await api.hosts()).every(
      ({ state, storage, capabilities }) =>
        ['master', 'connectedToMaster'].includes(state) &&
        storage === 'reachable' &&
        Boolean(capabilities?.machineTypes.length),
    ),
  );
  expect(await untilReported(client, 'ready')).toBe(true);
});

it('drops foreign addresses and closed ports, with vhost-net on a VLAN', async () => {
  const rules = [
    { direction: 'in', action: 'allow', protocol: 'udp', ports: [`${openPort}`] },
    { direction: 'out', action: 'allow', protocol: 'udp', ports: [`${openPort}`] },
    { direction: 'in', action: 'allow', protocol: 'tcp', ports: ['7001-7002'] },
    { direction: 'out', action: 'allow', protocol: 'tcp', ports: ['7003-7004'] },
  ];
  await api.call('POST /v1/firewall-groups', { body: { name: 'web', rules } });
  const firewall = { groups: ['web'], in: 'drop', out: 'drop' };
  await machine.createVm({
    body: {
      name: 'web',
      memoryBytes: 128 * 2 ** 20,
      disks: [{ sizeBytes: 8 * 2 ** 20 }],
      nics: [{ bridge: 'br0', vlan: 20, mac: card.mac, filter: 'ip', firewall }],
      cloudInit: { ip: { nic0: { address: `${card.ip}/24` } } },
      checks: ['tcp:80'],
    },
  });
  await untilOn('h1', () => api.call('POST /v1/vms/:vm/start', { vm: 'web', body: { on: 'h1' } }));
  await untilReported(guest, `address ${card.ip}`);
  await guest.tell('watch eth0');
  expect(await leaks()).toEqual([]);
  expect(await machine.succeeds('pgrep ^vhost-')).toBe(true);
});

it("lets the host's service check through a closed port", async () => {
  await machine.sh(`bridge -netns h1 vlan add vid 20 dev br0 self
    ip -netns h1 link add br0.20 up link br0 type vlan id 20
    ip -netns h1 address add 192.0.2.254/24 dev br0.20`);
  const isServing = async () => (await api.vm('web')).service?.state === 'serving';
  await machine.until('the check passes', isServing);
  const fromHost = await machine.run(`ip netns exec h1 curl --connect-timeout 10 ${card.ip}`);
  const curlTimedOut = 28;
  expect(fromHost.status).toBe(curlTimedOut);
});

it('keeps connections through a migration', async () => {
  await client.tell('accept 7003', 'accept 7004', `connect 80 ${card.ip}`);
  for (const port of [7001, 7002]) {
    await guest.tell(`accept ${port}`);
    await untilReported(guest, `listening ${port}`);
    await client.tell(`connect ${port} ${card.ip}`);
  }
  await guest.tell('connect 7003 192.0.2.1', 'connect 7004 192.0.2.1');
  await untilReported(client, ...[7001, 7002, 7003, 7004].map((port) => `connected ${port}`));
  await expectConnected();
  await migrate('h3');
  await expectConnected();
  expect(await leaks()).toEqual([]);
});

it("restores its rules when Debian's nftables.service has flushed them", async () => {
  // A table that is made again has another handle.
  const tables = () =>
    machine.sh(
      'ip netns exec h3 nft --handle --terse list ruleset | grep ^table | grep -v _owned_',
    );
  const before = await tables();
  await machine.sh(`printf '[Service]\\nNetworkNamespacePath=/run/netns/h3\\n' |
    install -D -m 644 /dev/stdin /run/systemd/system/nftables.service.d/network.conf
    systemctl daemon-reload; systemctl start nftables; systemctl restart nftables`);
  await machine.until('the rules are back', () =>
    machine.succeeds('ip netns exec h3 nft list counters bridge | grep -q rule_'),
  );
  expect(await tables()).toContain('table inet filter');
  expect(await tables()).not.toContain(before);
  await expectConnected();
  expect(await leaks()).toEqual([]);
});

it('works beside br_netfilter and the connection tracking of the host', async () => {
  await machine.sh(`modprobe br_netfilter
    for host in h1 h3; do
      ip netns exec $host sysctl net.bridge.bridge-nf-filter-vlan-tagged=1
      ip netns exec $host nft 'table inet tracking { chain forward { type filter hook forward priority 0; ct state established counter; }; }'
    done`);
  await expectConnected();
  await migrate('h1');
  await expectConnected();
  expect(await leaks()).toEqual([]);
  expect(await machine.sh('ip netns exec h1 nft list table inet tracking')).toMatch(
    /packets [1-9]/,
  );
});

it('lets all of that through without the filter and the firewall', async () => {
  const body = { nicSecurity: { nic0: { filter: null, firewall: null } } };
  await api.call('PATCH /v1/vms/:vm', { vm: 'web', body });
  expect(await leaks()).toEqual(['mac', 'ip', 'out', 'in']);
});
