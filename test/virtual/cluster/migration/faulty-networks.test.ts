// VMs avoid and leave a host whose guest network is cut off, or that has lost its storage link.

import { afterEach, describe, expect, it } from 'vitest';
import type { Ha, HaStorage } from '../../../../src/ha/api.ts';
import { createHa } from '../../../../src/ha/ha.ts';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { healthyLink } from '../../../../src/model/link-health.ts';
import type { NetworkFault } from '../../../../src/model/network/guest-networks.ts';
import type { OperationKind } from '../../../../src/model/operations/conflicts.ts';
import { Control } from '../../../../src/model/operations/control.ts';
import type { VmRunner } from '../../../../src/runner/api.ts';
import { GiB, MiB, MigrationCluster, slowly } from './migration-cluster.ts';

const br0: NetworkFault = { bridge: 'br0', cause: 'no-uplink' };
const br1: NetworkFault = { bridge: 'br1', cause: 'down' };
const vlan20: NetworkFault = { bridge: 'br0', vlan: 20, cause: 'unheard' };
const nics = [{ bridge: 'br0' }];

const modules = new Map<string, { ha: Ha; storage: HaStorage; runner: VmRunner }>();
let cluster: MigrationCluster;
afterEach(() => cluster.assertSafe());

/** Sets the faults that host-N announces. */
function announce(number: number, ...networkFaults: NetworkFault[]): void {
  const { virtual } = cluster.at(number);
  const { networkFaults: _, ...rest } = virtual.capabilities;
  virtual.capabilities = { ...rest, ...(networkFaults.length > 0 && { networkFaults }) };
}

function loseLink(number: number): void {
  const { storage } = modules.get(`host-${number}`)!;
  Object.assign(storage, { linkHealth: () => ({ ...healthyLink, hasLostLink: true }) });
}

async function create(name: string, more: Partial<VmRequest> = {}, on?: number) {
  const { manager } = cluster.at(1);
  const disks = [{ sizeBytes: MiB }];
  await cluster.wait(manager.createVm({ name, memoryBytes: 96 * MiB, disks, nics, ...more }));
  return cluster.wait(manager.startVm(name, on ? { on: hostId(`host-${on}`) } : {}));
}

async function setUp(vms: Record<string, Partial<VmRequest> & { on: number }>) {
  cluster = await MigrationCluster.with(
    {},
    {
      hosts: 3,
      parts: () => ({
        createHa(options) {
          const ha = createHa(options);
          modules.set(options.self, { ha, storage: options.storage, runner: options.runner });
          return ha;
        },
      }),
    },
  );
  const bridges = ['br0', 'br1'];
  for (const { virtual } of cluster.machines)
    virtual.capabilities = { ...virtual.capabilities, bridges, vlanBridges: bridges };
  await cluster.run(1500);
  for (const [name, { on, ...rest }] of Object.entries(vms)) await create(name, rest, on);
  await cluster.run(1500);
}

function stayOf(name: string, via = 3) {
  return modules.get(`host-${via}`)!.ha.migrations.networkStay(cluster.at(via).manager.vm(name).id);
}

const warnings = () =>
  cluster
    .at(1)
    .manager.status()
    .warnings.filter(({ code }) => code.startsWith('network-'));
const where = (...names: string[]) => names.map((name) => cluster.running(name).join());

describe('a fault that takes only some traffic', () => {
  const noIpv6: NetworkFault = { bridge: 'br0', cause: 'firewall', ipVersion: 6 };
  const noJumbo: NetworkFault = { bridge: 'br0', vlan: 0, cause: 'mtu', mtu: 1501 };

  it('moves nothing if all hosts have it, and hides no other fault', async () => {
    await setUp({ web: { on: 1 } });
    for (const number of [1, 2, 3]) announce(number, noIpv6);
    await cluster.run(15_000);
    expect(where('web')).toEqual(['host-1']);
    expect(warnings()).toMatchObject([
      {
        code: 'network-down',
        text: expect.stringContaining("loses its IPv6 traffic in the host's firewall on all hosts"),
      },
    ]);
    announce(1, br0);
    announce(2, { bridge: 'br0', cause: 'firewall' });
    await cluster.untilOn('web', 3, 15_000);
  });

  it('of the MTU moves only the VMs with larger cards, and only when its host is known', async () => {
    await setUp({ web: { on: 1 } });
    for (const { virtual } of cluster.machines)
      virtual.capabilities = { ...virtual.capabilities, bridgeMtus: { br0: 9000 } };
    await cluster.run(1500);
    await create('jumbo', { nics: [{ bridge: 'br0', mtu: 9000 }] }, 1);
    announce(1, { ...noJumbo, isUnlocated: true });
    await cluster.run(15_000);
    expect(warnings()).toMatchObject([{ text: expect.stringContaining('which affects 1 VM') }]);
    expect([where('jumbo'), stayOf('jumbo')?.cause]).toEqual([['host-1'], 'everywhere']);
    for (const number of [1, 2]) announce(number, noJumbo);
    await cluster.untilOn('jumbo', 3, 15_000);
    expect(where('web')).toEqual(['host-1']);
  });
});

