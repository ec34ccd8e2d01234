// Schemas of what-if, admission control and balancing.

import { Type } from 'typebox';
import { lossCauses } from '../../model/ha/capacity.ts';
import {
  between,
  boolean,
  closed,
  Flag,
  field,
  flag,
  HostIdText,
  HostName,
  type Infer,
  integer,
  number,
  objectOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
  VmIdText,
  VmNameOrId,
} from '../common.ts';

const names = (what: string) =>
  Type.Array(textUpTo(128, `the name of a ${what}`), {
    maxItems: 256,
    description: `a list of up to 256 ${what}s`,
  });

export const WhatIfRequestSchema = closed({
  hosts: optional(names('host'), 'Hosts that fail at once.'),
  sites: optional(names('site'), 'Sites whose hosts fail with them.'),
  pairs: flag('Check each pair of hosts. Excludes `hosts` and `sites`.'),
});

const LostVm = closed({
  vm: field(VmIdText, 'Id of the VM.'),
  name: text('Name of the VM.'),
  host: textOrNull('Where it runs now. A VM on a surviving host can lose its storage.'),
  isProtected: boolean('Whether HA would try to restart it.'),
  cause: field(Type.Enum([...lossCauses]), 'Why it would be down.'),
  text: text('The same as a sentence.'),
});

export const WhatIfSchema = closed({
  isDisarmed: boolean('HA is disarmed. The outcomes assume that it is armed.'),
  limitation: optional(
    Type.String(),
    'The cluster is or may be split: what the outcomes leave out.',
  ),
  failures: objects('The outcome of each failure.', {
    unknown: optional(
      Type.String(),
      'Why the answering host cannot judge this failure. The numbers mean nothing then.',
    ),
    hosts: field(Type.Array(HostIdText), 'The hosts that fail at once.'),
    site: textOrNull('The site that they make up, if they were chosen by it.'),
    restarted: integer('Number of VMs that HA would restart.'),
    lostCount: integer('Number of VMs that would be down.'),
    lost: field(
      Type.Array(LostVm),
      'These VMs, protected ones first. At most 10, unless the request names hosts or sites.',
    ),
    losingDataCount: integer('Number of VMs that would lose data, whether they run or not.'),
    losingData: objects('These VMs. At most 10, unless the request names hosts or sites.', {
      vm: field(VmIdText, 'Id of the VM.'),
      name: text('Name of the VM.'),
      disk: text('A disk whose latest writes have no copy on another host.'),
    }),
  }),
});

export const ToleranceSchema = closed({
  hostFailures: integer(
    'All protected VMs, and the data of all VMs, survive the failure of any this many hosts.',
  ),
  protectedHostFailures: optional(
    Type.Integer(),
    'The number for the protected VMs alone, if that is higher.',
  ),
  isExact: boolean('False: it may be more, but there are too many combinations to check.'),
  isIdle: optional(Type.Boolean(), 'True if no protected VM is running.'),
  limit: textOrNull('Why one more is not tolerated.'),
});

const action = Type.Enum(['warn', 'refuse'], { description: 'warn or refuse' });

export const AdmissionRequestSchema = closed({
  hostFailures: optional(
    between(0, 63),
    'Number of host failures to keep memory for; 0 turns admission control off.',
    'unchanged, or 1',
  ),
  siteFailure: flag('Also keep memory for the loss of any one site.', 'unchanged, or `false`'),
  action: optional(action, 'What becomes of a start that would use it.', 'unchanged, or `warn`'),
});

export const AdmissionSchema = closed({
  reserve: objectOrNull('Null if admission control is off.', {
    hostFailures: integer('Number of host failures to keep memory for.'),
    siteFailure: optional(Flag, 'Present if the memory also covers the loss of any one site.'),
    action: field(action, 'What becomes of a start that would use it.'),
  }),
  problem: textOrNull('How the reserve is broken.'),
});

export const HostLoadSchema = closed({
  cpus: number('CPUs that its guests keep busy.'),
  memoryBytes: number('Resident memory of its guests.'),
});

export const BalancePlanSchema = closed({
  isAutomatic: boolean('Whether automatic balancing of VMs is on.'),
  hosts: objects('The hosts that reported their load.', {
    host: text('Name of the host.'),
    cpuPercent: integer('Share of its CPUs that guests use.'),
    memoryPercent: integer('Share of its memory that guests use.'),
    cpuPercentAfter: integer('The share of CPUs after the moves.'),
    memoryPercentAfter: integer('The share of memory after the moves.'),
  }),
  moves: objects('The migrations, in the order in which to carry them out.', {
    vm: field(VmIdText, 'Id of the VM.'),
    name: text('Name of the VM.'),
    companions: texts('Names of the VMs that move together with it.'),
    from: text('Its host.'),
    to: field(HostIdText, 'The better host.'),
    reason: field(Type.Enum(['cpu', 'memory', 'locality']), 'What the move improves.'),
    text: text('The same as a sentence.'),
  }),
  notes: texts('What the moves leave unbalanced or unknown.'),
});

export const BalancingMoveRequestSchema = closed({
  vm: field(VmNameOrId, 'The VM.'),
  to: field(HostName, 'Its target.'),
});

export const AutoBalancingSchema = closed({
  vms: field(Flag, 'Whether the master balances VMs by itself.'),
});

export type WhatIfBody = Infer<typeof WhatIfRequestSchema>;
export type WhatIfReply = Infer<typeof WhatIfSchema>;
export type ReserveChange = Infer<typeof AdmissionRequestSchema>;
export type AdmissionReply = Infer<typeof AdmissionSchema>;
export type BalancePlanReply = Infer<typeof BalancePlanSchema>;
export type LostVm = Infer<typeof LostVm>;
export type FailureOutcome = WhatIfReply['failures'][number];
export type Tolerance = Infer<typeof ToleranceSchema>;
export type HostLoad = Infer<typeof HostLoadSchema>;
export type BalancingMove = BalancePlanReply['moves'][number];
