// Schemas for preparing a restart of the daemon.

import { limits } from '../../model/limits.ts';
import {
  between,
  closed,
  Flag,
  type Infer,
  integer,
  objects,
  optional,
  text,
  textOrNull,
  vmIdAndName,
} from '../common.ts';

export const RestartRequestSchema = closed({
  forMs: optional(
    between(limits.minRestartMs, limits.maxRestartMs, 'a number of milliseconds'),
    'How long the guests may run without the daemon, from now on.',
    String(limits.defaultRestartMs),
  ),
});

export const RestartPreparationSchema = closed({
  host: text('The host that answered.'),
  forMs: integer('How long its guests may run without the daemon.'),
  leaseMs: integer('If the host fails, HA restarts its VMs only this long after the request.'),
  isStoreAtRisk: optional(
    Flag,
    'Present if the next daemon may be unable to open the store, so that a restart would reboot the guests.',
  ),
  vms: objects('The VMs of this host.', {
    ...vmIdAndName,
    problem: textOrNull('Why it did not get the longer lease; null if it did.'),
    endsAtDeadline: optional(
      Flag,
      'Present if its guest is killed, not paused, when its lease ends: it has a PCI device that can reach the outside.',
    ),
  }),
});

export type RestartPreparationReply = Infer<typeof RestartPreparationSchema>;
