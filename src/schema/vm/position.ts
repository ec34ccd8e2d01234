// The schema of the counters that order a VM's backups and recovery points.

import { closed, integer, optional } from '../common.ts';

export const position = optional(
  closed({
    handover: integer('The number of the handover under which the VM ran; 0: none.'),
    sequence: integer('A counter within that.'),
  }),
  'What orders the backups of a VM without a clock. Absent in backups from before release 0.5.0.',
);
