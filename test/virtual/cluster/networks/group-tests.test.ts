// Tests of several backups or standby VMs together, on private networks that go with their temporary VMs.

import { expect, it } from 'vitest';
import { isTestBridge } from '../../../../src/model/network/private-networks.ts';
import type { BridgeNic } from '../../../../src/model/vm/nic.ts';
import { type Site, SitePair } from '../standby/site-pair.ts';

const checks = { vmProblem: () => null, isSchedule: () => true };

const card = (vlan: number, last: number) => ({
  bridge: 'br0',
  vlan,
  filter: 'ip' as const,
  addresses: [`192.0.2.${last}`],
});

/** `web` starts after `db`, and shares one VLAN with it. `alone` has no card, and the lowest priority. */
async function started(): Promise<SitePair> {
  const pair = new SitePair();
  for (const site of [pair.first, pair.second]) {
    site.allowViolation('removed-by-user');
    for (const { virtual } of site.machines)
      virtual.capabilities = { ...virtual.capabilities, bridges: ['br0'], vlanBridges: ['br0'] };
  }
  return pair.start({
    alone: { priority: 'low' },
    db: { nics: [card(20, 2)], priority: 'lowest', checks: ['exec:true', 'tcp:5432'] },
    web: { nics: [card(20, 1), card(10, 3)], priority: 'high', after: ['db'], removalLock: true },
  });
}

const copiesIn = (site: Site) => site.manager.vms().filter(({ name }) => name.startsWith('test-'));
const testBridges = (site: Site) =>
  site.machines.map(({ virtual }) => virtual.capabilities.bridges.filter(isTestBridge).length);

function cardsOf(site: Site, prefix: string): BridgeNic[] {
  return site.manager.vms().find(({ name }) => name.startsWith(prefix))?.spec.nics as BridgeNic[];
}

const starts = {
  backup: ({ first }: SitePair, holdMs: number) =>
    [
      first,
      first.manager.backupTests.startGroup(
        { repository: 'shared', vms: ['alone', 'db', 'web'], holdMs },
        null,
      ),
    ] as const,
  standby: ({ second }: SitePair, holdMs: number) =>
    [
      second,
      second.manager.standbyTests.start({ all: true, privateNetwork: true, holdMs }, null),
    ] as const,
};

async function held(pair: SitePair, kind: keyof typeof starts) {
  const [site, beginning] = starts[kind](pair, 6000);
  const task = await pair.wait(beginning);
  const order = new Set<string>();
  await pair.run(60_000, () => {
    for (const { name, power } of copiesIn(site))
      if (power === 'running') order.add(name.split('-')[1]!);
    return order.size === 3;
  });
  await pair.run(3000);
  return { site, task, order: [...order] };
}

it('boots the copies in order, with their addresses, and with their VLANs apart', async () => {
  const pair = await started();
  for (const kind of ['backup', 'standby'] as const) {
    const { site, task, order } = await held(pair, kind);
    expect(order[0]).toBe('db');
    const [web, db] = [cardsOf(site, 'test-web'), cardsOf(site, 'test-db')];
    const identity = ({ mac, addresses }: BridgeNic) => [mac, addresses];
    expect(web.map(identity)).toEqual(cardsOf(site, 'web').map(identity));
    expect(web.map(({ bridge, vlan }) => [bridge === db[0]?.bridge, vlan])).toEqual([
      [true, undefined],
      [false, undefined],
    ]);
    expect(testBridges(site)).toEqual([2, 2, 2]);
    expect(site.manager.status().warnings.map(({ code }) => code)).not.toContain(
      'vm-duplicate-identity',
    );

    const { vms } = await pair.wait(site.result(Promise.resolve(task)));
    expect(vms.map(({ name, error }) => [name, error])).toEqual([
      ['db', null],
      ['web', null],
      ['alone', null],
    ]);
    expect(vms[0]?.notes[1]).toContain('has no way into a private network');
    await pair.run(1000);
    expect([copiesIn(site), testBridges(site)]).toEqual([[], [0, 0, 0]]);
  }

  const { site } = await held(pair, 'standby');
  site.machine('host-1').crash();
  await site.until(
    () => copiesIn(site).length + Math.max(...testBridges(site)) === 0,
    120_000,
    1000,
  );
});

it('gives a standby VM, and a restored one, the private network that its cluster lacks', async () => {
  const pair = await new SitePair().start({});
  const { first, second } = pair;
  const [{ bridge }, namesake] = [
    await pair.wait(first.manager.privateNetworks.create({ name: 'backend' })),
    await pair.wait(second.manager.privateNetworks.create({ name: 'backend' })),
  ];
  const nics = [{ privateNetwork: 'backend' }];
  for (const name of ['db', 'web']) {
    await pair.wait(
      first.manager.createVm({
        name,
        memoryBytes: 2 ** 27,
        disks: [{ sizeBytes: 2 ** 20 }],
        boot: 'counter',
        nics,
      }),
    );
    await pair.wait(first.backUp(name));
  }
  const { backups } = await first.machine('host-1').virtual.repositories!.list({ path: 'shared' });
  await pair.wait(
    second.result(
      second.manager.restores.asNewVm(
        backups[0]!.id,
        { repository: 'shared', identity: 'keep' },
        checks,
        null,
      ),
    ),
  );
  await pair.wait(second.manager.startVm('db', {}));
  const standby = { vm: 'web', repository: 'shared', bridges: { [bridge]: namesake.bridge } };
  await pair.wait(second.result(second.manager.standbys.add(standby, null)));
  const networks = await pair.wait(second.manager.privateNetworks.list());
  expect(
    Object.fromEntries(networks.map(({ kind, bridge, vms }) => [kind, [bridge, vms[0]?.name]])),
  ).toEqual({
    orphan: [bridge, 'db'],
    defined: [namesake.bridge, 'web'],
  });
});
