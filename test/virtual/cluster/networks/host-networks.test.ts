// `network apply` on machines whose wrong layout cuts them off from the cluster.

import { expect, it, vi } from 'vitest';
import { updateLimits } from '../../../../src/model/ha/update.ts';
import { VirtualHostNetwork } from '../../../../src/simulator/world/host-network.ts';
import { virtualSoftware } from '../../../../src/simulator/world/software.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

async function started(options = {}) {
  const cluster = new QuietCluster({ hosts: 3, writeIntervalMs: 2000, ...options });
  const networks = cluster.machines.map(({ virtual }) => {
    virtual.software = virtualSoftware(virtual, cluster.world.time);
    virtual.capabilities = { ...virtual.capabilities, bridges: ['br0'], vlanBridges: ['br0'] };
    return new VirtualHostNetwork(virtual, cluster.world);
  });
  await cluster.start();
  await cluster.runVm('web', 2);
  const at = (number = 1) => cluster.at(number).hostNetworks;
  const hosts = Object.fromEntries(
    networks.map(({ address }, index) => [`host-${index + 1}`, { br0: { addresses: [address] } }]),
  );
  /** The hosts' present layout, with these changes. */
  const fileWith = (br0 = {}, more = {}) => ({
    interfaces: {
      br0: { type: 'bridge', uplink: 'eno1', vlans: [], gateways: ['192.0.2.1'], ...br0 },
      ...more,
    },
    hosts,
  });
  const bonded = (...ports: string[]) =>
    fileWith({ uplink: 'bond0' }, { bond0: { type: 'bond', ports } });
  const begin = (request, via = 1) =>
    cluster.wait(at(via).begin({ hosts: ['host-2', 'host-3', 'host-1'], ...request }));
  const refusals = async (request) => (await cluster.wait(at().plan(request))).refusals;
  async function settled(limitMs = 200_000) {
    for (const endMs = cluster.now() + limitMs; cluster.now() < endMs; await cluster.run(2000)) {
      const now = await cluster.wait(at().status());
      if (!['running', 'cancelling'].includes(now.state)) return now;
    }
    throw new Error(`still at work: ${JSON.stringify(await cluster.wait(at().status()))}`);
  }
  const uplinks = () => networks.map(({ live }) => live['br0'].uplink);
  const untilTrial = () => cluster.until(() => networks[1].isOnTrial, 60_000, 50);
  function expectUnharmed(): void {
    expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-2'], 1]);
    expect(
      cluster
        .at(1)
        .hosts()
        .filter((it) => it.maintenance),
    ).toEqual([]);
    expect(networks.some((it) => it.isOnTrial)).toBe(false);
  }
  const warnings = () =>
    cluster
      .at(1)
      .status()
      .warnings.map(({ code }) => code);
  return {
    cluster,
    networks,
    at,
    fileWith,
    bonded,
    begin,
    refusals,
    settled,
    uplinks,
    untilTrial,
    expectUnharmed,
    warnings,
  };
}

it("keeps a bond's settings, after a trial that outlasts its up delay", async () => {
  const { cluster, networks, at, begin, settled, untilTrial, fileWith } = await started();
  const settings = { mode: 'active-backup', primary: 'eno2', upDelayMs: 60_000 };
  const bond0 = { type: 'bond', ports: ['eno1', 'eno2'], ...settings };
  const file = fileWith({ uplink: 'bond0' }, { bond0 });
  await begin({ file, hosts: ['host-2'] });
  await untilTrial();
  await cluster.run(60_000);
  expect(networks[1].isOnTrial).toBe(true);
  expect(await settled()).toMatchObject({ state: 'done' });
  expect((await cluster.wait(at().file())).hosts['host-2'].bond0).toEqual(bond0);
  const { primary: _, ...others } = bond0;
  const request = { file: fileWith({ uplink: 'bond0' }, { bond0: others }), hosts: ['host-2'] };
  expect((await cluster.wait(at().plan(request))).hosts[0].changes).toEqual([
    'bond0: change from bond of eno1, eno2 (active-backup, primary eno2, up delay 60000 ms) to bond of eno1, eno2 (active-backup, up delay 60000 ms)',
  ]);
});

