// Schemas of the availability report.

import { Type } from 'typebox';
import { outageCauseNames } from '../../model/monitoring/outage-causes.ts';
import { gaps } from '../cluster/event-gaps.ts';
import {
  boolean,
  closed,
  field,
  type Infer,
  integer,
  marked,
  number,
  numberOrNull,
  optional,
  vmIdAndName,
} from '../common.ts';
import { List, Time } from './history.ts';

export const AvailabilityQuerySchema = closed({
  since: optional(
    Time,
    'Start of the period, in milliseconds since 1970.',
    '30 days before its end',
  ),
  until: optional(Time, 'End of the period.', 'now'),
  vm: optional(marked('vm', List), 'Only these VMs, by name or id, separated by commas.'),
});

const Outages = closed({
  cause: field(Type.Enum(outageCauseNames), 'What began the outages.'),
  isPlanned: boolean('Whether this cause counts as planned.'),
  count: integer('Number of outages.'),
  downMs: number('Their downtime within the period.'),
});

const figures = {
  uptimePercent: numberOrNull(
    'The share of `upMs` in uptime and downtime, rounded down to three decimals; null if it had neither.',
  ),
  upMs: number('Time in which it ran, and passed its checks if it had any.'),
  unplannedMs: number('Unplanned downtime.'),
  plannedMs: number('Planned downtime.'),
  offMs: number('Time in which it was powered off or suspended on purpose.'),
  unknownMs: number('Time for which the history proves none of these.'),
  causes: field(Type.Array(Outages), 'Its outages, by cause.'),
};

const Vm = closed({
  ...vmIdAndName,
  isRemoved: boolean('The VM no longer exists.'),
  ongoing: optional(
    Type.Enum(['down', 'unknown']),
    'If the period reaches the present: it has an unplanned outage now, or may have one because its host is silent.',
  ),
  ...figures,
});

export const AvailabilitySchema = closed({
  since: number('Start of the period, in milliseconds since 1970.'),
  until: number('End of the period.'),
  vms: field(Type.Array(Vm), 'The VMs that existed in the period, by name.'),
  total: optional(closed(figures), 'The figures of these VMs, added up.'),
  gaps,
});

export type VmAvailability = Infer<typeof Vm>;
export type AvailabilityReply = Infer<typeof AvailabilitySchema>;