describe('placement', () => {
  it('takes a faulty host last for a start and a failover, and never refuses it', async () => {
    const affinity = { hosts: ['host-2'] };
    await setUp({});
    announce(2, vlan20);
    announce(1, br1);
    await cluster.run(1500);
    await create('plain', { affinity });
    await create('tagged', { affinity, nics: [{ bridge: 'br0', vlan: 20 }, { bridge: 'br1' }] });
    expect(where('plain', 'tagged')).toEqual(['host-2', 'host-3']);
    announce(1);
    await cluster.run(1500);
    cluster.at(3).crash();
    await cluster.untilOn('tagged', 1, 15_000);
    await cluster.at(3).boot();
    for (const number of [1, 2, 3]) announce(number, br0);
    await cluster.run(3000);
    expect((await create('last', { affinity })).warning).toContain(
      'br0 on host-2 has lost its uplink',
    );
    expect(where('last')).toEqual(['host-2']);
  });

  it('lets maintenance wait for a working host, and obeys a user', async () => {
    await setUp({ web: { on: 1, affinity: { hosts: ['host-2'] } } });
    const { manager } = cluster.at(1);
    announce(2, br0);
    await cluster.run(1500);
    await cluster.outcome((await cluster.migrate('web'))[0]);
    expect(where('web')).toEqual(['host-3']);
    announce(1, br0);
    await cluster.wait(manager.maintenance.set('host-3', { on: true }));
    await cluster.run(8000);
    expect((await cluster.wait(manager.maintenance.status('host-3'))).vms).toMatchObject([
      { state: 'blocked', problem: expect.stringContaining('br0 on host-2 has lost its uplink') },
    ]);
    const [forced] = await cluster.migrate('web', 2);
    expect(forced).toMatchObject({ warning: expect.stringContaining('VM web is cut off') });
    await cluster.outcome(forced);
    expect(where('web')).toEqual(['host-2']);
  });

  it('gathers a group where its networks work, and refuses that host for balancing', async () => {
    await setUp({ big: { on: 2, nics: [], memoryBytes: GiB }, web: { on: 3 } });
    const { manager } = cluster.at(1);
    announce(2, br0);
    await cluster.run(1500);
    const { migrations } = modules.get('host-1')!.ha;
    expect(migrations.refusal(manager.vm('web').id, hostId('host-2'), 'balance')).toContain('br0');
    for (const name of ['big', 'web'])
      await cluster.wait(manager.changeVm(name, { together: 'g' }));
    await cluster.run(20_000);
    expect(await cluster.history()).toEqual(['big host-2>host-3 rule completed']);
  });

  it('gives a queued migration another target when its own becomes faulty', async () => {
    const vm = { on: 1, affinity: { hosts: ['host-2'] } };
    await setUp({ a: vm, b: vm, c: vm });
    for (const name of ['a', 'b', 'c']) await cluster.migrate(name, undefined, slowly);
    announce(2, br0);
    await cluster.untilOn('c', 3, 20_000);
    expect(await cluster.history()).toContain('c host-1>host-3 user completed');
  });
});

