// Schemas for the rolling update of a cluster.

import { Type } from 'typebox';
import { rebootChoices, updateStates, updateSteps } from '../../model/ha/update.ts';
import {
  boolean,
  closed,
  field,
  flag,
  HostName,
  type Infer,
  integer,
  numberOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
} from '../common.ts';
import { PlannedRestarts } from './maintenance.ts';

const HostNames = Type.Array(HostName, {
  minItems: 1,
  maxItems: 1000,
  description: 'a list of hosts',
});
const Reboot = Type.Enum([...rebootChoices], { description: rebootChoices.join(', ') });
const timeOrNull = (meaning: string) => numberOrNull(`${meaning}, in milliseconds since 1970.`);

export const UpdateRequestSchema = closed({
  hosts: optional(
    HostNames,
    'The hosts to update, in this order.',
    'all; the master and the host that is asked come last',
  ),
  reboot: optional(Reboot, 'Whether a host reboots after its script. `auto`: if needed.', '`auto`'),
  allowDowntime: flag(
    'Go on although VMs cannot migrate, or objects are inaccessible without a host. A reboot shuts such guests down or pauses them.',
  ),
  allowRestart: flag(
    'Shut down each VM with a PCI or USB device in the turn of its host, so that HA starts it elsewhere or afterwards.',
    '`allowDowntime`',
  ),
});
export type UpdateRequest = Infer<typeof UpdateRequestSchema>;

export const UpdateResumeSchema = closed({
  skip: optional(HostNames, 'Hosts to leave out. One that is in maintenance stays so.'),
  allowDowntime: flag('As for the start.', 'unchanged'),
  allowRestart: flag('As for the start.', 'unchanged'),
});
export type UpdateResume = Infer<typeof UpdateResumeSchema>;

export const UpdatePlanSchema = closed({
  hosts: objects('The hosts, in the order of their turns.', {
    name: text('Name of the host.'),
    script: textOrNull("The path of its own script. Null: the distribution's upgrade."),
    vms: integer('Number of its guests.'),
    migrationMs: integer('How long they are expected to take to leave.'),
    stuck: objects('Its other VMs that cannot migrate.', {
      name: text('Name of the VM.'),
      reason: text('Why not.'),
    }),
    restarts: optional(
      PlannedRestarts,
      'Its VMs with PCI or USB devices, which leave by a restart. Absent if it has none.',
    ),
    blockers: texts('What would be inaccessible without it.'),
  }),
  refusals: texts('Why the update would be refused. Empty if it can begin.'),
});
export type UpdatePlan = Infer<typeof UpdatePlanSchema>;

export const UpdateStatusSchema = closed({
  state: field(
    Type.Enum([...updateStates]),
    'Of the last update. While it is `pausing` or `cancelling`, a host finishes its turn.',
  ),
  since: timeOrNull('When it was ordered'),
  current: textOrNull('The host whose turn it is.'),
  problem: textOrNull('Why it has failed.'),
  nextStep: textOrNull('What to do now.'),
  hosts: objects('The hosts, in the order of their turns.', {
    name: text('Name of the host.'),
    step: field(Type.Enum([...updateSteps]), 'Where it stands.'),
    since: timeOrNull('When that step began or failed'),
    detail: textOrNull('What the step waits for.'),
    hasRebooted: boolean('The update has rebooted it.'),
  }),
});
export type UpdateReply = Infer<typeof UpdateStatusSchema>;

export const HostSoftwareSchema = closed({
  name: text('Name of the host.'),
  answered: boolean('Otherwise the rest is unknown, or the last that was known.'),
  version: textOrNull('The release of its daemon.'),
  rebootReason: textOrNull('Why it runs old code until it reboots.'),
  oldGuests: texts(
    'Its VMs whose QEMU, guard or libraries were replaced. A migration renews them.',
  ),
});
export type HostSoftwareReply = Infer<typeof HostSoftwareSchema>;

export const UpdateOutputSchema = closed({
  output: text("The last 64 KiB that the host's last update script has printed."),
});
