// What the hosts of a lab say of the cluster, for the checks of a scenario.

import type { ScenarioCluster } from '../scenario/cluster.ts';
import { type ProtectionSaid, type Seen, type Sight } from '../scenario/verdicts.ts';
import type { ClusterReply } from '../schema/cluster/cluster.ts';
import type { VmReply } from '../schema/vm/vm.ts';
import type { LabHost } from './host.ts';
import { type Instances, stateOf } from './observe/instances.ts';
import type { Watch } from './observe/watch.ts';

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

function vmState(vm: string, instances: Instances, answers: readonly Answer[]): Seen {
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

export function sightOf(
  watch: Watch,
  answers: readonly Answer[],
  { hosts }: ScenarioCluster,
): Sight {
  return {
    fullHosts: () => hosts.flatMap(({ name, kind }) => (kind === 'full' ? [name] : [])),
    stateOf: (vm) => vmState(vm, watch.instances, answers),
    sinceWriteMs: (vm, host) => watch.sinceWriteMs(vm, host),
    masters: () => answers.flatMap(({ host, status }) => (status.master === host ? [host] : [])),
    protectionSaid: (vm) => protectionSaid(vm, answers),
  };
}

function protectionSaid(vm: string, answers: readonly Answer[]): ProtectionSaid[] {
  return answers.flatMap(({ host, vms }) => {
    const info = vms.find(({ name }) => name === vm);
    return info?.accessible === true ? [{ host, ...info.protection }] : [];
  });
}
