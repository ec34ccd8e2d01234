// The lab, as the steps of a scenario see it.

import { setTimeout as delay } from 'node:timers/promises';
import { directionsBetween } from '../scenario/cluster.ts';
import type { ScenarioVm } from '../scenario/scenario.ts';
import type { Stage, StageGuests, StageHost } from '../scenario/steps/stage.ts';
import type { LabCluster } from './cluster.ts';
import type { LabHost } from './host.ts';
import { signal as send } from './infra/processes.ts';

interface World {
  readonly cluster: LabCluster;
  readonly signal: AbortSignal;
  /** The id of a VM. */
  idOf(vm: string): string;
  trace(text: string): void;
}

export function labStage(world: World): Stage {
  const { cluster } = world;
  const { linkFaults } = cluster;
  const { hosts } = cluster.scenario.cluster;
  const filtered = (change: () => void): Promise<void> => {
    change();
    return cluster.filter();
  };
  return {
    network: {
      partition: (network, groups) => filtered(() => linkFaults.partition(network, groups)),
      block: (network, from, to) => filtered(() => linkFaults.block(network, from, to)),
      isolate: (network, host) => filtered(() => linkFaults.isolate(network, host)),
      setLink: (network, sites, isUp) =>
        filtered(() => {
          for (const [from, to] of directionsBetween(hosts, sites))
            linkFaults[isUp ? 'unblock' : 'block'](network, from, to);
        }),
      heal: (network) => filtered(() => linkFaults.heal(network)),
    },
    hostsAt: (site) => hosts.filter((it) => it.site === site).map(({ name }) => name),
    ceph() {
      if (cluster.ceph === null) throw new Error('the lab has no Ceph');
      return cluster.ceph;
    },
    host: (name) => hostOf(cluster.host(name), world),
    freezeDaemon: (host, forMs) => freeze(cluster.host(host), forMs, world),
    device: ({ host, device }) => cluster.host(host).device(device),
    replaceDevice: ({ host, device }) => repair(cluster.host(host), device, world),
    guests: (vm) => guestsOf(vm, world),
  };
}

function hostOf(host: LabHost, world: World): StageHost {
  return {
    cutPower: () => host.crash(),
    async powerOn() {
      if (host.rebootAfterShutdown()) return;
      await host.powerOn();
      start(host, world);
    },
    shutDown: () => void shutDown(host, world),
    killDaemon: () => host.stopDaemon(),
    killKeeper: () => host.killKeeper(),
    startDaemon: () => start(host, world),
    async restartDaemon() {
      if (await host.endDaemon()) start(host, world);
    },
  };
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

async function shutDown(host: LabHost, { cluster, trace, signal }: World): Promise<void> {
  try {
    const outcome = await host.shutDown((error) => trace(`${host.name} is not drained: ${error}`));
    if (outcome === 'interrupted' || signal.aborted) return;
    trace(`${host.name} ${outcome === 'off' ? 'powers off' : 'reboots'}`);
    if (outcome === 'off') return;
    await host.powerOn();
    cluster.startDaemon(host);
  } catch (error) {
    if (!signal.aborted) trace(`${host.name} cannot shut down: ${String(error)}`);
  }
}

function guestsOf(vm: string, { cluster, idOf }: World): StageGuests {
  const { hosts, scenario } = cluster;
  const id = idOf(vm);
  const signalAll = (name: NodeJS.Signals): void => {
    for (const pid of hosts.flatMap((host) => host.guestOf(id) ?? [])) send(pid, name);
  };
  return {
    hosts: () => hosts.filter((host) => host.guestOf(id) !== null).map(({ name }) => name),
    kill: () => signalAll('SIGKILL'),
    // The process-guest falls silent on this signal.
    hang: () => signalAll('SIGUSR1'),
    setLoad(shares) {
      const size = scenario.vms.find(({ name }) => name === vm) as ScenarioVm;
      for (const { control } of hosts) control.setLoad(id, size, shares);
    },
    failStarts(on, forMs) {
      for (const { name, control } of hosts) {
        if (on === null || on.includes(name)) control.failStarts(id, forMs);
      }
    },
  };
}
