// Schemas of the cluster's history: pages of events, and the timelines of VMs.

import { Type } from 'typebox';
import { auditLimits } from '../../model/monitoring/audit-retention.ts';
import {
  defaultPageEvents,
  type HistoryEvent,
  maxPageEvents,
  timelineOutcomes,
  timelinePartNames,
} from '../../model/monitoring/history.ts';
import { ClusterEventSchema } from '../cluster/cluster.ts';
import { type Gap, gaps } from '../cluster/event-gaps.ts';
import {
  between,
  boolean,
  closed,
  field,
  type Infer,
  integer,
  marked,
  nullable,
  number,
  numberOrNull,
  optional,
  text,
  textOrNull,
  vmIdAndName,
  written,
} from '../common.ts';
import { RestartReasonSchema } from '../vm/vm.ts';

/** Every host compares each name with each event that it reads. */
const maxNames = 64;
export const List = Type.String({
  pattern: `^[^,]+(,[^,]+){0,${maxNames - 1}}$`,
  maxLength: 4096,
  description: `at most ${maxNames} names, separated by commas`,
});
export const Time = Type.String({ pattern: '^\\d{1,15}$', description: 'milliseconds since 1970' });

const filters = {
  vm: optional(
    marked('vmFilter', List),
    'Only events of these VMs, by name or id, separated by commas.',
  ),
  host: optional(List, 'Only events that these hosts observed.'),
  user: optional(List, 'Only audit records of these users, by name or id.'),
  type: optional(List, 'Only these types, or groups of types such as `failover`.'),
};

export const HistoryStreamQuerySchema = closed(filters);

export const HistoryQuerySchema = closed({
  since: optional(Time, 'Only events from this time on, in milliseconds since 1970.'),
  until: optional(Time, 'Only events before this time.'),
  ...filters,
  order: optional(
    Type.Enum(['asc', 'desc'], { description: 'asc or desc' }),
    '`asc`: the oldest first.',
    '`desc`',
  ),
  limit: optional(
    Type.String({
      pattern: `^([1-9]\\d{0,2}|${maxPageEvents})$`,
      description: `a whole number from 1 to ${maxPageEvents}`,
    }),
    'The most events on the page. A page may have fewer, or none, without being the last.',
    `\`${defaultPageEvents}\``,
  ),
  cursor: optional(
    Type.String({ maxLength: 256, description: 'a cursor' }),
    '`next` of the previous page, from any host. Keep the other parameters.',
  ),
});

export const HistoryEventSchema = closed({
  ...ClusterEventSchema.properties,
  run: text("Id of the daemon's process. `host`, `run` and `sequence` identify the event."),
  sequence: integer('Counts the events of that run.'),
});

export const HistoryPageSchema = closed({
  events: field(Type.Array(HistoryEventSchema), 'The events, in the order asked for.'),
  next: textOrNull('The cursor of the next page; null on the last.'),
  gaps,
});

export const AuditRetentionSchema = closed({
  keepMs: field(
    between(auditLimits.minKeepMs, auditLimits.maxKeepMs, 'a number of milliseconds'),
    'For how long audit records stay at least: 90 to 3650 days. A shorter time deletes older records.',
  ),
});

export const AuditRetentionChangeSchema = closed({
  ...AuditRetentionSchema.properties,
  ...written,
});

const Part = closed({
  name: field(Type.Enum([...timelinePartNames]), 'What the time was spent on. A name may repeat.'),
  offsetMs: number('Its start, from `startedAt`. It begins where the part before ends.'),
  durationMs: numberOrNull('Its length; null if its end is not known.'),
  note: textOrNull('What was waited for, or what failed.'),
});

const Entry = closed({
  kind: field(Type.Enum(['outage', 'migration']), 'What happened.'),
  outcome: field(Type.Enum([...timelineOutcomes]), 'How it ended. `unknown`: no event says so.'),
  startedAt: number("Milliseconds since 1970. A failover starts at the VM's last sign of life."),
  durationMs: numberOrNull('Until its end, or until now if it is ongoing; null if not known.'),
  downtimeMs: numberOrNull(
    'From `startedAt` until the guest ran again, or its pause in a migration; null if not known.',
  ),
  from: textOrNull('The host that the VM ran on.'),
  to: textOrNull('The host that it ran on afterwards, or the target of the migration.'),
  text: text('What happened, as a sentence.'),
  parts: field(Type.Array(Part), 'In order. Empty for a migration that has not reported its end.'),
  restart: field(nullable(RestartReasonSchema), 'The evidence for a restart by HA.'),
});

export const VmTimelineSchema = closed({
  ...vmIdAndName,
  isRemoved: optional(Type.Boolean(), 'Present if the VM was removed.'),
  entries: field(Type.Array(Entry), 'Its outages and migrations, the oldest first.'),
  truncated: boolean('The VM has older events than were read.'),
  gaps,
});

export type HistoryEventReply = Infer<typeof HistoryEventSchema>;
export type HistoryGapReply = Infer<typeof Gap>;
export type HistoryPageReply = Infer<typeof HistoryPageSchema>;
export type TimelineEntryReply = Infer<typeof Entry>;
export type VmTimelineReply = Infer<typeof VmTimelineSchema>;

export interface HistoryPage extends HistoryPageReply {
  readonly events: readonly HistoryEvent[];
}
