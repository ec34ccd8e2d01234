import { expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import type { StepName } from '../../../../src/model/qualification/steps.ts';
import { VirtualHostNetwork } from '../../../../src/simulator/world/host-network.ts';
import { fastDevices, GiB } from '../../../support/cluster.ts';
import { findingsOf, harmlessSteps, qualifiable } from '../../../support/qualification.ts';

type Site = Awaited<ReturnType<typeof qualifiable>>;

const measuring: StepName[] = ['links', 'devices', 'processors', 'networks', 'doctor'];
const networks = [{ bridge: 'br0', vlan: 30 }];
const devices = [{ ...fastDevices[0], diskBytes: 64 * GiB }];
const nvmeOf = ({ host }: Site) => host(2).virtual.device('nvme').disk;

/** What is planted, and the outcome and the findings that follow. */
const faults: Record<string, [plant: (site: Site) => unknown, ...expected: string[]]> = {
  'a slow device': [
    (site) => Object.assign(nvmeOf(site), { slowerByMs: 8 }),
    'passed',
    'device-slow 2/2',
  ],
  'a full device': [(site) => Object.assign(nvmeOf(site), { isFull: true }), 'incomplete'],
  'a failed device': [
    (site) => Object.assign(nvmeOf(site), { isFailed: true }),
    'failed',
    'device-unusable 2/2',
  ],
  'a hung main device of the leader': [
    ({ host }) => Object.assign(host(1).disk, { slowerByMs: 1e9 }),
    'failed',
    'device-unusable 1/1',
  ],
  'a slow host': [
    ({ hardware }) => Object.assign(hardware(3), { compressedBytesPerSecond: 2e7 }),
    'passed',
    'host-slow 3',
  ],
  'a slow port': [
    ({ cluster, host }) => cluster.world.storageNetwork.portBytesPerSecond.set(host(2).name, 1e6),
    'passed',
    'link-slow 2',
  ],
  'a cut link': [
    ({ cluster }) => cluster.world.block('storage', 'host-2', 'host-3'),
    'failed',
    'link-down 2,3',
  ],
  'a larger MTU of one host': [
    ({ hardware }) => Object.assign(hardware(2), { mtu: 9000 }),
    'passed',
    'link-mtu 2',
  ],
  'a switch port without jumbo frames': [
    ({ cluster, hardware }) => {
      for (const host of [1, 2, 3]) hardware(host).mtu = 9000;
      hardware(3).switchMtu = 1500;
      cluster.world.dropLargeFrames('storage', 'host-3');
    },
    'failed',
    'link-mtu 3',
  ],
  'a missing VLAN': [
    ({ hardware }) => hardware(3).missingVlans.add(30),
    'failed',
    'network-missing 3',
  ],
};

it.each(Object.entries(faults))('reports %s, and nothing else', async (_, [plant, ...expected]) => {
  const site = await qualifiable({ devices });
  plant(site);
  await site.cluster.run(3000);
  const result = await site.qualify({ only: measuring, networks });
  expect([result.report.outcome, ...findingsOf(result)]).toEqual(expected);
});

it('does not report a link that was repaired just before the run', async () => {
  const { cluster, qualify } = await qualifiable();
  cluster.world.isolate('storage', 'host-3');
  await cluster.run(20_000);
  cluster.world.heal('storage');
  const result = await qualify({ only: ['links'] });
  expect([result.report.outcome, ...findingsOf(result)]).toEqual(['passed']);
});

it('finds a missing VLAN that only the uplinks name', async () => {
  const { cluster, host, hardware, qualify } = await qualifiable();
  new VirtualHostNetwork(host(2).virtual, cluster.world).kept.br0.vlans = ['20', '30'];
  host(2).virtual.restartDaemon();
  await cluster.run(8000);
  hardware(3).missingVlans.add(30);
  const result = await qualify({ only: ['networks'] });
  expect(findingsOf(result)).toEqual(['network-missing 3']);
  expect(result.report.networks.map(({ vlan }) => vlan)).toEqual([0, 20, 30]);
});

it('finds a VLAN that is missing between two switches, beside one that a port lacks', async () => {
  const { hardware, qualify } = await qualifiable({ hosts: 5 });
  const localVlans = new Set([30]);
  for (const number of [3, 5]) Object.assign(hardware(number), { localVlans });
  hardware(1).missingVlans.add(20);
  const result = await qualify({
    only: ['networks'],
    networks: [...networks, { bridge: 'br0', vlan: 20 }],
  });
  expect(result.report).toMatchObject({
    outcome: 'failed',
    findings: [
      { text: 'Bridge 1, VLAN 20: frames of host 1 reach no other host.' },
      { hosts: [3, 5], text: expect.stringContaining('VLAN 30: the network is split') },
    ],
  });
  expect(result.report.networks.map(({ missing }) => missing)).toEqual([[], [1], [3, 5]]);
});

it('reports a test guest that has stopped between its steps', async () => {
  const { cluster, host, begin, until, end } = await qualifiable();
  const id = await begin({ only: ['migration', 'snapshot'] });
  await until(id, ({ report }) => report.guests.length === 3);
  const idle = host(1)
    .manager.vms()
    .find((it) => it.host === 'host-2');
  await cluster.wait(host(1).manager.stopVm(idle.id, true));
  expect(findingsOf(await end(id))).toEqual(['step-failed 2']);
});

it('reports a dead host once, and tests the others', async () => {
  const { cluster, host, qualify, leftovers } = await qualifiable();
  host(3).crash();
  await cluster.run(5000);
  const result = await qualify({ only: harmlessSteps });
  expect([findingsOf(result), leftovers()]).toEqual([['host-silent 3'], []]);
  expect(result.report.migrations).toHaveLength(2);
});

it('blames neither links nor devices for a host that dies in the run', async () => {
  const { cluster, host, begin, end } = await qualifiable({ devices });
  const id = await begin({ only: measuring });
  await cluster.run(200);
  host(3).crash();
  expect(findingsOf(await end(id))).toEqual(['host-silent 3']);
});

it('finds one slow port among 16 hosts', async () => {
  const { cluster, host, qualify } = await qualifiable({ hosts: 16 });
  cluster.world.storageNetwork.portBytesPerSecond.set(host(10).name, 4e8);
  const result = await qualify({ only: ['links', 'devices', 'networks'] });
  expect([findingsOf(result), result.report.links.length]).toEqual([['link-slow 10'], 64]);
});

it('reports guests that read wrong data or do not answer', async () => {
  const { hardware, qualify, leftovers } = await qualifiable({ hosts: 2, writeIntervalMs: 5000 });
  hardware(1).guestFault = 'wrongData';
  hardware(2).guestFault = 'silent';
  const result = await qualify({ only: ['guests'] });
  expect([findingsOf(result), leftovers()]).toEqual([['data-wrong 1', 'step-failed 2'], []]);
});

it('keeps names, addresses, paths and serial numbers out of the report', async () => {
  const site = await qualifiable({ devices });
  const text = 'host-2 at 192.0.2.12 has S64HNE0R201 in /var/lib/holdfast';
  site.hardware(2).findings.push({ check: 'raid', status: 'failed', text, fix: text });
  site.host(3).virtual.startFailure = new HoldfastError('guest-failed', text, { hint: text });
  nvmeOf(site).pull();
  const result = await site.qualify({ only: harmlessSteps, networks });
  expect(findingsOf(result)).toEqual(['device-unusable 2/2', 'doctor 2', 'step-failed 3']);
  expect(JSON.stringify(result.report)).not.toMatch(
    /host-\d|192\.0\.2|S64HNE|\/var|nvme|br0|qualify-|virtual|seed-/,
  );
  expect(result.legend.details.filter((one) => one.text.includes(text))).toHaveLength(2);
});

it('says what doctor has found, once for each cause', async () => {
  const site = await qualifiable();
  const finding = { check: 'qemu', status: 'warning', text: 'In /etc', fix: 'Mend it.' } as const;
  for (const number of [1, 2, 3])
    site.hardware(number).findings.push({ ...finding, cause: 'no-2023-certificates' });
  site.hardware(2).findings.push({ ...finding, cause: 'no-swtpm' }, finding);
  site.hardware(3).findings.push({ ...finding, cause: 'constructor' });
  const { report, legend } = await site.qualify({ only: ['doctor'] });
  expect(report.findings.map(({ cause, text }) => `${cause}: ${text}`)).toEqual([
    expect.stringMatching(/^no-2023-certificates: .* lacks Microsoft's certificates of 2023/),
    'no-swtpm: On host 2, swtpm is missing, so VMs with a TPM cannot run.',
    expect.stringMatching(/^undefined: On hosts 2.* 3, `doctor` warns about QEMU/),
  ]);
  expect(legend.details.filter((it) => it.finding === 1)).toMatchObject([
    { text: 'host-1, host-2, host-3, qemu, warning: In /etc. Mend it.' },
  ]);
});

it('names the subject of a check that doctor could not finish', async () => {
  const site = await qualifiable();
  const hung = { check: 'mtu', status: 'failed', text: 'No result', fix: null } as const;
  site.hardware(2).findings.push({ ...hung, cause: 'check-failed' });
  expect((await site.qualify({ only: ['doctor'] })).report.findings).toMatchObject([
    { cause: 'check-failed', text: 'On host 2, `doctor` could not finish a check of the MTU.' },
  ]);
});

it.each([
  [600, []],
  [2000, ['lease-short 2']],
])('calls the profile fast unsafe after a stall of %d ms', async (stallMs, findings) => {
  const { host, begin, until, end } = await qualifiable({ cpus: [4, 4, 4] });
  const id = await begin({ disruptive: true, only: ['load'], loadMs: 10_000 });
  await until(id, ({ report }) => report.load?.samples.length === 1);
  host(2).virtual.stickThread('control', stallMs);
  const result = await end(id);
  expect([result.report.leases?.fastIsSafe, findingsOf(result)]).toEqual([false, findings]);
});