it('adds a VLAN to all hosts and moves no guest, and keeps the VLAN that a VM uses', async () => {
  const { cluster, networks, at, begin, settled, refusals, expectUnharmed, fileWith } =
    await started();
  await begin({ vlans: { bridge: 'br0', add: [20, '21-22'] } });
  await expect(begin({ vlans: { bridge: 'br0', add: [30] } }, 3)).rejects.toThrow('being changed');
  await expect(cluster.wait(cluster.at(3).update.begin({}))).rejects.toThrow('being changed');
  expect(await settled()).toMatchObject({ state: 'done' });
  expect(networks.map(({ kept }) => kept['br0'].vlans)).toEqual([['20-22'], ['20-22'], ['20-22']]);
  expect(
    cluster.machines
      .flatMap(({ events }) => events)
      .filter(({ type }) => /migrat|maintenance/.test(type)),
  ).toEqual([]);
  expectUnharmed();

  const file = await cluster.wait(at().file());
  expect(file).toEqual(fileWith({ vlans: ['20-22'] }));
  expect(await cluster.wait(at().plan({ file }))).toMatchObject({ hosts: [], refusals: [] });

  await cluster.wait(
    cluster.at(1).createVm({
      name: 'db',
      memoryBytes: 96 * 2 ** 20,
      disks: [{ sizeBytes: 2 ** 20 }],
      nics: [{ bridge: 'br0', vlan: 21 }],
    }),
  );
  expect((await refusals({ file: fileWith({ vlans: [20] }) }))[0]).toEqual({
    path: ['interfaces', 'br0', 'vlans'],
    text: expect.stringContaining('would lose VLAN 21 of bridge br0, which VM db uses'),
  });
  expect(await refusals({ vlans: { bridge: 'br0', remove: [22] } })).toEqual([]);
  expect(await refusals({ vlans: { bridge: 'br9', add: [22] } })).toEqual([
    { path: [], text: 'no host has a bridge br9' },
  ]);
});

it('takes a network over only on request, and empties each host for that', async () => {
  const { cluster, networks, bonded, begin, settled, uplinks, expectUnharmed } = await started();
  for (const network of networks) network.isForeign = true;
  const file = bonded('eno1', 'eno2');
  await expect(begin({ file })).rejects.toThrow('br0 of host-2 is managed by ifupdown');
  await expect(begin({ vlans: { bridge: 'br0', add: [20] } })).rejects.toThrow('take it over');
  await begin({ file, takeOver: true });
  await cluster.until(() => networks[1].isOnTrial, 60_000, 50);
  expect(cluster.running('web')).not.toEqual(['host-2']);
  expect(await settled()).toMatchObject({ state: 'done' });
  expect(uplinks()).toEqual(['bond0', 'bond0', 'bond0']);
  expectUnharmed();
});

it('rolls a wrong bond back within a minute, and stops there', async () => {
  const {
    cluster,
    networks,
    at,
    bonded,
    begin,
    settled,
    uplinks,
    untilTrial,
    expectUnharmed,
    warnings,
  } = await started();
  await begin({ file: bonded('eno3') });
  await untilTrial();
  await cluster.until(() => !networks[1].isOnTrial, 60_000, 500);
  expect(await settled()).toMatchObject({
    state: 'failed',
    problem: expect.stringMatching(
      /^host-2 has rolled back: it no longer heard host-1, host-3 on the HA network/,
    ),
    hosts: [{ step: 'done', isKept: false }, { step: 'pending' }, { step: 'pending' }],
  });
  expect(uplinks()).toEqual(['eno1', 'eno1', 'eno1']);
  expect(warnings()).toContain('network-change-stopped');
  expectUnharmed();
  await cluster.wait(at().cancel());
  expect(warnings()).not.toContain('network-change-stopped');
});

it.each([
  [
    'a gateway that does not answer',
    { gateways: ['192.0.2.254'] },
    'host-2',
    'a router at 192.0.2.254',
  ],
  // The first host still uses small packets with the others.
  [
    'an MTU that the switch does not pass',
    { mtu: 9100 },
    'host-3',
    'host-2 at 192.0.2.12 with packets of 9100 bytes',
  ],
])('rolls back %s', async (_, br0, host, missed) => {
  const { fileWith, begin, settled, expectUnharmed } = await started();
  await begin({ file: fileWith(br0) });
  expect(await settled()).toMatchObject({
    state: 'failed',
    problem: `${host} has rolled back: it no longer heard ${missed}`,
  });
  expectUnharmed();
});

it.each([
  ['hangs', (machine) => machine.freezeDaemon(), (machine) => machine.thawDaemon()],
  ['is restarted', (machine) => machine.restartDaemon(), () => {}],
  ['loses its power', (machine) => machine.cutPower(), (machine) => machine.powerOn()],
])('keeps nothing if the host %s during its trial', async (_, harm, mend) => {
  const { cluster, networks, bonded, begin, settled, uplinks, untilTrial, expectUnharmed } =
    await started();
  await begin({ file: bonded('eno1', 'eno2') });
  await untilTrial();
  harm(cluster.machine('host-2').virtual);
  await cluster.until(() => !networks[1].isOnTrial, 60_000, 500);
  mend(cluster.machine('host-2').virtual);
  expect(await settled()).toMatchObject({
    state: 'failed',
    problem: expect.stringContaining('host-2 has rolled back'),
  });
  expect(uplinks()).toEqual(['eno1', 'eno1', 'eno1']);
  expectUnharmed();
});

