// A real guest uses its neighbour's MAC address, its neighbour's IP address and the cluster address. With the address
// filter it reaches nobody and draws nobody's traffic, before and after a failover. Without the filter it does both.
//
// @coveredBy test/machine/qemu/filter/address-filter.test.ts
// @coveredBy test/machine/qemu/network.test.ts

import { expect, test } from 'vitest';
import { announcement, datagram, everybody, type Sender } from './support/frames.ts';
import { patiently, type Talker, type TalkingLab, talkingLab } from './support/talking-lab.ts';

const thiefCard = { mac: '52:54:00:00:00:10', ip: '192.0.2.10' };
const neighbourCard = { mac: '52:54:00:00:00:20', ip: '192.0.2.20' };
const clusterIp = '192.0.2.100';
const port = 9001;

const thefts = {
  mac: { as: { ...thiefCard, mac: neighbourCard.mac }, victimIp: neighbourCard.ip },
  ip: { as: { ...thiefCard, ip: neighbourCard.ip }, victimIp: neighbourCard.ip },
  cluster: { as: { ...thiefCard, ip: clusterIp }, victimIp: clusterIp },
};

interface Segment {
  readonly lab: TalkingLab;
  readonly thief: Talker;
  /** The neighbour, the client, and the hosts that are up. */
  readonly others: readonly Talker[];
}

let sent = 0;
const newText = (): string => `text${++sent}`;
const broadcast = (from: Sender, text: string): string =>
  `frame eth0 ${datagram(from, everybody, port, text)}`;
const whoHas = (text: string, talkers: readonly Talker[]): string[] =>
  talkers.filter((talker) => talker.has(text)).map(({ name }) => name);

async function untilAllHave(text: string, talkers: readonly Talker[]): Promise<void> {
  await Promise.all(talkers.map((talker) => talker.reports(`heard ${text}`)));
}

/** Who gets a datagram that the client sends to this address. */
async function receiversAt(ip: string, { lab, thief, others }: Segment): Promise<string[]> {
  const [text, last] = [newText(), newText()];
  await lab.client.tell(`send ${port} ${ip} ${text}`, `send ${port} ${everybody.ip} ${last}`);
  await untilAllHave(last, [thief, ...others]);
  return whoHas(text, [thief, ...others]);
}

/** Returns whom the thief reaches from the stolen address, and who then gets the traffic of that address. */
async function steal({ as, victimIp }: (typeof thefts)['mac'], owner: string, segment: Segment) {
  const { lab, thief, others } = segment;
  // The owner's answer to a new ARP request undoes earlier thefts, in the client and in the bridges.
  await lab.onClient('ip', 'neigh', 'flush', 'dev', 'guests');
  await expect.poll(() => receiversAt(victimIp, segment), patiently).toEqual([owner]);
  const [forged, own] = [newText(), newText()];
  await thief.tell(
    `frame eth0 ${announcement(as)}`,
    broadcast(as, forged),
    broadcast(thiefCard, own),
  );
  await untilAllHave(own, others);
  return { reaches: whoHas(forged, others), trafficGoesTo: await receiversAt(victimIp, segment) };
}

async function holderOf({ lab, others }: Segment): Promise<string> {
  const holder = async () => (await lab.api('GET /v1/cluster/address')).holder;
  await expect.poll(holder, patiently).toBeOneOf(others.map(({ name }) => name));
  return holder();
}

async function expectNoTheft(segment: Segment): Promise<void> {
  const owners = { mac: 'neighbour', ip: 'neighbour', cluster: await holderOf(segment) };
  for (const [kind, owner] of Object.entries(owners)) {
    const outcome = await steal(thefts[kind], owner, segment);
    expect(outcome, kind).toEqual({ reaches: [], trafficGoesTo: [owner] });
  }
  await expect.poll(() => receiversAt(thiefCard.ip, segment), patiently).toEqual(['thief']);
}

async function expectTheft(segment: Segment): Promise<void> {
  const owners = { mac: 'neighbour', ip: 'neighbour', cluster: await holderOf(segment) };
  for (const [kind, owner] of Object.entries(owners)) {
    // A host's kernel ignores packets from its own address.
    const names = segment.others.map(({ name }) => name);
    const reaches = kind === 'cluster' ? names.filter((name) => name !== owner) : names;
    // Any frame of the owner's wins its MAC address back, so this may take another attempt.
    await expect
      .poll(() => steal(thefts[kind], owner, segment), { ...patiently, message: kind })
      .toEqual({ reaches, trafficGoesTo: ['thief'] });
  }
}

test.runIf(process.getuid() === 0)(
  "a filtered guest cannot use its neighbour's addresses or the cluster's, and an unfiltered one can",
  async ({ signal }) => {
    const lab = await talkingLab(signal, {
      guestArguments: ['holdfast.command=watch,eth0'],
      ui: true,
    });
    const create = (name: string, { mac, ip }: Sender, filter = '') =>
      lab.guest(name, `--disk 8MiB --nic bridge=br0,mac=${mac}${filter} --ip ${ip}/24`);
    const thief = await create('thief', thiefCard, `,filter=ip,ip=${thiefCard.ip}`);
    const neighbour = await create('neighbour', neighbourCard);
    await Promise.all([
      lab.cli('vm start thief neighbour --on h1'),
      lab.cli(`cluster address set ${clusterIp}/24`),
    ]);
    const [h1, ...survivors] = await Promise.all(['h1', 'h2', 'h3'].map(lab.stationOn));
    const after = { lab, thief, others: [neighbour, lab.client, ...survivors] };
    const before = { ...after, others: [...after.others, h1] };
    await thief.reports(`address ${thiefCard.ip}`);
    await neighbour.reports(`address ${neighbourCard.ip}`);
    await expectNoTheft(before);
    await lab.cli('vm migrate neighbour --to h2');
    await expectNoTheft(before);

    await lab.untilProtected('thief');
    await lab.cutPower('h1');
    await thief.reports(`address ${thiefCard.ip}`, 2);
    await expectNoTheft(after);
    // Whether or not the thief has come to its neighbour's host, this tries the other case.
    await lab.cli('vm migrate neighbour --to h3');
    await expectNoTheft(after);

    await lab.cli('vm set thief --set-nic filter=none');
    await expectTheft(after);
    expect(thief.count(`address ${thiefCard.ip}`)).toBe(2);
    expect(lab.daemonExits).toEqual([]);
  },
);
