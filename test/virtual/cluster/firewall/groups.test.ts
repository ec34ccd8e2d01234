// Edits of firewall groups, and how the copies in VMs follow them through failures.

import { expect, it } from 'vitest';
import { groupEntityTag } from '../../../../src/manager/network/firewall/editor.ts';
import { vmEntityTag } from '../../../../src/model/vm/entity-tag.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { addBridge, allow, cardWith, openPorts } from './rule-fixture.ts';

const disks = [{ sizeBytes: MiB }];

/** `web` runs on host-1 with the group `http`, which allows port 80. */
async function started(hosts = 3) {
  const cluster = new Cluster({ hosts, writeIntervalMs: 5000 });
  addBridge(cluster);
  await cluster.start();
  const on = (host: number) => cluster.machine(`host-${host}`).manager;
  await cluster.wait(on(2).firewall.create({ name: 'http', rules: [allow(80)] }));
  await cluster.runWeb({ disks, nics: cardWith('http') });
  const add = (port: number, host = 2) =>
    on(host).firewall.change('http', { addRule: { rule: allow(port) } });
  const warnings = (host: number) =>
    on(host)
      .status()
      .warnings.filter(({ code }) => code === 'firewall-behind');
  return { cluster, on, add, warnings };
}

it('has an edit in force when it returns, and leaves the entity tag of the VM alone', async () => {
  const { cluster, on, add } = await started();
  const tag = () => vmEntityTag(on(2).vm('web').id, on(2).vm('web').spec);
  const before = tag();
  expect((await cluster.wait(add(443))).behind).toEqual([]);
  expect(openPorts(cluster)).toEqual([80, 443]);
  expect(cluster.machine('host-2').events.at(-1)?.text).toContain('added "in allow tcp 443"');
  await cluster.wait(on(2).firewall.change('http', { name: 'www' }));
  expect(on(2).vm('web').spec.nics).toMatchObject(cardWith('www'));
  expect(tag()).toBe(before);
  await cluster.wait(on(3).changeVm('web', { description: 'a' }, { ifMatch: [before] }));
  await expect(cluster.wait(on(3).firewall.remove('www'))).rejects.toThrow('attached to VM web');
});

it('gives a VM that comes back from the recycle bin the present rules at once', async () => {
  const { cluster, on } = await started();
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  await cluster.wait(on(1).stopVm('web', { force: true }));
  await cluster.wait(on(1).discardVm('web', { user: 'ann' }));
  await cluster.wait(on(1).firewall.change('http', { rules: [allow(443)] }));
  await cluster.wait(on(1).bin.restore('web', {}));
  await cluster.wait(on(1).startVm('web', {}));
  expect(openPorts(cluster)).toEqual([443]);
});

it('loses no edit that races with others on other hosts', async () => {
  const { cluster, on, add } = await started();
  await cluster.wait(Promise.all([add(1, 1), add(2, 2), add(3, 3)]));
  expect(openPorts(cluster)?.toSorted()).toEqual([1, 2, 3, 80]);

  const { id, ...group } = on(1).firewall.show('http');
  const condition = { ifMatch: [groupEntityTag(id, group)] };
  const edits = [2, 3].map((it) => on(it).firewall.change(id, { rules: [allow(it)] }, condition));
  const creations = [2, 3].map((it) => on(it).firewall.create({ name: 'mail' }));
  for (const racing of [edits, creations]) {
    const outcomes = await cluster.wait(Promise.allSettled(racing));
    expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  }
});

it('applies an edit during a migration, on both ends', async () => {
  const { cluster, on, add } = await started();
  const request = { to: cluster.machine('host-3').name, bandwidthBytesPerSecond: 20 * MiB };
  await cluster.wait(on(1).migrations.start('web', request));
  await cluster.run(1000);
  expect((await cluster.wait(add(443))).behind).toEqual([]);
  expect([cluster.running('web'), openPorts(cluster)]).toEqual([['host-1'], [80, 443]]);
  await cluster.until(() => cluster.running('web')[0] === 'host-3', 60_000, 10);
  expect(openPorts(cluster)).toEqual([80, 443]);
});

it('fails over with its rules when all settings are lost, and keeps them', async () => {
  const { cluster, on } = await started();
  for (const machine of cluster.machines) {
    machine.crash();
    machine.virtual.config.settingsFile = machine.name === 'host-2' ? 'damaged' : null;
  }
  for (const host of ['host-2', 'host-3']) await cluster.machine(host).boot();
  await cluster.until(() => cluster.running('web').length > 0, 60_000);
  await cluster.wait(on(2).firewall.create({ name: 'http', rules: [allow(23)] }));
  await cluster.wait(on(2).changeVm('web', { nics: { nic0: cardWith('http')[0]! } }));
  await cluster.run(20_000);
  expect(openPorts(cluster)).toEqual([80]);
  expect(on(2).firewall.orphans()).toMatchObject([{ name: 'web', group: 'http' }]);

  await expect(cluster.wait(on(2).firewall.adopt('web', 'http'))).rejects.toThrow('other');
  await cluster.wait(on(2).firewall.adopt('web', 'http', { replace: true }));
  expect([openPorts(cluster), on(2).firewall.orphans()]).toEqual([[23], []]);
});