it('rolls back when it is cancelled', async () => {
  const { cluster, at, bonded, begin, settled, uplinks, untilTrial, expectUnharmed } =
    await started();
  await begin({ file: bonded('eno1', 'eno2') });
  await untilTrial();
  await cluster.run(2000);
  await cluster.wait(at().cancel());
  expect(await settled()).toMatchObject({ state: 'cancelled', problem: null });
  await cluster.run(10_000);
  expect(uplinks()).toEqual(['eno1', 'eno1', 'eno1']);
  expectUnharmed();
});

it('begins no trial on a host whose maintenance was ended after it was emptied', async () => {
  const { cluster, bonded, begin, settled, uplinks, expectUnharmed } = await started();
  await begin({ file: bonded('eno3') });
  const { events } = cluster.machine('host-2');
  await cluster.until(
    () => events.some(({ details }) => details?.['step'] === 'trying'),
    60_000,
    10,
  );
  await cluster.wait(cluster.at(2).maintenance.set('host-2', { on: false }));
  expect(await settled()).toMatchObject({
    state: 'failed',
    problem: 'host-2 has not tried the change, because its maintenance was ended',
  });
  expect(uplinks()).toEqual(['eno1', 'eno1', 'eno1']);
  expectUnharmed();
});

it('does only what its plan has shown', async () => {
  const { cluster, networks, at, fileWith, begin, settled } = await started();
  const file = fileWith({ vlans: [20] });
  const { id } = await cluster.wait(at().plan({ file }));
  const edit = (index: number, vlans: string[]) => {
    networks[index].kept = {
      ...networks[index].kept,
      br0: { ...networks[index].kept['br0'], vlans },
    };
  };
  edit(0, ['30']);
  await expect(begin({ file, plan: id })).rejects.toThrow('have changed since the plan');
  await begin({ file });
  edit(2, ['40']);
  expect(await settled()).toMatchObject({
    problem: 'the network of host-3 has changed since the plan was made',
    nextStep: expect.stringContaining('host-2 kept the change'),
  });
});

it('refuses to take the quorum away while a host is down, even if downtime is allowed', async () => {
  const { cluster, bonded, begin } = await started();
  cluster.machine('host-3').virtual.cutPower();
  await cluster.run(8000);
  const file = bonded('eno1', 'eno2');
  await expect(begin({ file })).rejects.toThrow('host-3 does not answer');
  await expect(begin({ file, hosts: ['host-1'], allowDowntime: true })).rejects.toThrow(
    'without host-1',
  );
});

it('repairs a host that is cut off, from that host', async () => {
  const { cluster, networks, fileWith, begin, uplinks } = await started();
  const [network] = networks;
  network.kept = {
    eno3: { type: 'port', mac: null },
    br0: { ...network.kept['br0'], uplink: 'eno3' },
  };
  cluster.machine('host-1').virtual.cutPower();
  cluster.machine('host-1').virtual.powerOn();
  await cluster.run(8000);
  const request = { file: fileWith(), hosts: ['host-1'] };
  await begin({ ...request, allowDowntime: true });
  await cluster.until(() => network.keptChange !== null, updateLimits.blockedMs + 20_000, 500);
  await cluster.run(10_000);
  expect(uplinks()[0]).toBe('eno1');
  expect(await cluster.wait(cluster.at(2).hostNetworks.status())).toMatchObject({ state: 'done' });
  expect(
    cluster
      .at(2)
      .hosts()
      .filter((it) => it.maintenance),
  ).toEqual([]);
});

it('refuses what no trial would notice: a lost gateway, and filtering under guests that may tag', async () => {
  const { cluster, networks, fileWith, refusals } = await started();
  const { gateways: _, ...br0 } = fileWith().interfaces.br0;
  const [lost] = await refusals({ file: { ...fileWith(), interfaces: { br0 } } });
  expect(lost.text).toContain('would lose its default gateway');
  expect(await refusals({ file: fileWith({ gateways: [] }) })).toEqual([]);
  delete networks[0].kept['br0'].vlans;
  const disks = [{ sizeBytes: 2 ** 20 }];
  await cluster.wait(
    cluster
      .at(1)
      .createVm({ name: 'router', memoryBytes: 96 * 2 ** 20, disks, nics: [{ bridge: 'br0' }] }),
  );
  const [filtering] = await refusals({ vlans: { bridge: 'br0', add: [20] } });
  expect(filtering.text).toContain('br0 of host-1 filters no VLANs');
});

it('ends its maintenance although the first attempt fails', async () => {
  const { cluster, bonded, begin, settled, untilTrial, expectUnharmed } = await started();
  await begin({ file: bonded('eno1', 'eno2'), hosts: ['host-2'] });
  await untilTrial();
  const set = vi
    .spyOn(cluster.at(2).maintenance, 'set')
    .mockRejectedValueOnce(new Error('the turn was lost'));
  expect(await settled()).toMatchObject({ state: 'done' });
  expect(set).toHaveBeenCalledTimes(2);
  expectUnharmed();
});
