// Draws the hosts' data devices, the device classes of disks, and faults of devices.

import { gibibyte } from '../../../../scenario/defaults.ts';
import type {
  ScenarioDevice,
  ScenarioHost,
  ScenarioVm,
  Step,
} from '../../../../scenario/scenario.ts';
import type { SeededRandom } from '../../../world/random.ts';
import { lasting, type Scope, some, timed } from '../choices.ts';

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

/** Puts most VMs on fast devices, if all their replicas can be placed there. */
export function drawClasses(
  random: SeededRandom,
  vms: readonly ScenarioVm[],
  hosts: readonly ScenarioHost[],
): ScenarioVm[] {
  const pooled = new Set(hosts.filter(({ devices }) => devices).map(({ name }) => name));
  return vms.map((vm) => {
    const data = (vm.components ?? []).slice(0, vm.policy.failuresToTolerate + 1);
    const isPossible = data.length > 0 && data.every((host) => pooled.has(host));
    if (!isPossible || !random.stream(vm.name).chance(0.75)) return vm;
    return { ...vm, policy: { ...vm.policy, deviceClass: 'fast' } };
  });
}

export function drawDeviceFaults(random: SeededRandom, { hosts, durationMs }: Scope): Step[] {
  const devices = hosts.flatMap(({ name: host, devices = [] }) =>
    devices.map(({ name: device }) => ({ host, device })),
  );
  if (devices.length === 0) return [];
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
  return some(random, [1, 1, 2, 3, 5, 8], draw, 'fault ').filter(({ atMs }) => atMs < durationMs);
}
