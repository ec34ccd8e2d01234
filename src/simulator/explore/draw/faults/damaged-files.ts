// Draws damage to one file of a host, in some seeds: one that holds or proves its votes, or one of a replica.

import type { Step } from '../../../../scenario/scenario.ts';
import { voteDamages, voteFiles } from '../../../../scenario/steps/stage.ts';
import type { SeededRandom } from '../../../world/random.ts';
import { extended, type Plan } from '../../plan.ts';
import { devicesOf } from '../choices.ts';

/** A crash of a host follows in half of these, while the damaged one may be relearning its votes. */
export function withDamagedVotes(random: SeededRandom, plan: Plan): Plan {
  const { cluster, steps } = plan.scenario;
  // A device has one image, and the steps that restore it rely on its age.
  if (steps.some(({ kind }) => kind === 'imageDisk') || !random.chance(0.15)) return plan;
  const names = cluster.hosts.map(({ name }) => name);
  const host = random.pick(names);
  const of = random.pick(names.filter((name) => name !== host));
  const file = random.chance(0.6) ? 'journal' : random.pick(voteFiles);
  // The budget admits the damage only while all is well, which is most likely before the first other fault.
  const atMs = 300 + random.below(Math.max(1, (steps[0]?.atMs ?? 5000) - 300));
  const drawn: Step[] = [
    { atMs: 0, kind: 'imageDisk', host },
    { atMs, kind: 'damageVotes', host, file, how: random.pick(voteDamages), of },
  ];
  if (random.chance(0.5)) {
    const [victim, crashMs] = [random.pick(names), atMs + random.below(1500)];
    drawn.push({ atMs: crashMs, kind: 'crash', host: victim });
    drawn.push({ atMs: crashMs + 100 + random.below(5000), kind: 'boot', host: victim });
  }
  return extended(plan, drawn);
}

export function withDamagedReplica(random: SeededRandom, plan: Plan): Plan {
  const { cluster, steps } = plan.scenario;
  if (steps.some(({ kind }) => kind === 'imageDisk') || !random.chance(0.3)) return plan;
  const victim = random.pick(cluster.hosts);
  const host = victim.name;
  const atMs = 300 + random.below(Math.max(1, (steps[0]?.atMs ?? 5000) - 300));
  const [other, how] = [random.pick(['head', 'data', 'both'] as const), random.pick(voteDamages)];
  const imageMs = random.below(atMs);
  const file = plan.workload.forcesRings === true && random.chance(0.5) ? 'ring' : other;
  return extended(plan, [
    ...devicesOf(victim).map((on): Step => ({ atMs: imageMs, kind: 'imageDisk', ...on })),
    { atMs, kind: 'damageReplica', host, file, how },
  ]);
}
