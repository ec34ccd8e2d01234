// The firewall of a real guest through its life: starts, hot-plugs, migrations, failovers, and what may happen to its host.
//
// From the moment that its card exists, the guest sends three datagrams every 10 ms: one to a port that its rules open, one
// to a port that they close, and one from a foreign address. So any gap in the rules shows at the client.
//
// @coveredBy test/machine/qemu/filter/firewall.test.ts
// @coveredBy test/machine/qemu/filter/table.test.ts

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { datagram, everybody } from './support/frames.ts';
import { patiently, type Talker, type TalkingLab, talkingLab } from './support/talking-lab.ts';

const cards = {
  eth0: { mac: '52:54:00:00:00:10', ip: '192.0.2.10' },
  eth1: { mac: '52:54:00:00:00:11', ip: '192.0.2.11' },
};
type Card = keyof typeof cards;
type UdpPort = 9001 | 9002;
const clientIp = '192.0.2.1';
const clusterIp = '192.0.2.100';

const connections = [
  { port: 7001, server: 'guest', first: 'guest' },
  { port: 7002, server: 'guest', first: 'client' },
  { port: 7003, server: 'client', first: 'guest' },
  { port: 7004, server: 'client', first: 'client' },
] as const;

const rulesWith = (open: UdpPort) => [
  { direction: 'out', action: 'allow', protocol: 'udp', ports: [`${open}`, '9003'] },
  { direction: 'in', action: 'allow', protocol: 'udp', ports: [`${open}`] },
  { direction: 'in', action: 'allow', protocol: 'tcp', ports: ['7001-7002'] },
  { direction: 'out', action: 'allow', protocol: 'tcp', ports: ['7003-7004', '7443'] },
];

function nicOf(card: Card): string {
  const { mac, ip } = cards[card];
  return `bridge=br0,mac=${mac},filter=ip,ip=${ip},firewall=web,in=drop,out=drop`;
}

function commandsOf(card: Card): string[] {
  const foreign = { ...cards[card], ip: '192.0.2.66' };
  const frames = [
    datagram(foreign, everybody, 9003, `${card}:foreign`),
    ...[9002, 9001].map((port) => datagram(cards[card], everybody, port, `${card}:${port}`)),
  ];
  return [`watch ${card}`, ...frames.map((frame) => `repeat ${card} ${frame}`)];
}

/** The VM `web`, as the client sees it. */
class Web {
  readonly lab: TalkingLab;
  readonly guest: Talker;
  #open: UdpPort = 9001;
  /** How many datagrams of each card had passed when the present rules came into force, and would not pass them. */
  #excused = { eth0: 0, eth1: 0 };
  #texts = 0;

  constructor(lab: TalkingLab, guest: Talker) {
    this.lab = lab;
    this.guest = guest;
  }

  get #closed(): UdpPort {
    return this.#open === 9001 ? 9002 : 9001;
  }

  #leaks(card: Card): number {
    const { client } = this.lab;
    return client.count(`heard ${card}:${this.#closed}`) + client.count(`heard ${card}:foreign`);
  }

  async #untilItSends(card: Card): Promise<void> {
    const line = `heard ${card}:${this.#open}`;
    await this.lab.client.reports(line, this.lab.client.count(line) + 20);
  }

  /** From now on, only this port may pass. */
  expectFromNow(open: UdpPort): void {
    this.#open = open;
    this.#excused = { eth0: this.#leaks('eth0'), eth1: this.#leaks('eth1') };
  }

  /** Nothing forbidden has left the card so far, and nothing forbidden reaches it now. */
  async expectFiltered(when: string, card: Card = 'eth0'): Promise<void> {
    await this.#untilItSends(card);
    const [closed, open] = [`closed${++this.#texts}`, `open${this.#texts}`];
    await this.lab.client.tell(
      `send ${this.#closed} ${everybody.ip} ${closed}`,
      `send ${this.#open} ${everybody.ip} ${open}`,
    );
    await this.guest.reports(`heard ${open}`);
    const leaks = { out: this.#leaks(card) - this.#excused[card], in: this.guest.has(closed) };
    expect(leaks, `${card} ${when}`).toEqual({ out: 0, in: false });
  }

  /** Waits until the first card lets only this port pass, whatever has passed before. */
  async untilOnly(open: UdpPort): Promise<void> {
    const leaksMeanwhile = async (): Promise<number> => {
      this.expectFromNow(open);
      await this.#untilItSends('eth0');
      return this.#leaks('eth0') - this.#excused.eth0;
    };
    await expect.poll(leaksMeanwhile, patiently).toBe(0);
  }

  /** The side that is named, and then the other. */
  #ends(side: 'guest' | 'client'): readonly [Talker, Talker] {
    return side === 'guest' ? [this.guest, this.lab.client] : [this.lab.client, this.guest];
  }

  async connect(): Promise<void> {
    for (const { port, server } of connections) {
      const [listener, caller] = this.#ends(server);
      await listener.tell(`accept ${port}`);
      await listener.reports(`listening ${port}`);
      await caller.tell(`connect ${port} ${server === 'guest' ? cards.eth0.ip : clientIp}`);
      await Promise.all([listener, caller].map((end) => end.reports(`connected ${port}`)));
    }
    await this.expectConnected('at first');
  }

  /** The connections are idle in between, so `first` sends the first segment that the host sees. */
  async expectConnected(when: string): Promise<void> {
    for (const { port, first } of connections) {
      const [one, other] = this.#ends(first);
      const text = `${port}-${when.replaceAll(' ', '-')}`;
      await one.tell(`say ${port} ${text}`);
      await other.reports(`heard ${text}`);
      await other.tell(`say ${port} ${text}`);
      await one.reports(`heard ${text}`);
    }
  }
}

