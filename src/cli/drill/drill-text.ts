// Plans and reports of drills, for people.

import { differenceText, subjectText, untestedText } from '../../model/ha/drill.ts';
import { formatDuration } from '../../model/quantities.ts';
import type { DrillPlan, DrillReport } from '../../schema/cluster/drills.ts';
import { type Cell, dataCell, durationCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { columns, tableOf, textLines } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { counted, spanText, timeText } from '../shell/texts.ts';

const span = (ms: number | null): Cell => durationCell(ms, spanText);

export function planText({ kind, host, guests, awayMs }: DrillPlan): string {
  const away = kind === 'host' ? `cuts ${host} off for ${formatDuration(awayMs)}, and ` : '';
  const names = guests.map(({ name }) => name).join(', ');
  const killed =
    names === '' ? 'no guest' : `${counted(guests.length, 'guest')} as a power cut would: ${names}`;
  return inline(`The drill ${away}kills ${killed}.`);
}

export function reportText(io: Io, report: DrillReport): string {
  const { id, startedAt, outcome, problems, vms } = report;
  const title = `Drill ${id} of ${subjectText(report)}, at ${timeText(startedAt)} UTC: ${outcome}`;
  const head = ['VM', 'RESULT', 'HOST', 'STARTED', 'REHEARSAL', 'DIFFERENCE', 'SERVING'];
  const rows = vms.map((vm) => [
    vm.name,
    vm.outcome === 'notServing' ? 'not serving' : vm.outcome,
    vm.to ?? '-',
    span(vm.runsAfterMs),
    span(vm.predictedMs),
    dataCell(differenceText(vm, spanText), {}),
    vm.outcome === 'running' ? dataCell('no checks', { '* (s)': null }) : span(vm.servesAfterMs),
  ]);
  const untested = untestedText(report);
  const lines = textLines([title, ...problems, ...(untested ? [untested] : [])]);
  return rows.length === 0 ? lines : `${lines}\n${columns(io, head, rows)}`;
}

export function listText(io: Io, drills: readonly DrillReport[]): string {
  if (drills.length === 0) return 'The history has no drill.\n';
  return tableOf(io, drills, (drill) => {
    const { id, startedAt, outcome, vms, user } = drill;
    const times = vms.map((vm) => vm.servesAfterMs ?? vm.runsAfterMs ?? 0);
    const slowestMs = outcome === 'passed' && times.length > 0 ? Math.max(...times) : null;
    return {
      ID: id,
      'STARTED (UTC)': timeText(startedAt),
      OF: subjectText(drill),
      RESULT: outcome,
      VMS: vms.length,
      SLOWEST: span(slowestMs),
      USER: user ?? '-',
    };
  });
}
