// Draws removals as steps of a plan: of hosts, and of VMs, which are then recreated under the same name. The simulated
// users retry, amid faults.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { drawVia, type Scope } from './choices.ts';

const whatUsersDo = ['powerOff', 'removeVm', 'createVm', 'powerOn'] as const;

export function drawRemovals(random: SeededRandom, { hosts, vms, durationMs }: Scope): Step[] {
  if (vms.length === 0 || !random.chance(0.35)) return [];
  const steps: Step[] = [];
  const rounds = 1 + random.below(4);
  for (let round = 0; round < rounds; round += 1) {
    const own = random.stream(`round ${round}`);
    const vm = own.pick(vms).name;
    const pauseMs = own.pick([100, 1000, 5000]);
    let atMs = 300 + own.below(durationMs);
    for (const kind of whatUsersDo) {
      const tries = own.pick([1, 1, 2, 3]);
      for (let attempt = 0; attempt < tries; attempt += 1) {
        atMs += 1 + own.below(pauseMs);
        steps.push({ atMs, kind, vm, via: drawVia(own, hosts) });
      }
    }
  }
  return steps.filter((step) => step.atMs < durationMs);
}

/** Removes hosts that are off, or cut off, as far as the host that is asked can tell. They may come back all the
 * same. */
export function drawHostRemovals(random: SeededRandom, { hosts, durationMs }: Scope): Step[] {
  if (hosts.length < 4 || !random.chance(0.15)) return [];
  const steps: Step[] = [];
  const count = random.pick([1, 1, 2]);
  for (let removal = 0; removal < count; removal += 1) {
    const own = random.stream(`removal ${removal}`);
    const host = own.pick(hosts).name;
    let atMs = 300 + own.below(durationMs / 2);
    const isOff = own.chance(0.6);
    steps.push(
      isOff ? { atMs, kind: 'crash', host } : { atMs, kind: 'isolate', host, network: 'both' },
    );
    const tries = own.pick([1, 2, 3]);
    for (let attempt = 0; attempt < tries; attempt += 1) {
      atMs += 2000 + own.below(10_000);
      steps.push({ atMs, kind: 'removeHost', host, via: drawVia(own, hosts) });
    }
    if (!own.chance(0.5)) continue;
    atMs += own.below(10_000);
    steps.push(isOff ? { atMs, kind: 'boot', host } : { atMs, kind: 'heal', network: 'both' });
  }
  return steps.filter((step) => step.atMs < durationMs);
}
