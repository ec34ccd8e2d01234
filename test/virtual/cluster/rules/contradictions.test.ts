// Rules that contradict each other are refused when VMs are created, changed or planned.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { clusterWith, definition } from './support.ts';

const rivalOn = (...hosts: string[]) => ({
  separate: 'x',
  separateRequired: true,
  affinity: { hosts, required: true },
});

it('a contradiction is refused with its VMs and rules, and nothing is stored', async () => {
  const cluster = await clusterWith({ a: rivalOn('host-1'), b: rivalOn('host-1', 'host-2') });
  const { manager } = cluster.machine('host-2');
  await expect(cluster.wait(manager.createVm(definition('c', rivalOn('host-2'))))).rejects.toThrow(
    'a, b and c must run apart (anti-affinity group x), but may use only 2 hosts, host-1 and host-2',
  );
  await cluster.wait(manager.changeVm('a', { together: 'g' }));
  await expect(cluster.wait(manager.changeVm('b', { together: 'g' }))).rejects.toThrow(
    'a and b must run together (group g) and must run apart (anti-affinity group x)',
  );
  await expect(
    cluster.wait(manager.createVm(definition('c', { separateRequired: true }))),
  ).rejects.toThrow('no anti-affinity group');
  expect(manager.vms().map(({ name, spec }) => [name, spec.together])).toEqual([
    ['a', 'g'],
    ['b', undefined],
  ]);
});

it('a plan compares the rules as they will be in the end', async () => {
  const cluster = await clusterWith({ a: rivalOn('host-1'), b: rivalOn('host-2') });
  const { manager } = cluster.machine('host-2');
  const a = definition('a', { ...rivalOn('host-2'), separate: ['x'] });
  const alone = await cluster.wait(manager.planVms([a]));
  expect(alone).toMatchObject([{ action: 'refuse', refusals: [{ code: 'rule-violation' }] }]);
  const swapped = [a, definition('b', rivalOn('host-1'))];
  for (const { name, change, differences } of await cluster.wait(manager.planVms(swapped))) {
    expect(differences.map(({ key }) => key)).toEqual(['affinity']);
    await cluster.wait(manager.changeVm(name, change));
  }
  const again = await cluster.wait(manager.planVms(swapped));
  expect(again.map(({ action }) => action)).toEqual(['none', 'none']);
  expect(manager.vm('a').spec).toMatchObject({ separate: 'x' });
  expect(manager.vm('a').spec).not.toHaveProperty('skipRuleCheck');
});

it('the defaults of rules are not stored', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const { manager } = cluster.machine('host-1');
  const create = (rules: Parameters<typeof definition>[1]) =>
    cluster.wait(manager.createVm(definition('a', rules)));
  const affinity = { hosts: ['host-1'], ranks: { 'host-1': 0 }, failback: false };
  const { spec } = await create({ separate: ['x'], separateRequired: false, affinity });
  expect([spec.separate, spec.separateRequired, spec.affinity]).toEqual([
    'x',
    undefined,
    { hosts: ['host-1'] },
  ]);
});
