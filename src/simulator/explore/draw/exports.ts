// Draws disk exports as steps of a plan: a VM is powered off, and its disk is served and used for a while, as for a
// backup.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { drawVia, type Scope } from './choices.ts';

export function drawExports(random: SeededRandom, { hosts, vms, durationMs }: Scope): Step[] {
  if (vms.length === 0 || !random.chance(0.25)) return [];
  const steps: Step[] = [];
  const rounds = 1 + random.below(4);
  for (let round = 0; round < rounds; round += 1) {
    const own = random.stream(`round ${round}`);
    const { name: vm, disksBytes } = own.pick(vms);
    const disk = `disk${own.below(disksBytes.length)}`;
    const forMs = own.pick([500, 3000, 10_000]);
    const pauseMs = own.pick([300, 3000]);
    const via = () => drawVia(own, hosts);
    let atMs = 300 + own.below(durationMs);
    steps.push({ atMs, kind: 'powerOff', vm, via: via() });
    const tries = own.pick([1, 2, 3]);
    for (let attempt = 0; attempt < tries; attempt += 1) {
      atMs += 100 + own.below(pauseMs);
      steps.push({ atMs, kind: 'serveDisk', vm, disk, forMs, via: via() });
    }
    // Often while the disk is still served.
    atMs += 100 + own.below(2 * forMs);
    steps.push({ atMs, kind: 'powerOn', vm, via: via() });
  }
  return steps.filter((step) => step.atMs < durationMs);
}
