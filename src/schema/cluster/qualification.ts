// Schemas of qualifications: requests, and a report together with the names that it leaves out.

import { Type } from 'typebox';
import { interfaceNamePattern } from '../../model/network/host-layout.ts';
import { qualificationLimits, stepNames } from '../../model/qualification/steps.ts';
import {
  between,
  closed,
  field,
  flag,
  HostName,
  type Infer,
  integer,
  integerOrNull,
  nullable,
  number,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
} from '../common.ts';
import { outcome, QualificationReportSchema, Step } from './qualification-report.ts';

const { loadMs, maxNetworks } = qualificationLimits;

const Network = closed({
  bridge: field(
    Type.String({ pattern: interfaceNamePattern, description: 'the name of a bridge' }),
    'Name of the bridge.',
  ),
  vlan: optional(between(1, 4094), 'The VLAN.', 'untagged'),
  mtu: optional(between(576, 9216), 'The size of the large probes.', '1500'),
});

export const QualificationRequestSchema = closed({
  disruptive: flag('Also the load and the drills. All VMs must be off.'),
  loadMs: optional(between(loadMs.min, loadMs.max), 'How long the load lasts.', '10 minutes'),
  pullPower: optional(
    HostName,
    'The host whose plug you will pull. Without `disruptive` or `only`, no other step runs.',
  ),
  networks: optional(
    Type.Array(Network, { maxItems: maxNetworks, description: `up to ${maxNetworks} networks` }),
    'Networks that every host must reach, besides those of the VMs and of the uplinks.',
  ),
  only: optional(
    Type.Array(Step, { minItems: 1, maxItems: stepNames.length, description: 'a list of steps' }),
    'Runs only these steps, and `guests` if they need it.',
  ),
});

export const QualificationParamsSchema = closed({
  id: field(textUpTo(128, 'the id of a qualification'), 'Id of the qualification.'),
});

const id = text('Its id, which is that of its task.');

export const QualificationSummarySchema = closed({
  id,
  user: textOrNull('Who has asked for it over HTTPS.'),
  outcome,
  startedAt: number('Milliseconds since 1970.'),
  steps: field(Type.Array(Step), 'The wanted steps.'),
  failures: integer('Findings that fail it.'),
  warnings: integer('The other findings.'),
});

export const QualificationListSchema = closed({
  qualifications: field(Type.Array(QualificationSummarySchema), 'The newest first.'),
  missing: texts('Hosts that could not be asked for the runs that they have led.'),
});

export const QualificationSchema = closed({
  id,
  user: textOrNull('Who has asked for it over HTTPS.'),
  pullPower: textOrNull('The host of the power test.'),
  waitsFor: field(
    nullable(Type.Enum(['cut', 'return'])),
    'What the user must do with that host now: pull its plug, or power it on.',
  ),
  report: field(QualificationReportSchema, 'The only part that is meant to be shared.'),
  legend: field(
    closed({
      hosts: objects('In the order of their numbers.', {
        name: text('Name of the host.'),
        devices: texts('Names of its devices, in the order of their numbers.'),
      }),
      bridges: texts('Names of the bridges, in the order of their numbers.'),
      details: objects('The words of `doctor` and of errors.', {
        step: field(Step, 'The step that has met them.'),
        finding: integerOrNull('Number of the finding that they explain, from 1.'),
        text: text('They may name hosts, addresses and paths.'),
      }),
    }),
    'What the report leaves out.',
  ),
});

export type QualificationRequest = Infer<typeof QualificationRequestSchema>;
export type QualificationSummary = Infer<typeof QualificationSummarySchema>;
export type QualificationList = Infer<typeof QualificationListSchema>;
export type Qualification = Infer<typeof QualificationSchema>;
