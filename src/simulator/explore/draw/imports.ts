// Draws the import of a move file as a few attempts. Each may be cut short by the death of its client or its host, or by a
// full device, and may meet a second admin, a start or a change of the old VM. The end of the run completes the import.

import type { StepKind } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { type Act, devicesOf, drawSpan, drawTime, drawVia, lasting, timed } from './choices.ts';

const as = 'moved';
/** An attempt that is left alone takes a little longer. */
const copyMs = 3500;

export function withImport(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.06)) return plan;
  const { scenario } = plan;
  const { hosts, backend } = scenario.cluster;
  const full = hosts.filter(({ kind }) => kind === 'full');
  const onCeph = backend === 'ceph' && random.chance(0.7);
  const attempt = (via: string): Extract<StepKind, { kind: 'importVm' }> => ({
    kind: 'importVm',
    as,
    via,
    ...(onCeph && { onCeph }),
  });
  let atMs = random.chance(0.5) ? 0 : drawTime(random, scenario, [3000]);
  const steps = Array.from({ length: 2 + random.below(4) }, () => {
    const host = random.pick(full).name;
    const device = random.pick(devicesOf(random.pick(full)));
    const forMs = drawSpan(random, 8000);
    const trouble = random.pick<Act[] | null>([
      null,
      null,
      lasting(forMs, { kind: 'crash', host }, { kind: 'boot', host }),
      lasting(forMs, { kind: 'stopDaemon', host }, { kind: 'startDaemon', host }),
      lasting(forMs, { kind: 'fillDisk', ...device }, { kind: 'freeDisk', ...device }),
    ]);
    const rival = random.pick<Act[]>([
      [],
      [[0, attempt(random.pick(full).name)]],
      [[0, { kind: 'startImported', as, via: drawVia(random, hosts) }]],
      [[0, { kind: 'changeSource', as }]],
    ]);
    const endMs = 100 + random.below(copyMs);
    const begunMs = atMs;
    atMs += endMs + drawSpan(random, 12_000);
    return [
      { atMs: begunMs, ...attempt(host), ...(trouble === null && { forMs: endMs }) },
      ...timed(begunMs + endMs, trouble ?? []),
      ...timed(begunMs + (random.chance(0.3) ? 0 : random.below(atMs - begunMs)), rival),
    ];
  });
  return extended(plan, steps.flat());
}
