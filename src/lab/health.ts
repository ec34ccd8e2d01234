// The final health check of `lab run --expect-healthy`. A live process proves little, since it may be blocked forever,
// so guests must write and daemons must reach each other.

import { setTimeout as delay } from 'node:timers/promises';
import { askAll } from './checks.ts';
import type { LabHost } from './host.ts';
import type { Watch } from './observe/watch.ts';

/** Generous: a guest writes each second, but may be busy. */
const timeoutMs = 15_000;
const pollMs = 500;

/** Waits until the cluster is healthy, and returns the problems that remain after a timeout. `vms` are those whose
 * guests must write. */
export async function healthProblems(
  hosts: readonly LabHost[],
  vms: readonly string[],
  watch: Pick<Watch, 'ledger'>,
): Promise<string[]> {
  const before = new Map(vms.map((vm) => [vm, watch.ledger(vm).wrote]));
  const endMs = Date.now() + timeoutMs;
  for (;;) {
    const silent = vms.filter((vm) => watch.ledger(vm).wrote <= (before.get(vm) ?? 0));
    const problems = [
      ...(await hostProblems(hosts)),
      ...silent.map((vm) => `the guest of ${vm} is not writing`),
    ];
    if (problems.length === 0 || Date.now() > endMs) return problems;
    await delay(pollMs);
  }
}

async function hostProblems(hosts: readonly LabHost[]): Promise<string[]> {
  const answers = await askAll(hosts);
  const unresponsive = hosts.filter(({ name }) => !answers.some(({ host }) => host === name));
  return [
    ...unresponsive.map(({ name }) => `the daemon of ${name} is not responding`),
    ...answers.flatMap(({ host, status }) =>
      status.hosts
        .filter(({ state, storage }) => !isInTouch(state) || storage !== 'reachable')
        .map(
          ({ name, state, storage }) =>
            `${host} sees ${name} as ${state} and its store as ${storage}`,
        ),
    ),
  ];
}

const isInTouch = (state: string): boolean => state === 'master' || state === 'connectedToMaster';
