// Draws half-broken links as steps of a plan: the link of one host flaps, the whole network flaps, or a host's port
// drops large frames.

import type { NetworkChoice, Step, StepKind } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { type Scope } from './choices.ts';

/** How long a quarantine takes to begin, at least. */
const detectionMs = 15_000;

/** Adds link faults to the others in a fifth of the seeds. Mostly the others then begin later: their healing and their
 * restarts of daemons would keep every quarantine from beginning. */
export function withLinkFaults(random: SeededRandom, scope: Scope, others: Step[]): Step[] {
  if (!random.chance(0.2)) return others;
  const steps = drawLinkFaults(random, scope);
  const beginMs = steps[0]?.atMs ?? 0;
  const quietUntilMs = random.chance(0.75) ? beginMs + detectionMs + random.below(detectionMs) : 0;
  return [...others.filter(({ atMs }) => atMs >= quietUntilMs), ...steps];
}

function drawLinkFaults(random: SeededRandom, { hosts, networks, durationMs }: Scope): Step[] {
  const network: NetworkChoice = networks === 'shared' || random.chance(0.2) ? 'both' : 'storage';
  const host = random.pick(hosts).name;
  const beginMs = 300 + random.below(Math.floor(durationMs / 8));
  const kind = random.pick(['host', 'host', 'network', 'blackHole', 'blackHole']);
  const steps: Step[] = [];
  if (kind === 'blackHole') {
    const endMs = beginMs + 500 + random.below(random.pick([10_000, 60_000, 90_000]));
    steps.push({ atMs: beginMs, kind: 'dropLargeFrames', host, network });
    steps.push({ atMs: endMs, kind: 'heal', network });
  } else {
    const groups = hosts.map(({ name }) => [name]);
    const down: StepKind =
      kind === 'host' ? { kind: 'isolate', host, network } : { kind: 'partition', network, groups };
    const downMs = random.pick([1500, 3000, 4000, 4000]);
    const upMs = random.pick([300, 1500, 3000, 6000]);
    let atMs = beginMs;
    for (let flaps = random.pick([3, 5, 20]); flaps > 0; flaps -= 1) {
      steps.push({ atMs, ...down });
      atMs += downMs + random.below(1000);
      steps.push({ atMs, kind: 'heal', network });
      atMs += upMs + random.below(1000);
    }
  }
  return steps.filter((step) => step.atMs < durationMs);
}
