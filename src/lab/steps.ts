// Applies a scenario's steps to the lab. `apply` resolves when the step is done, except for user requests, which run in
// the background as they do in the simulator.

import { setTimeout as delay } from 'node:timers/promises';
import type { StoragePolicy } from '../model/policy.ts';
import { isCephStep } from '../scenario/ceph/step-kinds.ts';
import { isOperation } from '../scenario/operations/step-kinds.ts';
import type { Step } from '../scenario/scenario.ts';
import { preparedText, stepText } from '../scenario/step-text.ts';
import type { LabHost } from './host.ts';
import { signal as send } from './infra/processes.ts';
import { applyOperation } from './operations.ts';
import { follow, type World } from './world.ts';

export async function apply(step: Step, world: World): Promise<void> {
  const { cluster } = world;
  world.trace(stepText(step));
  if (isOperation(step)) return applyOperation(step, world);
  if (isCephStep(step)) return cluster.ceph?.apply(step);
  switch (step.kind) {
    case 'partition':
      cluster.linkFaults.partition(step.network, step.groups);
      return cluster.filter();
    case 'block':
      cluster.linkFaults.block(step.network, step.from, step.to);
      return cluster.filter();
    case 'isolate':
      cluster.linkFaults.isolate(step.network, step.host);
      return cluster.filter();
    case 'heal':
      cluster.linkFaults.heal(step.network);
      return cluster.filter();
    case 'crash':
      return cluster.host(step.host).crash();
    case 'boot':
      if (cluster.host(step.host).rebootAfterShutdown()) return;
      await cluster.host(step.host).powerOn();
      return start(cluster.host(step.host), world);
    case 'stopDaemon':
      return cluster.host(step.host).stopDaemon();
    case 'startDaemon':
      return start(cluster.host(step.host), world);
    case 'restartDaemon':
      if (await cluster.host(step.host).endDaemon()) start(cluster.host(step.host), world);
      return;
    case 'prepareRestart': {
      const call = cluster
        .host(step.host)
        .client.call('POST /v1/host/prepare-restart', { body: { forMs: step.forMs } });
      return follow(
        world,
        step,
        'the administrator',
        call.then(({ vms }) => preparedText(vms)),
      );
    }
    case 'freeze':
      return freeze(cluster.host(step.host), step.forMs, world);
    case 'killGuest':
      for (const { pid } of guestsOf(step.vm, world)) send(pid, 'SIGKILL');
      return;
    case 'hangGuest':
      // The process-guest falls silent on this signal.
      for (const { pid } of guestsOf(step.vm, world)) send(pid, 'SIGUSR1');
      return;
    case 'fillDisk':
      return cluster.host(step.host).device(step.device).fill();
    case 'freeDisk':
      return cluster.host(step.host).device(step.device).free();
    case 'slowDisk':
      return cluster.host(step.host).device(step.device).slow(step.byMs);
    case 'failDisk':
      return cluster.host(step.host).device(step.device).fail();
    case 'pullDisk':
      return cluster.host(step.host).device(step.device).pull();
    case 'plugDisk':
      return cluster.host(step.host).device(step.device).plug();
    case 'repairDisk':
      return repair(cluster.host(step.host), step.device, world);
    case 'powerOff':
    case 'powerOn':
    case 'setPolicy':
      return asUser(step, world);
    default:
      throw new Error(`${step.kind} is for the simulator only`);
  }
}

function start(host: LabHost, { cluster, trace }: World): void {
  if (host.daemon !== null) trace(`the daemon of ${host.name} is already running`);
  else cluster.startDaemon(host);
}

/** Replaces a device that failed. For the main device the daemon is stopped first, and started afterwards. */
async function repair(host: LabHost, device: string | undefined, world: World): Promise<void> {
  if (device !== undefined) return host.replaceDevice(device);
  host.stopDaemon();
  await host.device().install();
  if (host.isPowered) start(host, world);
}

function freeze(host: LabHost, forMs: number, { signal, trace }: World): void {
  const frozen = host.daemon;
  host.freeze();
  const thaw = (): void => {
    if (host.daemon !== frozen || !host.isFrozen) return;
    trace(`the daemon of ${host.name} resumes`);
    host.thaw();
  };
  delay(forMs, undefined, { signal }).then(thaw, () => undefined);
}

export function guestsOf(vm: string, { cluster, idOf }: World): { pid: number; host: LabHost }[] {
  return cluster.hosts.flatMap((host) => {
    const pid = host.guestOf(idOf(vm));
    return pid === null ? [] : [{ pid, host }];
  });
}

type UserStep = Extract<Step, { readonly kind: 'powerOff' | 'powerOn' | 'setPolicy' }>;

function asUser(step: UserStep, world: World): void {
  const { cluster } = world;
  const client = step.via === null ? cluster.client : cluster.host(step.via).client;
  const ask = async (): Promise<string> => {
    if (step.kind === 'powerOn')
      return (await client.call('POST /v1/vms/:vm/start', { vm: step.vm })).power;
    if (step.kind === 'powerOff')
      return (await client.call('POST /v1/vms/:vm/stop', { vm: step.vm })).power;
    const name = nameOf(step.policy);
    const known = await client.call('GET /v1/policies');
    if (!known.some((policy) => policy.name === name)) {
      await client.call('POST /v1/policies', { body: { name, ...step.policy } });
    }
    const { problems } = await client.call('POST /v1/vms/:vm/disks/:disk/policy', {
      vm: step.vm,
      disk: step.disk,
      body: { policy: name },
    });
    return problems.length === 0 ? 'it complies' : problems.join('; ');
  };
  follow(world, step, `the user of ${step.vm}`, ask());
}

/** The name of a policy for the lab, because users give policies to disks by name. */
function nameOf({ failuresToTolerate, stripes, thick, deviceClass }: StoragePolicy): string {
  const words = [`lab-f${failuresToTolerate}-s${stripes}`];
  if (thick === true) words.push('thick');
  if (deviceClass !== undefined) words.push(deviceClass);
  return words.join('-');
}