describe('a fault of one host', () => {
  it('moves the VMs that it concerns within 7 s, with their groups and within their rules', async () => {
    const tagged = [{ bridge: 'br0', vlan: 20 }];
    await setUp({
      web: { on: 2, nics: tagged, together: 'g', separate: 'x', separateRequired: true },
      mate: { on: 2, nics: [], together: 'g' },
      rival: { on: 1, nics: [], separate: 'x', separateRequired: true },
      plain: { on: 2 },
      fixed: { on: 2, nics: tagged, whenNetworkFails: 'stay' },
      tied: { on: 2, nics: tagged, affinity: { hosts: ['host-2'], required: true } },
    });
    await cluster.run(3000);
    announce(2, vlan20, br1);
    await cluster.run(4000);
    expect(stayOf('web')?.cause).toBe('delay');
    await cluster.run(3000);
    expect(await cluster.history()).toHaveLength(2);
    await cluster.run(10_000);
    expect(await cluster.history()).toEqual([
      'web host-2>host-3 network completed',
      'mate host-2>host-3 network completed',
    ]);
    expect(cluster.boots('web')).toBe(1);
    expect([stayOf('plain'), stayOf('fixed')?.cause, stayOf('tied')]).toEqual([
      null,
      'opted-out',
      { cause: 'refused', text: expect.stringContaining('affinity') },
    ]);
    expect(warnings().map(({ text }) => text)).toEqual([
      expect.stringMatching(
        /^VLAN 20 of bridge br0 on host-2 does not reach the other hosts, which cuts off 2 VMs. VM fixed is not migrated: it is set to stay.* VM tied is not migrated: .*affinity/,
      ),
    ]);
    const { why } = cluster.at(3).manager;
    expect(await cluster.wait(why.host('host-2'))).toMatchObject({
      takesVms: 'limited',
      findings: [{ reason: 'network-faulty' }],
    });
    expect((await cluster.wait(why.vm('tied'))).findings[1]).toMatchObject({
      reason: 'network-faulty',
      details: [expect.stringContaining('affinity')],
    });
  });

  it('does not trade one fault for another', async () => {
    await setUp({ web: { on: 1, nics: [{ bridge: 'br0' }, { bridge: 'br1' }] } });
    announce(1, br0);
    announce(2, br1);
    announce(3, br1);
    await cluster.run(12_000);
    expect(stayOf('web')?.cause).toBe('no-target');
    announce(1, br0, br1);
    await cluster.run(12_000);
    expect(await cluster.history()).toEqual([expect.stringContaining('network completed')]);
  });

  it('moves nothing while HA is disarmed, and at once under a new master', async () => {
    await setUp({ web: { on: 2 } });
    const { settings } = cluster.at(2).host!;
    await cluster.wait(settings.set('disarmed', { since: 0, until: null }));
    announce(2, br0);
    await cluster.run(10_000);
    expect(stayOf('web')).toEqual({ cause: 'standstill', text: 'HA is disarmed' });
    cluster.at(1).crash();
    await cluster.run(4000);
    await cluster.wait(settings.set('disarmed', null));
    await cluster.untilOn('web', 3, 5000);
  });

  it('cancels the queued migrations when it ends', async () => {
    const vm = { on: 2, memoryBytes: 2 * GiB };
    await setUp({ a: vm, b: vm, c: vm });
    announce(2, br0);
    await cluster.until(() => cluster.at(1).manager.status().migrations.length === 3, 10_000, 100);
    announce(2);
    await cluster.run(15_000);
    const outcomes = (await cluster.history()).map((line) => line.replace(/.* /, ''));
    expect(outcomes.sort()).toEqual(['cancelled', 'completed', 'completed']);
  });

  it('moves nothing while it comes and goes', async () => {
    await setUp({ web: { on: 2 } });
    for (const ms of [3000, 3000, 10_000, 10_000]) {
      announce(2, br0);
      await cluster.run(ms);
      if (ms > 3000) expect(stayOf('web')?.cause).toBe('flapping');
      announce(2);
      await cluster.run(2000);
    }
    expect(await cluster.history()).toEqual([]);
    await cluster.run(120_000);
    expect(cluster.at(1).events.filter(({ text }) => text.includes('br0'))).toMatchObject([
      { type: 'host.networkFailed' },
      { type: 'host.networkRestored' },
    ]);
  });

  it('delays a failback by five minutes', async () => {
    await setUp({ web: { on: 2, affinity: { hosts: ['host-2'], failback: true } } });
    announce(2, br0);
    await cluster.run(15_000);
    announce(2);
    await cluster.run(290_000);
    expect(await cluster.history()).toEqual([expect.stringContaining('network completed')]);
    await cluster.untilOn('web', 2, 20_000);
  });

  it('empties a host that has lost its storage link, and places nothing there', async () => {
    await setUp({
      a: { on: 2, whenNetworkFails: 'stay' },
      b: { on: 2, nics: [] },
      tied: { on: 2, affinity: { hosts: ['host-2'], required: true } },
    });
    loseLink(2);
    await cluster.run(15_000);
    await create('c', { memoryBytes: GiB, affinity: { hosts: ['host-2'] } });
    expect(where('a', 'b', 'c')).not.toContain('host-2');
    expect([cluster.boots('a'), cluster.boots('b')]).toEqual([1, 1]);
    const { manager } = cluster.at(1);
    const detour = manager.status().warnings.find(({ code }) => code === 'storage-detour');
    expect(detour?.text).toMatch(/VM tied is not migrated: .*affinity/);
    expect((await cluster.wait(manager.why.vm('tied'))).findings[1]?.reason).toBe(
      'storage-link-lost',
    );
  });
});

