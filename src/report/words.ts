// What the CLI and the web UI say around a report: its outcome, the warnings before a run, and the orders of the power test.

import { type StepName, stepNames, steps } from '../model/qualification/steps.ts';
import { counted } from '../model/text/counted.ts';
import type { Qualification } from '../schema/cluster/qualification.ts';

export type Tone = 'neutral' | 'good' | 'info' | 'warning' | 'danger';
export type Word = readonly [text: string, tone: Tone];

export const outcomeWords: Readonly<Record<Qualification['report']['outcome'], Word>> = {
  running: ['Running', 'info'],
  passed: ['Passed', 'good'],
  failed: ['Failed', 'danger'],
  incomplete: ['Incomplete', 'warning'],
  cancelled: ['Cancelled', 'neutral'],
  interrupted: ['Interrupted', 'warning'],
};

export const scopeText = (wanted: readonly StepName[]): string =>
  wanted.length <= 3
    ? wanted.join(', ') || 'none'
    : `${wanted.length} of ${stepNames.length}: ${[...new Set(wanted.map((it) => steps[it].level))].join(', ')}`;

export const findingsText = (count: { failures: number; warnings: number }): string =>
  [
    count.failures && counted(count.failures, 'failure'),
    count.warnings && counted(count.warnings, 'warning'),
  ]
    .filter(Boolean)
    .join(' and ') || 'none';

export const missingText = (hosts: readonly string[]): string =>
  `Runs that were led by ${hosts.join(', ')} are missing, because ${hosts.length === 1 ? 'that host' : 'these hosts'} could not be asked.`;

export const disruptionWarning =
  'A disruptive run puts full load on all hosts, and cuts off each host in turn. All VMs must stay off until it ends.';

export const cutWarning = (host: string): string =>
  `You will be asked to pull all power cords of ${host}. The cut is real, and can damage the file systems of a drive that lies about flushes.`;

export const acceptanceWarning =
  'A device that has lost flushed writes can lose data of VMs in a power failure. Accepting it only ends the warning.';

type Wait = Qualification['waitsFor'];

/** What the user must do with the host of the power test, which has waited for `before` until now. */
export function plugOrder(host: string, now: Wait, before: Wait = null): string | null {
  if (now === 'cut')
    return `Pull all power cords of ${host} now. Do not shut it down, and do not use its power button.`;
  if (now === 'return')
    return `${host} is silent. Leave it without power for 30 s, then plug it in and power it on.`;
  if (before === 'cut')
    return `Do NOT pull the power cords of ${host}: the wait for the cut has ended.`;
  return null;
}