async function startWeb(signal: AbortSignal, flags = ''): Promise<Web> {
  const lab = await talkingLab(signal, {
    guestArguments: commandsOf('eth0').map(
      (line) => `holdfast.command=${line.replaceAll(' ', ',')}`,
    ),
    // Time to restart a daemon on a busy machine, and to change a rule while a prestarted guest waits.
    settings: { timings: { leaseDuration: '15s' } },
    ui: true,
  });
  await lab.api('POST /v1/firewall-groups', { body: { name: 'web', rules: rulesWith(9001) } });
  await lab.cli('policy create triple --replicas 3');
  const devices = `--disk 8MiB,policy=triple --nic ${nicOf('eth0')} --ip ${cards.eth0.ip}/24`;
  const web = new Web(lab, await lab.guest('web', `${devices} ${flags}`.trim()));
  await lab.cli('vm start web --on h1');
  await web.guest.reports(`address ${cards.eth0.ip}`);
  await web.expectFiltered('after the start');
  return web;
}

const openOnly = ({ lab }: Web, port: UdpPort) =>
  lab.api('PATCH /v1/firewall-groups/:group', { group: 'web', body: { rules: rulesWith(port) } });

const isRoot = process.getuid() === 0;

test.runIf(isRoot)('follows a guest, and keeps its connections', async ({ signal }) => {
  const web = await startWeb(signal);
  const { lab } = web;
  await web.connect();
  const moves = {
    'after a migration': ['vm migrate web --to h2'],
    'after its return': ['vm migrate web --to h1'],
    'after a resume elsewhere': ['vm suspend web', 'vm resume web --on h3'],
    'after a resume in place': ['vm suspend web', 'vm resume web --on h3'],
  };
  for (const [when, commands] of Object.entries(moves)) {
    for (const command of commands) await lab.cli(command);
    await web.expectFiltered(when);
    await web.expectConnected(when);
  }

  await lab.cli('vm reboot web');
  await web.guest.reports(`address ${cards.eth0.ip}`, 2);
  await web.expectFiltered('after a reboot');
  await lab.cli('vm stop web --force');
  const tables = () => Promise.all(['h1', 'h2', 'h3'].map((host) => lab.nft(host, 'list tables')));
  await expect.poll(tables, patiently).toEqual(Array(3).fill('table inet lab\n'));
  expect(lab.daemonExits).toEqual([]);
});

