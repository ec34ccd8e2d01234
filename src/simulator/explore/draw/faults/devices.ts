// Draws the hosts' data devices, the device classes of disks, and faults of devices.

import { defaultHost, gibibyte } from '../../../../scenario/defaults.ts';
import type {
  ScenarioDevice,
  ScenarioHost,
  ScenarioVm,
  Step,
} from '../../../../scenario/scenario.ts';
import type { SeededRandom } from '../../../world/random.ts';
import { lasting, type Scope, some, timed } from '../choices.ts';

export type DrawDrives = (random: SeededRandom, hosts: readonly ScenarioHost[]) => ScenarioHost[];

/** In four of five seeds, the hosts are like real servers: a small system drive, and two to four data drives of
 * different sizes. The first data drive is always fast. One host in twenty has only its system drive. */
export function drawServers(random: SeededRandom, hosts: readonly ScenarioHost[]): ScenarioHost[] {
  const swarm = random.stream('servers');
  if (!swarm.chance(0.8)) return drawDevices(random, hosts);
  const classes = swarm.chance(0.5) ? (['fast'] as const) : (['fast', 'large'] as const);
  return hosts.map((host) => {
    const own = swarm.stream(host.name);
    const small = { ...host, diskBytes: own.pick([32, 64, 240]) * gibibyte };
    if (host.kind === 'witness' || own.chance(0.05)) return small;
    const devices = Array.from(
      { length: own.pick([2, 2, 3, 4]) },
      (_, index): ScenarioDevice => ({
        name: `d${index + 1}`,
        class: index === 0 ? 'fast' : own.pick(classes),
        diskBytes: own.pick([480, 960, 1920, 3840, 7680]) * gibibyte,
      }),
    );
    return { ...small, devices };
  });
}

/** Whether `drawServers` has made servers of the hosts. Most seeds have those, so fewer of them get each kind of step. */
export function areServers(hosts: readonly ScenarioHost[]): boolean {
  return hosts.some(({ diskBytes }) => diskBytes < defaultHost.diskBytes);
}

/** In a quarter of the seeds, gives seven tenths of the full hosts one or two fast devices. */
export function drawDevices(random: SeededRandom, hosts: readonly ScenarioHost[]): ScenarioHost[] {
  if (!random.chance(0.25)) return [...hosts];
  return hosts.map((host) => {
    const own = random.stream(host.name);
    if (host.kind === 'witness' || !own.chance(0.7)) return host;
    const names = own.chance(0.3) ? ['d1', 'd2'] : ['d1'];
    const devices = names.map(
      (name): ScenarioDevice => ({ name, class: 'fast', diskBytes: 200 * gibibyte }),
    );
    return { ...host, devices };
  });
}

/** Makes some VMs ask for fast devices, if all their replicas can be placed there. */
export function drawClasses(
  random: SeededRandom,
  vms: readonly ScenarioVm[],
  hosts: readonly ScenarioHost[],
): ScenarioVm[] {
  const pooled = new Set(hosts.filter(({ devices }) => devices).map(({ name }) => name));
  const share = areServers(hosts) ? 0.25 : 0.75;
  return vms.map((vm) => {
    const data = (vm.components ?? []).slice(0, vm.policy.failuresToTolerate + 1);
    const isPossible = data.length > 0 && data.every((host) => pooled.has(host));
    if (!isPossible || !random.stream(vm.name).chance(share)) return vm;
    return { ...vm, policy: { ...vm.policy, deviceClass: 'fast' } };
  });
}

export function drawDeviceFaults(random: SeededRandom, { hosts, durationMs }: Scope): Step[] {
  const devices = hosts.flatMap(({ name: host, devices = [] }) =>
    devices.map(({ name: device }) => ({ host, device })),
  );
  if (devices.length === 0) return [];
  const isServers = areServers(hosts);
  if (isServers && random.stream('spared').chance(0.5)) return [];
  const draw = (own: SeededRandom): Step[] => {
    const on = own.pick(devices);
    // The failure of a device is admitted only while the cluster is healthy, which is early in the run.
    const kind = own.pick(['fail', 'pull', 'pull', 'pull', 'full', 'slow'] as const);
    const atMs = 300 + own.below(kind === 'fail' ? durationMs / 3 : durationMs);
    const forMs = 100 + own.below(own.pick([800, 3000, 9000, 30_000]));
    const byMs = own.pick([20, 200, 1000, 3000]);
    const acts = {
      fail: lasting(forMs, { kind: 'failDisk', ...on }, { kind: 'repairDisk', ...on }),
      pull: lasting(forMs, { kind: 'pullDisk', ...on }, { kind: 'plugDisk', ...on }),
      full: lasting(forMs, { kind: 'fillDisk', ...on }, { kind: 'freeDisk', ...on }),
      slow: lasting(forMs, { kind: 'slowDisk', ...on, byMs }, { kind: 'slowDisk', ...on, byMs: 0 }),
    }[kind];
    const staysDead = kind === 'fail' && own.stream('stays dead').chance(0.4);
    return timed(atMs, staysDead ? acts.slice(0, 1) : acts);
  };
  // Most drives of a server hold no replica.
  const counts = isServers ? [2, 4, 8, 16] : [1, 1, 2, 3, 5, 8];
  return some(random, counts, draw, 'fault ').filter(({ atMs }) => atMs < durationMs);
}