it('takes no older rules from settings that were put back, but the next edit', async () => {
  const { cluster, add } = await started();
  const { settingsFile } = cluster.machine('host-1').virtual.config;
  for (const port of [1, 2, 3, 4, 5, 6]) await cluster.wait(add(port));
  for (const machine of cluster.machines) {
    machine.crash();
    machine.virtual.config.settingsFile = settingsFile;
  }
  for (const machine of cluster.machines) await machine.boot();
  await cluster.run(40_000);
  expect(openPorts(cluster)).toHaveLength(7);
  await cluster.wait(add(443));
  expect(openPorts(cluster)).toEqual([80, 443]);
});

it('names the VMs beyond a split, and converges with the settings afterwards', async () => {
  const { cluster, on, add, warnings } = await started(4);
  await cluster.makeWeb({ name: 'off', disks, nics: cardWith('http') });
  cluster.world.partition('both', [['host-1', 'host-2', 'host-3'], ['host-4']]);
  await cluster.run(6000);
  await cluster.wait(add(1));
  await cluster.wait(add(2, 4));
  const { behind } = await cluster.wait(add(3, 4));
  expect(behind.map(({ name }) => name)).toEqual(['web', 'off']);
  await cluster.run(70_000);
  expect(warnings(4)).toMatchObject([{ text: expect.stringContaining('2 VMs') }]);
  expect([warnings(1), openPorts(cluster)]).toEqual([[], [80, 1]]);

  cluster.world.heal('both');
  await cluster.run(30_000);
  expect([warnings(4), openPorts(cluster)]).toEqual([[], [80, 2, 3]]);
  expect(on(1).firewall.show('http').vms).toMatchObject([{ isCurrent: true }, { isCurrent: true }]);
});

it("refuses a card's address as the cluster address", async () => {
  const { cluster, on } = await started();
  const nic0 = { filter: 'ip', addresses: ['192.0.2.96/28'] } as const;
  await cluster.wait(on(1).changeVm('web', { nicSecurity: { nic0 } }));
  await expect(cluster.wait(on(1).address.set('192.0.2.100/24'))).rejects.toThrow('nic0 of VM web');
});

it('gives a clone the same group, and keeps a VM that leaves a project from its edits', async () => {
  const { cluster, on } = await started();
  const { firewall, projects, tasks } = on(1);
  await cluster.wait(projects.create('shop', { networks: ['*'] }));
  await cluster.wait(firewall.create({ name: 'team', project: 'shop', rules: [allow(22)] }));
  const nicSecurity = { nic0: { firewall: { groups: ['team', 'http'] } } };
  await expect(cluster.wait(on(1).changeVm('web', { nicSecurity }))).rejects.toThrow('may use');
  await cluster.wait(on(1).changeVm('web', { project: 'shop', nicSecurity }));
  await cluster.wait(on(1).changeVm('web', { project: null }));
  await cluster.wait(firewall.change('team', { rules: [allow(23)] }));
  await cluster.wait(
    tasks.resultOf(await cluster.wait(on(1).cloneVm('web', { name: 'twin' }, null))),
  );
  await cluster.wait(on(1).startVm('twin', {}));
  await cluster.wait(firewall.change('http', { rules: [allow(443)] }));
  await cluster.run(20_000);
  expect([openPorts(cluster), openPorts(cluster, 'twin')]).toEqual([
    [22, 443],
    [22, 443],
  ]);
  await expect(cluster.wait(projects.remove('shop'))).rejects.toThrow('has firewall groups');
});

it('says that a card from a snapshot drops all traffic in place of a group that is gone', async () => {
  const { cluster, on } = await started();
  const result = (task) => cluster.wait(task.then((begun) => on(2).tasks.resultOf(begun)));
  await cluster.wait(on(2).stopVm('web', { force: true }));
  await result(on(2).snapshots.create('web', { name: 'a' }, null));
  await cluster.wait(on(2).changeVm('web', { nics: { nic0: null } }));
  await cluster.wait(on(2).firewall.remove('http'));
  const note = expect.stringMatching(/lost-\w+ drops all traffic/);
  expect(
    (await result(on(2).cloneVm('web', { name: 'copy', snapshot: 'a' }, null))).notes,
  ).toContainEqual(note);
  expect((await result(on(2).snapshots.revert('web', 'a', false, null))).notes).toEqual([note]);
});
