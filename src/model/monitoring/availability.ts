// The forms of the availability report that the command and the web UI share.

import { type OutageCause, outageCauseNames, outageCauses } from './outage-causes.ts';

const times = ['up', 'unplanned', 'planned', 'off', 'unknown'] as const;

interface Row extends Readonly<Record<`${(typeof times)[number]}Ms`, number>> {
  readonly vm: string;
  readonly name: string;
  readonly isRemoved: boolean;
  readonly uptimePercent: number | null;
  readonly causes: readonly { cause: OutageCause; count: number; downMs: number }[];
}

interface Report {
  readonly since: number;
  readonly until: number;
  readonly vms: readonly Row[];
}

export function uptimeText({ uptimePercent }: Row): string {
  return uptimePercent === null ? '-' : `${uptimePercent.toFixed(3)}%`;
}

export function causesText({ causes }: Row, duration: (ms: number) => string): string {
  return causes
    .map(
      ({ cause, count, downMs }) => `${outageCauses[cause].title}: ${count} (${duration(downMs)})`,
    )
    .join(', ');
}

/** One row for each VM. Lines end with LF alone, because the command escapes a CR. */
export function availabilityCsv(
  { since, until, vms }: Report,
  timeText: (at: number) => string,
): string {
  const head = [
    ...'name id removed since until uptimePercent'.split(' '),
    ...times.map((time) => `${time}Seconds`),
    ...outageCauseNames.flatMap((cause) => [`${cause}Count`, `${cause}Seconds`]),
  ];
  const rows = vms.map((vm) => [
    vm.name,
    vm.vm,
    String(vm.isRemoved),
    timeText(since),
    timeText(until),
    vm.uptimePercent ?? '',
    ...times.map((time) => vm[`${time}Ms`] / 1000),
    ...outageCauseNames.flatMap((cause) => {
      const { count = 0, downMs = 0 } = vm.causes.find((it) => it.cause === cause) ?? {};
      return [count, downMs / 1000];
    }),
  ]);
  return [head, ...rows].map((row) => `${row.map(csvCell).join(',')}\n`).join('');
}

/** Quotes alone do not keep a spreadsheet from evaluating a formula. A leading apostrophe does. */
function csvCell(value: string | number): string {
  if (typeof value === 'number') return String(value);
  const text = value.replace(/\p{Cc}/gu, ' ').replace(/^(?=[\s=+\-@])/, "'");
  return /^[\w.:-]*$/.test(text) ? text : `"${text.replaceAll('"', '""')}"`;
}
