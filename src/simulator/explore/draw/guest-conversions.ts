// Draws the conversion of a guest, often with a fault of the converting host or an early start in the middle of it.

import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { type Act, drawTime, lasting, timed } from './choices.ts';

/** By then the VM is off. */
const beginMs = 1500;

export function withGuestConversion(random: SeededRandom, plan: Plan): Plan {
  const { scenario } = plan;
  const able = scenario.vms.filter(({ storage }) => storage !== 'shared');
  if (!random.chance(0.05) || able.length === 0) return plan;
  const vm = random.pick(able).name;
  const host = random.pick(scenario.cluster.hosts.filter(({ kind }) => kind === 'full')).name;
  const atMs = random.chance(0.5) ? 0 : drawTime(random, scenario, [3000]);
  const trouble = random.pick<Act[]>([
    [],
    [[0, { kind: 'powerOn', vm, via: null }]],
    lasting(random.below(8000), { kind: 'crash', host }, { kind: 'boot', host }),
  ]);
  return extended(plan, [
    ...timed(atMs, [
      [0, { kind: 'powerOff', vm, via: host }],
      [beginMs, { kind: 'convert', vm, via: host }],
      [beginMs + 2000 + random.below(10_000), { kind: 'powerOn', vm, via: null }],
    ]),
    ...timed(atMs + beginMs + random.below(1300), trouble),
  ]);
}
