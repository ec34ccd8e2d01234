// Schemas of the test, the promotion and the demotion of several VMs.

import { Type } from 'typebox';
import { BackupId } from '../backup/backups.ts';
import { holdMs, salvage } from '../backup/boot-test.ts';
import {
  between,
  closed,
  ErrorSchema,
  Flag,
  field,
  flag,
  type Infer,
  integer,
  nullable,
  numberOrNull,
  optional,
  text,
  textOrNull,
  texts,
  VmNameOrId,
} from '../common.ts';
import { Bridge, standbySettings } from '../vm/standby-mark.ts';
import { MissingStandbySchema } from './standbys.ts';

const someVms = { minItems: 1, maxItems: 1000, description: 'a list of 1 to 1000 VMs' };

const selection = {
  vms: optional(Type.Array(VmNameOrId, someVms), 'Names or ids of the VMs.'),
  tag: optional(
    Type.String({ minLength: 1, description: 'a tag' }),
    'Instead of `vms`: those with this tag.',
  ),
  all: optional(Flag, 'Instead of `vms`: all to which the request applies.'),
};

const point = {
  backup: optional(BackupId, 'The recovery point.', 'the newest'),
  before: optional(
    between(0, 1e14),
    'Instead of `backup`: the newest recovery point up to this time, in milliseconds since 1970.',
  ),
};

const subject = {
  vm: text('Id of the VM.'),
  name: text('Its name.'),
  backup: textOrNull('The backup with its content; null if none is involved.'),
  createdAt: numberOrNull('The instant that the backup shows, in milliseconds since 1970.'),
};

export const PlanRequestSchema = closed({ ...selection, ...point });

export const PromotionPlanSchema = closed({
  ...subject,
  mode: field(
    Type.Enum(['planned', 'forced', 'impossible']),
    '`planned`: no other copy can run. `forced`: that is not certain. `impossible`: it has no such recovery point.',
  ),
  lossMs: numberOrNull('At most the writes of this time are lost. 0: none. Null: unknown.'),
  text: text('The reason for the mode.'),
  notes: texts('What it leaves out or changes.'),
});

export const PromotionPlansSchema = closed({
  vms: field(Type.Array(PromotionPlanSchema), 'The VMs.'),
  missing: field(
    Type.Array(MissingStandbySchema),
    'The VMs that have the tag, or with `all` a followed one, but no standby VM here.',
  ),
});

export const PromoteRequestSchema = closed({
  vms: field(
    Type.Array(
      closed({
        vm: field(VmNameOrId, 'Name or id.'),
        backup: point.backup,
        salvage,
        force: flag(
          'Promote it even if no other cluster has released it. The VM may then run in two clusters.',
          'false',
        ),
      }),
      someVms,
    ),
    'The VMs.',
  ),
  start: flag('Start them.', 'true'),
});

export const DemoteRequestSchema = closed({
  ...selection,
  ...Type.Partial(closed(standbySettings)).properties,
});

export const StandbyTestRequestSchema = closed({
  ...selection,
  ...point,
  bridge: optional(
    Bridge,
    'An isolated bridge on which the copies reach each other.',
    'they have no network',
  ),
  privateNetwork: flag(
    'Instead of `bridge`: the copies keep their MAC and IP addresses, and reach each other on temporary private networks.',
    'false',
  ),
  holdMs,
  salvage,
  timeoutMs: optional(
    between(1000, 86_400_000),
    'How long each guest may take to answer.',
    '10 minutes',
  ),
});

const OutcomeSchema = closed({
  ...subject,
  elapsedMs: integer('From the beginning of the task until this VM was done.'),
  error: field(nullable(ErrorSchema), 'Null if it has succeeded.'),
  notes: texts('What else its user should know.'),
});

export const OutcomesSchema = closed({
  vms: field(Type.Array(OutcomeSchema), 'In the order in which they ended.'),
});

export type PlanRequest = Infer<typeof PlanRequestSchema>;
export type PromotionPlan = Infer<typeof PromotionPlanSchema>;
export type PromotionPlans = Infer<typeof PromotionPlansSchema>;
export type PromoteRequest = Infer<typeof PromoteRequestSchema>;
export type DemoteRequest = Infer<typeof DemoteRequestSchema>;
export type StandbyTestRequest = Infer<typeof StandbyTestRequestSchema>;
export type Outcome = Infer<typeof OutcomeSchema>;
export type Outcomes = Infer<typeof OutcomesSchema>;
