// The report of a rehearsal: a table of its cases, or of the VMs of its one case, and then the weaknesses.

import {
  findingsOf,
  findingTitle,
  type RehearsedCase,
  slowestMs,
  withOutcome,
} from '../../model/ha/rehearsal.ts';
import { durationCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { columns, paragraphs, tableOf, textLines } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { counted } from '../shell/texts.ts';

export function rehearsalText(
  io: Io,
  cases: readonly RehearsedCase[],
  notes: readonly string[],
): string {
  const [first] = cases;
  return paragraphs([
    textLines(notes),
    first !== undefined && cases.length === 1 ? vmTable(io, first) : caseTable(io, cases),
    ...troubles(cases),
    verdict(io, cases),
  ]);
}

/** For the cases that were done when the user stopped the rehearsal. */
export function unfinishedRehearsalText(io: Io, cases: readonly RehearsedCase[]): string {
  return cases.length === 0 ? '' : paragraphs([caseTable(io, cases), ...troubles(cases)]);
}

/** For a cluster that does not exist yet. */
export function plannedRehearsalText(
  io: Io,
  cases: readonly RehearsedCase[],
  hasDetails: boolean,
): string {
  return paragraphs([
    `${io.style('bold', 'Rehearsal:')}\n${caseTable(io, cases)}`,
    ...(hasDetails ? cases.map((it) => vmTable(io, it)) : []),
    ...troubles(cases),
  ]);
}

function troubles(cases: readonly RehearsedCase[]): string[] {
  const problems = new Set(cases.flatMap((it) => it.problems));
  return [
    ...findingsOf(cases).map((finding) =>
      textLines([
        `${findingTitle(finding)}: ${finding.weakness.text}.`,
        ...finding.weakness.cures.map(
          (it) => `  ${it.text}${it.command === null ? '.' : `: ${it.command}`}`,
        ),
      ]),
    ),
    textLines([...problems].map((it) => `The result is unreliable. In the simulator: ${it}`)),
  ];
}

function seconds(ms: number | null): string {
  return ms === null ? '-' : `${(ms / 1000).toFixed(1)} s`;
}

function caseTable(io: Io, cases: readonly RehearsedCase[]): string {
  return tableOf(io, cases, (it) => ({
    CASE: it.id,
    MIGRATED: withOutcome(it, 'migrated').length,
    RESTARTED: withOutcome(it, 'restarted').length,
    SLOWEST: durationCell(slowestMs(it), seconds),
    WAITING: withOutcome(it, 'waits').length,
    DOWN: withOutcome(it, 'down').length,
    RESULT: it.ok ? 'ok' : io.style('red', 'failed'),
  }));
}

function vmTable(io: Io, { title, vms }: RehearsedCase): string {
  const rows = vms
    .filter(({ outcome }) => outcome !== 'unaffected')
    .map((vm) => [
      vm.name,
      vm.outcome,
      vm.from,
      vm.to ?? '-',
      durationCell(vm.runsAfterMs, seconds),
    ]);
  const head = textLines([
    `${title}. That affects ${rows.length} of ${counted(vms.length, 'running VM')}.`,
  ]);
  return rows.length === 0
    ? head
    : `${head}\n${columns(io, ['VM', 'OUTCOME', 'FROM', 'TO', 'RUNS AFTER'], rows)}`;
}

function verdict(io: Io, cases: readonly RehearsedCase[]): string {
  const failed = cases.filter(({ ok }) => !ok);
  const text =
    failed.length === 0
      ? 'No protected VM that runs now would stay down.'
      : io.style('red', `${failed.length} of ${counted(cases.length, 'case')} failed.`);
  const example = inline((failed[0] ?? cases[0])?.id ?? '');
  return cases.length === 1
    ? `${text}\n`
    : `${text} To see each VM, name a case: \`holdfast cluster rehearse ${example}\`\n`;
}
