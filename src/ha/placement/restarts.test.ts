// The pure planning of restarts: its reasons, and hard rules at the size of the largest cluster.

import { expect, test } from 'vitest';
import { type HostId, hostId, vmId } from '../../model/ids.ts';
import type { Target } from './placement.ts';
import { type MissingVm, planRestarts } from './restarts.ts';

function targetsWith(...free: number[]): Target[] {
  const idle = { cpus: 8, usedCpus: 0, memoryBytes: 1000, running: [], reachableHosts: 3 };
  return free.map((freeMemoryBytes, at) => ({
    host: hostId(`h${at + 1}`),
    freeMemoryBytes,
    ...idle,
  }));
}

function missingOn(targets: readonly Target[]) {
  const reachedBy = new Set(targets.map(({ host }) => host));
  return (name: string, memoryBytes: number, more: Partial<MissingVm> = {}): MissingVm => ({
    ...{ vm: vmId(name), name, memoryBytes, cpus: 1, priority: 'medium', reachedBy, dataHosts: [] },
    ...more,
  });
}

test('each VM without a host has its reason', () => {
  const targets = targetsWith(10, 10);
  const vm = missingOn(targets);
  const rival = { separate: 'x', separateRequired: true };
  const missing = [
    vm('first', 1, { ...rival, priority: 'high' }),
    vm('second', 1, rival),
    vm('g1', 6, { together: 'g' }),
    vm('g2', 6, { together: 'g' }),
    vm('huge', 11),
    vm('hidden', 1, { reachedBy: new Set() }),
  ];
  const running = { vm: vmId('running'), name: 'running', separate: 'x', hosts: [hostId('h1')] };
  expect(Object.fromEntries(planRestarts(missing, targets, [running]))).toMatchObject({
    first: { host: 'h2' },
    second: { reason: 'rule', text: expect.stringMatching(/from first on h2.*from running on h1/) },
    g1: { reason: 'rule', text: expect.stringContaining('its group of 2 VMs needs 12 ') },
    g2: { reason: 'rule' },
    huge: { reason: 'capacity' },
    hidden: { reason: 'storage' },
  });
});

test('10,000 VMs in groups and with rivals get hosts, but for the rivals that outnumber the 64 hosts', () => {
  const targets = targetsWith(...Array.from({ length: 64 }, () => 900));
  const vm = missingOn(targets);
  const missing = Array.from({ length: 10_000 }, (_, at) => {
    if (at < 100) return vm(`v${at}`, 4, { separate: 'many', separateRequired: true });
    if (at < 5000) return vm(`v${at}`, 1 + (at % 8), { together: `g${Math.floor(at / 4)}` });
    return vm(`v${at}`, 1 + (at % 8), {
      separate: [`s${at % 500}`, 'soft'],
      separateRequired: false,
    });
  }).map((one, at) =>
    at >= 9000 ? { ...one, separate: `s${at % 500}`, separateRequired: true } : one,
  );
  const restarts = planRestarts(missing, targets, []);
  const hostsOf = (isChosen: (one: MissingVm) => boolean): (HostId | null | undefined)[] =>
    missing.filter(isChosen).map((one) => restarts.get(one.vm)?.host);
  expect(hostsOf(() => true).filter((host) => host === null)).toHaveLength(100 - 64);
  expect(new Set(hostsOf(({ separate }) => separate === 'many')).size).toBe(64 + 1);
  expect(new Set(hostsOf(({ together }) => together === 'g777')).size).toBe(1);
  const [one, other] = hostsOf(({ separate }) => separate === 's7');
  expect([other, ...hostsOf(({ separate }) => separate?.[0] === 's7')]).not.toContain(one);
});
