// Schemas of drills: the plan to confirm, the request, and the report.

import { Type } from 'typebox';
import { drillKinds, drillLimits } from '../../model/ha/drill.ts';
import {
  between,
  closed,
  field,
  HostIdText,
  type Infer,
  number,
  numberOrNull,
  optional,
  text,
  textOrNull,
  texts,
  VmIdText,
  VmNameOrId,
} from '../common.ts';
import { gaps } from './event-gaps.ts';

const { awayMs, timeoutMs } = drillLimits;

const subject = {
  kind: field(Type.Enum([...drillKinds], { description: 'vm or host' }), 'What fails.'),
  name: field(VmNameOrId, 'Name of the VM or the host.'),
};
const host = field(HostIdText, 'The host on which guests are killed.');
const guest = { vm: field(VmIdText, 'Id of the VM.'), name: text('Name of the VM.') };

export const DrillSubjectSchema = closed(subject);

export const DrillPlanSchema = closed({
  ...subject,
  host,
  guests: field(Type.Array(closed(guest)), 'The guests that would be killed.'),
  awayMs: number('How long the host would stay away by default; 0 in the drill of a VM.'),
  refusals: texts('Why the drill would be refused now.'),
});

export const DrillRequestSchema = closed({
  ...subject,
  guests: field(
    Type.Array(VmNameOrId),
    'The guests that may be killed, by name or id. The drill is refused unless it would kill exactly these.',
  ),
  awayMs: optional(
    between(awayMs.min, awayMs.max),
    'How long the host stays off its networks.',
    'as in the plan',
  ),
  timeoutMs: optional(
    between(timeoutMs.min, timeoutMs.max),
    'How long the VMs may take to come back.',
    `\`${timeoutMs.default}\``,
  ),
  prediction: optional(
    Type.Array(
      closed({
        name: field(VmNameOrId, 'Name of the VM.'),
        runsAfterMs: numberOrNull(
          'When it runs again. Null: it does not, and the drill is refused.',
        ),
      }),
    ),
    'The result of a rehearsal, which the report is compared with.',
  ),
});

const DrilledVm = closed({
  ...guest,
  outcome: field(
    Type.Enum(['serving', 'running', 'notServing', 'down']),
    '`running`: it has no checks. `notServing`: it runs, but its checks have not passed.',
  ),
  to: textOrNull('The host that restarted it.'),
  runsAfterMs: numberOrNull('From the failure until its processors ran.'),
  servesAfterMs: numberOrNull('From the failure until its checks passed.'),
  predictedMs: numberOrNull('`runsAfterMs` in the rehearsal.'),
});

export const DrillReportSchema = closed({
  id: text('Id of the drill, and of its task.'),
  ...subject,
  host,
  user: textOrNull('Who asked for it; null for the API socket.'),
  startedAt: number('Time of the failure, in milliseconds since 1970.'),
  outcome: field(
    Type.Enum(['running', 'passed', 'failed', 'cancelled', 'interrupted']),
    '`interrupted`: the host that was measuring has stopped, or cannot be reached.',
  ),
  problems: texts('Why it has not passed.'),
  vms: field(
    Type.Array(DrilledVm),
    'The guests that were killed. Empty until the drill has ended.',
  ),
});

export const DrillListSchema = closed({
  drills: field(Type.Array(DrillReportSchema), 'The drills in the history, the newest first.'),
  gaps,
});

export type DrillSubject = Infer<typeof DrillSubjectSchema>;
export type DrillPlan = Infer<typeof DrillPlanSchema>;
export type DrillRequest = Infer<typeof DrillRequestSchema>;
export type DrilledVmReply = Infer<typeof DrilledVm>;
export type DrillReport = Infer<typeof DrillReportSchema>;
export type DrillList = Infer<typeof DrillListSchema>;
