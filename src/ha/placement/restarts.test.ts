// The reasons that a prediction gives for VMs without a host.

import { expect, test } from 'vitest';
import { hostId, vmId } from '../../model/ids.ts';
import { type MissingVm, refusedRestarts } from './restarts.ts';

function vm(name: string, memoryBytes: number, more: Partial<MissingVm> = {}): MissingVm {
  return { vm: vmId(name), name, memoryBytes, cpus: 1, priority: 'medium', dataHosts: [], ...more };
}

test('each VM without a host has its reason', () => {
  const idle = { cpus: 8, usedCpus: 0, memoryBytes: 10, running: [], reachableHosts: 3 };
  const targets = ['h1', 'h2'].map((it) => ({ host: hostId(it), freeMemoryBytes: 10, ...idle }));
  const rival = { separate: 'x', separateRequired: true };
  const missing = [
    vm('first', 1, { ...rival, priority: 'high' }),
    vm('second', 1, rival),
    vm('member', 6, { together: 'g' }),
    vm('huge', 11),
  ];
  const running = { vm: vmId('running'), name: 'running', separate: 'x', hosts: [hostId('h1')] };
  const steps = refusedRestarts(missing, [vm('stranded', 6, { together: 'g' })], targets, [
    running,
  ]);
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  expect(Object.fromEntries([...step.value].map(([name, { text }]) => [name, text]))).toEqual({
    second: expect.stringMatching(/apart from first on h2.*apart from running on h1/),
    member: expect.stringContaining('its group of 2 VMs needs 12'),
    huge: expect.stringContaining('no host that reaches its objects has 11'),
  });
});
