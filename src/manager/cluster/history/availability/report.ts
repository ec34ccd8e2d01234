// The availability report: adds up the phases of each VM, as far as somebody was observing them.

import { uptimePercentOf } from '../../../../model/monitoring/availability.ts';
import type { HistoryEvent } from '../../../../model/monitoring/history.ts';
import { type OutageCause, outageCauses } from '../../../../model/monitoring/outage-causes.ts';
import { withoutBinPrefix } from '../../../../model/names.ts';
import { append } from '../../../../model/primitives/multimap.ts';
import { forEachOf, type Work } from '../../../../ports/slices.ts';
import type { VmAvailability } from '../../../../schema/monitoring/availability.ts';
import { sortedByName } from '../../../name-order.ts';
import { inEpochOrder } from '../steps.ts';
import { withUnseenPauses } from '../timeline/unseen-pauses.ts';
import { type Coverage, overlapMs, type Span } from './coverage.ts';
import { isOutage, type Phase, type PresentVm, phasesOf } from './phases.ts';

/** The events of one VM are replayed without a break. The time before the newest so many is unknown. */
const maxEventsOfVm = 3000;

/** A period that ended at most this long ago reaches the present. */
const presentMs = 1000;

interface Evidence {
  /** Oldest first. */
  readonly events: readonly HistoryEvent[];
  /** Events before this time were not read. */
  readonly readSince: number;
  readonly vms: readonly PresentVm[];
  readonly coverage: Coverage;
  readonly now: number;
}

export function* availabilityOf(evidence: Evidence, period: Span): Work<VmAvailability[]> {
  const { coverage, now } = evidence;
  const present = new Map(evidence.vms.map((vm) => [vm.id, vm]));
  const eventsOf = new Map(evidence.vms.map(({ id }) => [id, [] as HistoryEvent[]]));
  yield* forEachOf(evidence.events, (event) => {
    if (event.vm !== undefined) append(eventsOf, event.vm, event);
  });
  const rows: VmAvailability[] = [];
  for (const [vm, events] of eventsOf) {
    const phases = phasesOf(
      withUnseenPauses(inEpochOrder(events.slice(-maxEventsOfVm), now)),
      present.get(vm),
      coverage,
      now,
    );
    const knownSince = events.at(-maxEventsOfVm)?.at ?? evidence.readSince;
    const totals = totalsOf(phases, coverage, period, knownSince);
    const name = present.get(vm)?.name ?? withoutBinPrefix(events.at(-1)?.vmName ?? vm);
    const isRemoved = !present.has(vm);
    const ongoing = period.to < now - presentMs ? null : ongoingOf(phases, present.get(vm));
    if (totals !== null && !(isRemoved && totals.uptimePercent === null))
      rows.push({ vm, name, isRemoved, ...totals, ...(ongoing && { ongoing }) });
    yield;
  }
  return sortedByName(rows);
}

function ongoingOf(phases: readonly Phase[], vm: PresentVm | undefined): 'down' | 'unknown' | null {
  if (vm === undefined) return null;
  if (vm.grace) return 'down';
  if (vm.power === 'unknown')
    return vm.trouble === 'down' ? 'down' : vm.host === null ? null : 'unknown';
  const state = phases.at(-1)?.state ?? 'unknown';
  return isOutage(state) && !outageCauses[state].isPlanned ? 'down' : null;
}

/** When the phase is known to have lasted. */
function knownSpans({ state, host }: Omit<Phase, 'at'>, coverage: Coverage): readonly Span[] {
  if (state === 'unknown') return [];
  // Only a guest's own host would have reported its end.
  if (state === 'up') return coverage.of(host);
  // No guest starts while all hosts are off.
  return isOutage(state) && host === null ? coverage.withBlackouts : coverage.ofAny;
}

/** Null if the VM did not exist in the period. */
function totalsOf(phases: readonly Phase[], coverage: Coverage, period: Span, knownSince: number) {
  const sums = { upMs: 0, unplannedMs: 0, plannedMs: 0, offMs: 0, unknownMs: 0 };
  const causes = new Map<OutageCause, VmAvailability['causes'][number]>();
  let previous: Phase['state'] | null = null;
  for (const [index, { at, state, host }] of phases.entries()) {
    const from = Math.round(Math.max(at, period.from));
    const to = Math.round(Math.min(phases[index + 1]?.at ?? period.to, period.to));
    if (to <= from || state === 'absent') continue;
    const observed = knownSpans({ state, host }, coverage);
    const knownMs = Math.round(overlapMs(observed, { from: Math.max(from, knownSince), to }));
    sums.unknownMs += to - from - knownMs;
    if (isOutage(state)) {
      const { isPlanned } = outageCauses[state];
      const { count = 0, downMs = 0 } = causes.get(state) ?? {};
      const more = { count: count + Number(state !== previous), downMs: downMs + knownMs };
      causes.set(state, { cause: state, isPlanned, ...more });
      sums[isPlanned ? 'plannedMs' : 'unplannedMs'] += knownMs;
    } else sums[`${state}Ms`] += knownMs;
    previous = state;
  }
  if (previous === null) return null;
  return { uptimePercent: uptimePercentOf(sums), ...sums, causes: [...causes.values()] };
}
