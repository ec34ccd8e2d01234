// Evaluates a scenario's checks against a lab: guests as the kernel shows them, and hosts through their API. Timing is
// noisy on real machines, so a restart fails its check only if it takes more than three times its limit.

import type { CheckResult } from '../scenario/scenario.ts';
import {
  type CheckOf,
  counterVerdict,
  mastersVerdict,
  type ProtectionSaid,
  placementVerdict,
  protectedVerdict,
  restartVerdict,
  type Seen,
  statesVerdict,
  type Verdict,
} from '../scenario/verdicts.ts';
import type { ClusterReply } from '../schema/cluster/cluster.ts';
import type { VmReply } from '../schema/vm/vm.ts';
import type { LabHost } from './host.ts';
import { type Instances, stateOf } from './observe/instances.ts';
import type { RunRecord } from './observe/record.ts';

const tolerance = 3;

export interface Answer {
  readonly host: string;
  readonly status: ClusterReply;
  readonly vms: readonly VmReply[];
}

/** Asks all hosts; those that are dead or frozen do not answer. */
export async function askAll(hosts: readonly LabHost[]): Promise<Answer[]> {
  const asked = hosts
    .filter((host) => host.daemon !== null && !host.isFrozen)
    .map(async ({ name, client }) => {
      const [status, vms] = await Promise.all([client.cluster(), client.vms()]);
      return { host: name, status, vms };
    });
  const answers = await Promise.allSettled(asked);
  return answers.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
}

export function vmState(vm: string, instances: Instances, answers: readonly Answer[]): Seen {
  const living = instances.living(vm);
  const running = living.filter((one) => stateOf(one) === 'running');
  if (running.length > 0) {
    return { state: 'running', detail: running.map(({ host }) => host).join(' and ') };
  }
  for (const { status } of answers) {
    const waiting = status.waiting.find(({ name }) => name === vm);
    if (waiting !== undefined) return { state: 'waiting', detail: waiting.reason };
  }
  const [paused] = living;
  if (paused !== undefined) return { state: 'paused', detail: paused.host };
  return { state: 'off', detail: '' };
}

/** Evaluates a check of a moment; call it in that moment. */
export function checkNow(
  check: CheckOf<'state' | 'apart' | 'together' | 'masters' | 'protected'>,
  instances: Instances,
  answers: readonly Answer[],
): CheckResult {
  const look = (): Verdict => {
    switch (check.kind) {
      case 'state':
        return statesVerdict(
          check,
          check.vms.map((vm) => vmState(vm, instances, answers)),
        );
      case 'apart':
      case 'together':
        return placementVerdict(
          check,
          check.vms.map((vm) => vmState(vm, instances, answers)),
        );
      case 'masters':
        return mastersVerdict(
          check,
          answers.flatMap(({ host, status }) => (status.master === host ? [host] : [])),
        );
      case 'protected':
        return protectedVerdict(check, (vm) => protectionSaid(vm, answers));
    }
  };
  return { check: check.text, ...look() };
}

function protectionSaid(vm: string, answers: readonly Answer[]): ProtectionSaid[] {
  return answers.flatMap(({ host, vms }) => {
    const info = vms.find(({ name }) => name === vm);
    return info?.accessible === true ? [{ host, status: info.protection.status }] : [];
  });
}

/** Evaluates a check of the whole run, at its end. */
export function checkRecord(
  check: CheckOf<'restartedWithin' | 'counter'>,
  record: RunRecord,
): CheckResult {
  const verdict =
    check.kind === 'restartedWithin'
      ? restartVerdict(check, record.recoveries, tolerance)
      : counterVerdict(check, record.counters);
  return { check: check.text, ...verdict };
}
