// Creates and starts a scenario's VMs through the API. Time 0 is when all powered-on VMs run, are protected if they
// should be, and have acknowledged some writes: without a write, none could be found lost.

import type { ApiClient } from '../api/client/client.ts';
import { mapInPool } from '../model/primitives/pool.ts';
import { basicRequestOf, ownDisksOf } from '../scenario/cluster.ts';
import { type Scenario, type ScenarioVm } from '../scenario/scenario.ts';
import { applySettings } from '../scenario/steps/capacity.ts';
import type { VmReply } from '../schema/vm/vm.ts';
import type { VmRequestBody } from '../schema/vm/vm-request.ts';
import type { LabCluster } from './cluster.ts';
import { sharedDisks } from './infra/shared-storage.ts';
import type { Watch, WatchedVm } from './observe/watch.ts';
import { requestsTo } from './requests.ts';
import { waitUntil } from './waiting.ts';

/** The guest that comes with Holdfast and counts on its disk. */
const image = 'counter';
const enoughNumbers = 3;
const atOnce = 4;
/** Generous, because emulated guests boot slowly when several start at once on few processors. */
const readyWithinMs = 90_000;
const readyWithinMsEach = 5000;

export async function makeVms(cluster: LabCluster): Promise<WatchedVm[]> {
  const made: WatchedVm[] = [];
  await each(cluster, cluster.scenario.vms, async (vm, via) => {
    const body = requestOf(vm, cluster.lab.folder);
    const { id } = await via.call('POST /v1/vms', { body });
    made.push({ id, name: vm.name });
  });
  return made;
}

function requestOf(vm: ScenarioVm, labFolder: string): VmRequestBody {
  return {
    ...basicRequestOf(vm),
    ...(vm.storage === 'shared' ? { disks: sharedDisks(vm, labFolder) } : ownDisksOf(vm)),
    boot: image,
    ...(vm.components === null ? {} : { hosts: vm.components }),
    ...(Object.keys(vm.objects).length === 0 ? {} : { objectHosts: vm.objects }),
  };
}

export async function startVms(cluster: LabCluster): Promise<void> {
  await each(cluster, powered(cluster.scenario), ({ name, on }, via) =>
    via.call('POST /v1/vms/:vm/start', { vm: name, body: on === null ? {} : { on } }),
  );
  await applySettings(cluster.scenario.cluster, requestsTo(cluster.client));
}

export async function waitForVms(
  cluster: LabCluster,
  watch: Watch,
  signal: AbortSignal,
): Promise<void> {
  const vms = powered(cluster.scenario);
  const missing = async (): Promise<string | null> => {
    const infos = new Map((await cluster.client.vms()).map((info) => [info.name, info]));
    for (const vm of vms) {
      const lacks = lacking(vm, infos.get(vm.name), watch.ledger(vm.name).wrote);
      if (lacks !== null) return `${vm.name}: ${lacks}`;
    }
    return null;
  };
  const timeoutMs = readyWithinMs + readyWithinMsEach * vms.length;
  await waitUntil('waiting for all VMs to run', missing, { timeoutMs, signal });
}

function lacking(vm: ScenarioVm, info: VmReply | undefined, wrote: number): string | null {
  if (info === undefined) return 'no host knows it';
  if (info.power !== 'running') return `it is ${info.power}`;
  if (!info.ready) return 'its guest has sent no heartbeat yet';
  const { protection } = info;
  if (vm.protected && protection.status !== 'protected') return `it is ${protection.status}`;
  return wrote >= enoughNumbers ? null : `its guest wrote ${wrote}`;
}

const powered = ({ vms }: Scenario): ScenarioVm[] => vms.filter((vm) => vm.powered);

/** Does `act` for each VM, several at the same time, and asks the hosts in turn. */
async function each(
  { hosts }: LabCluster,
  vms: readonly ScenarioVm[],
  act: (vm: ScenarioVm, via: ApiClient) => Promise<unknown>,
): Promise<void> {
  const work = async (vm: ScenarioVm, index: number): Promise<void> => {
    const via = hosts[index % hosts.length];
    if (via !== undefined) await act(vm, via.client);
  };
  await mapInPool(vms, atOnce, work, { failFast: true });
}