describe('a migration that a fault overtakes', () => {
  const crawling = { bandwidthBytesPerSecond: MiB };

  it("loses the user's or the cluster's limit if its guest is cut off, and passes limited ones", async () => {
    const other = { on: 2, nics: [] };
    await setUp({ web: { on: 2 }, db: { on: 2 }, a: other, b: other });
    await cluster.wait(cluster.at(1).manager.migrations.setDefaults(crawling));
    const [first] = await cluster.migrate('web', 3, crawling);
    for (const name of ['a', 'b']) await cluster.migrate(name, 3);
    await cluster.run(6000);
    announce(2, br0);
    await cluster.run(12_000);
    expect(where('web', 'db', 'a', 'b').map((it) => it === 'host-2')).toEqual([
      false,
      false,
      true,
      true,
    ]);
    const outcome = await cluster.outcome(first);
    expect([outcome.phase, outcome.bandwidthBytesPerSecond]).toEqual(['completed', undefined]);
  });

  it('fails if its target gets a fault, unless that was known when it was chosen', async () => {
    await setUp({ a: { on: 1 }, b: { on: 1 }, c: { on: 1 } });
    for (const name of ['a', 'b', 'c']) await cluster.migrate(name, 2, crawling);
    announce(2, br0);
    await cluster.run(9000);
    const failed = { phase: 'failed', error: 'bridge br0 on host-2 has lost its uplink' };
    expect(await cluster.wait(cluster.at(1).manager.migrations.list())).toMatchObject([
      failed,
      failed,
      failed,
    ]);
    const [known] = await cluster.migrate('a', 2, slowly);
    expect((await cluster.outcome(known)).phase).toBe('completed');
  });
});

describe('a busy VM', () => {
  /** The work lasts until it is cancelled. */
  function occupy(name: string, kind: OperationKind) {
    const control = new Control({ task: `host-2.${name}` });
    const { operations } = modules.get('host-2')!.runner;
    operations
      .run(
        cluster.at(2).manager.vm(name).id,
        kind,
        control,
        ({ onCancel }) => new Promise(onCancel),
      )
      .catch(() => undefined);
    return control;
  }

  it('is waited for if its work cannot begin again, or if it is not cut off', async () => {
    await setUp({ web: { on: 2 }, db: { on: 2, nics: [] } });
    const controls = [occupy('web', 'diskMove'), occupy('db', 'backup')];
    announce(2, br0);
    loseLink(2);
    await cluster.run(15_000);
    const { manager } = cluster.at(3);
    const texts = manager
      .status()
      .warnings.map(({ text }) => text)
      .join();
    for (const [name, work] of [
      ['web', 'a disk is being moved'],
      ['db', 'it is being backed up'],
    ]) {
      const command = `holdfast task cancel host-2.${name}`;
      expect(texts).toContain(
        `VM ${name} is not migrated yet: ${work} (task host-2.${name}); \`${command}\``,
      );
      const { findings } = await cluster.wait(manager.why.vm(name));
      expect(findings[0]?.actions[0]?.command).toBe(command);
      expect(findings[1]?.details).toEqual([expect.stringContaining(work)]);
    }
    for (const control of controls) control.cancel();
    await cluster.run(4000);
    expect(where('web', 'db')).not.toContain('host-2');
  });
});

it.each([
  [{ bridge: 'br0', cause: 'down' }, { bridges: ['br1'] }],
  [{ bridge: 'br0', vlan: 20, cause: 'down' }, { vlanBridges: [] }],
])('reports no repair when the last guest leaves a broken bridge: %j', async (fault, lack) => {
  await setUp({ web: { on: 2, nics: [{ bridge: 'br0', vlan: 20 }] } });
  const { virtual } = cluster.at(2);
  const sound = virtual.capabilities;
  const repairs = () => cluster.at(1).events.filter(({ type }) => type === 'host.networkRestored');
  virtual.capabilities = { ...sound, ...lack, networkFaults: [fault] };
  await cluster.until(() => /^host-[13]$/.test(where('web').join()), 15_000, 100);
  announce(2);
  await cluster.run(3000);
  expect(repairs()).toEqual([]);
  virtual.capabilities = sound;
  await cluster.run(3000);
  expect(repairs()).toMatchObject([{ text: expect.stringContaining('has ended') }]);
});

it('moves nothing when a switch takes its ports down and up one by one', async () => {
  await setUp({ a: { on: 1 }, b: { on: 2 }, c: { on: 3 } });
  await cluster.run(6000);
  for (const number of [1, 2, 3]) {
    announce(number, br0);
    await cluster.run(4000);
  }
  await cluster.run(10_000);
  expect(stayOf('a')?.cause).toBe('everywhere');
  expect(warnings()).toMatchObject([
    { code: 'network-down', fix: expect.stringContaining('switch') },
  ]);
  for (const number of [1, 2, 3]) {
    announce(number);
    await cluster.run(20_000);
    if (number === 1) expect(stayOf('c')?.cause).toBe('unsteady');
  }
  expect(await cluster.history()).toEqual([]);
});
