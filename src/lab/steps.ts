// Applies a scenario's steps to the lab. `apply` resolves when the step is done, except for user requests, which run in
// the background as they do in the simulator.

import { setTimeout as delay } from 'node:timers/promises';
import { prepareRestart } from '../api/client/restart.ts';
import type { StoragePolicy } from '../model/policy.ts';
import type { StepKind } from '../scenario/scenario.ts';
import { preparedText, stepText } from '../scenario/step-text.ts';
import type { LabCluster } from './cluster.ts';
import type { LabHost } from './host.ts';
import { signal as send } from './infra/processes.ts';

export interface World {
  readonly cluster: LabCluster;
  readonly signal: AbortSignal;
  /** The id of a VM. */
  idOf(vm: string): string;
  trace(text: string): void;
}

export async function apply(step: StepKind, world: World): Promise<void> {
  const { cluster } = world;
  world.trace(stepText(step));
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
      await cluster.host(step.host).powerOn();
      return start(cluster.host(step.host), world);
    case 'stopDaemon':
      return cluster.host(step.host).stopDaemon();
    case 'startDaemon':
      return start(cluster.host(step.host), world);
    case 'restartDaemon':
      if (await cluster.host(step.host).endDaemon()) start(cluster.host(step.host), world);
      return;
    case 'prepareRestart':
      return void prepareRestart(cluster.host(step.host).client, step.forMs).then(
        ({ vms }) => world.trace(`the administrator sees: ${preparedText(vms)}`),
        (error: Error) => world.trace(`the administrator gets an error: ${error.message}`),
      );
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

type UserStep = Extract<StepKind, { readonly kind: 'powerOff' | 'powerOn' | 'setPolicy' }>;

function asUser(step: UserStep, world: World): void {
  const { cluster, trace } = world;
  const client = step.via === null ? cluster.client : cluster.host(step.via).client;
  const ask = async (): Promise<string> => {
    if (step.kind === 'powerOn') return (await client.startVm(step.vm)).power;
    if (step.kind === 'powerOff') return (await client.stopVm(step.vm)).power;
    const name = nameOf(step.policy);
    const known = await client.policies();
    if (!known.some((policy) => policy.name === name)) {
      await client.createPolicy({ name, ...step.policy });
    }
    const { problems } = await client.setDiskPolicy(step.vm, step.disk, name);
    return problems.length === 0 ? 'it complies' : problems.join('; ');
  };
  ask().then(
    (seen) => trace(`the user of ${step.vm} sees: ${seen}`),
    (error: unknown) =>
      trace(
        `the user of ${step.vm} gets an error: ${error instanceof Error ? error.message : String(error)}`,
      ),
  );
}

/** The name of a policy for the lab, because users give policies to disks by name. */
function nameOf({ failuresToTolerate, stripes, thick, deviceClass }: StoragePolicy): string {
  const words = [`lab-f${failuresToTolerate}-s${stripes}`];
  if (thick === true) words.push('thick');
  if (deviceClass !== undefined) words.push(deviceClass);
  return words.join('-');
}
