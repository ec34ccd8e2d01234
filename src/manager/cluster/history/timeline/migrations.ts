// The timeline entries of live migrations, from the last event that each source has reported.

import type { MigrationReason } from '../../../../model/ha/migration.ts';
import type { HistoryEvent, MigrationDetails } from '../../../../model/monitoring/history.ts';
import type { TimelineEntryReply } from '../../../../schema/monitoring/history.ts';
import { type Mark, type Present, partsOf } from './parts.ts';

const outcomes = ['completed', 'failed', 'cancelled', 'lost'] as const;

const reasons: Readonly<Record<string, string | null>> = {
  user: null,
  maintenance: 'its host was entering maintenance',
  shutdown: 'its host was shutting down',
  rule: 'it broke a placement rule there',
  failback: 'a host that it prefers was available again',
  balance: 'the load of the hosts was uneven',
  network: 'a network that it needs was faulty on its host',
} satisfies Record<MigrationReason, string | null>;

export function migrationEntries(
  events: readonly HistoryEvent[],
  present: Present,
): TimelineEntryReply[] {
  const latest = new Map<string, HistoryEvent>();
  for (const event of events) {
    const id = event.details?.['migration'];
    if (typeof id === 'string' && event.type.startsWith('vm.migrat')) latest.set(id, event);
  }
  return [...latest.values()].map(({ at, text, details }) => {
    const { migration, from, to, phase, startedAt, copyingAt, switchingAt, downtimeMs } =
      details as MigrationDetails;
    const marks: Mark[] = [{ name: 'prepare', at: startedAt }];
    if (copyingAt !== null) marks.push({ name: 'copy', at: copyingAt });
    if (switchingAt !== null) marks.push({ name: 'switchover', at: switchingAt });
    const ended = outcomes.find((it) => it === phase);
    const isActive = present.migration === migration;
    const span = partsOf(marks, ended !== undefined ? at : isActive ? present.now : null);
    const outcome = ended ?? (isActive ? 'ongoing' : 'unknown');
    // Only the end says when each part began.
    const parts = ended === undefined ? [] : span.parts;
    return {
      kind: 'migration',
      outcome,
      ...span,
      parts,
      downtimeMs,
      from,
      to,
      text: withReason(text, details as MigrationDetails),
      restart: null,
    };
  });
}

function withReason(text: string, { reason, isReturn, phase, to }: MigrationDetails): string {
  if (!isReturn) return reasons[reason] ? `${text}. Reason for the move: ${reasons[reason]}` : text;
  return `${text}. It ${phase === 'completed' ? 'returned' : 'was to return'} after the ${reason} of ${to}`;
}