test.runIf(isRoot)(
  'covers a hot-plugged card, also one that the guest does not release',
  async ({ signal }) => {
    const web = await startWeb(signal);
    const { lab, guest } = web;
    await guest.tell(...commandsOf('eth1'));
    await lab.cli(`vm set web --add-nic ${nicOf('eth1')}`);
    await web.expectFiltered('after the hot-plug', 'eth1');

    // The event with which ACPI announces changes of PCI slots.
    const event = '/sys/firmware/acpi/interrupts/gpe01';
    await guest.tell(`write ${event} disable`);
    await guest.reports(`written ${event}`);
    await lab.cli('vm set web --remove-nic nic1');
    await web.expectFiltered('after its removal', 'eth1');
    await lab.cli('vm migrate web --to h2');
    await web.expectFiltered('after its removal and a migration', 'eth1');
    await web.expectFiltered('after the migration');
    expect(lab.daemonExits).toEqual([]);
  },
);

test.runIf(isRoot)('stays in force on a host, and leaves the host alone', async ({ signal }) => {
  const web = await startWeb(signal, '--check tcp:80 --check-interval 1s');
  const { lab, guest } = web;
  const h1 = lab.cluster.host('h1');
  await web.connect();

  await lab.client.tell(`connect 80 ${cards.eth0.ip}`);
  await expect.poll(async () => (await lab.vmOf('web')).service?.state, patiently).toBe('serving');
  await lab.cli(`cluster address set ${clusterIp}/24`);
  for (const caller of [guest, lab.client]) {
    await caller.tell(`connect 7443 ${clusterIp}`);
    await caller.reports('connected 7443');
  }
  expect(lab.client.count('connected 80')).toBe(0);

  const counted = await lab.api('GET /v1/firewall-groups/:group/counters', { group: 'web' });
  expect(counted.silentHosts).toEqual([]);
  expect(counted.rules.map(({ packets }) => packets > 0)).toEqual([true, true, true, true]);
  expect(counted.rules[1]).toMatchObject({ packets: 1, bytes: 28 + 'open1'.length });

  const foreignTable = 'table bridge theirs { chain c { type filter hook forward priority 0; }; }';
  await lab.nft('h1', foreignTable);
  const theirs = await lab.nft('h1', 'list table bridge theirs');
  for (const [end, port] of [
    ['kill', 9002],
    ['stop', 9001],
  ] as const) {
    if (end === 'kill') h1.stopDaemon();
    else await h1.endDaemon();
    lab.cluster.startDaemon(h1);
    await expect
      .poll(async () => (await h1.client.vm('web')).service?.state, patiently)
      .toBe('serving');
    await web.expectFiltered(`after a ${end} of the daemon`);
    await web.expectConnected(`after a ${end}`);
    expect((await openOnly(web, port)).behind).toEqual([]);
    await web.untilOnly(port);
    await web.expectConnected(`after a ${end} and a change`);
  }
  expect(await lab.nft('h1', 'list table bridge theirs')).toBe(theirs);

  // As a host's own firewall is loaded.
  await lab.nft('h1', `flush ruleset; ${foreignTable}`);
  await web.untilOnly(9001);
  await web.expectFiltered('after a flush');
  await web.expectConnected('after a flush');
  expect(await lab.nft('h1', 'list table bridge theirs')).toBe(theirs);
  expect(guest.count(`address ${cards.eth0.ip}`)).toBe(1);
  expect(lab.daemonExits).toEqual([]);
});

test.runIf(isRoot)(
  'has the newest rules from the first packet after a failover',
  async ({ signal }) => {
    const web = await startWeb(signal, '--affinity h1,h2,required=yes');
    const { lab, guest } = web;
    await lab.untilProtected('web');
    await lab.cutPower('h1');
    const log = () => readFileSync(lab.cluster.host('h2').log, 'utf8');
    await expect.poll(() => log().includes('its prestarted guest is ready'), patiently).toBe(true);
    await openOnly(web, 9002);
    web.expectFromNow(9002);
    await guest.reports(`address ${cards.eth0.ip}`, 2);
    await web.expectFiltered('after a change while it was prestarted');

    // h1 is off when this group is made, and returns only when the guest has no other host.
    await lab.api('POST /v1/firewall-groups', { body: { name: 'late', rules: rulesWith(9001) } });
    await lab.cli('vm set web --set-nic firewall=late');
    await web.untilOnly(9001);
    await lab.untilProtected('web');
    await lab.cutPower('h2');
    await lab.powerOn('h1');
    await guest.reports(`address ${cards.eth0.ip}`, 3);
    await web.expectFiltered('on a host that has missed its group');
    expect(lab.daemonExits).toEqual([]);
  },
);
