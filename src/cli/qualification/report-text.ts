// Qualifications as text.

import { type Cell, tableOf } from '../../report/section.ts';
import { reportTitle, viewOf } from '../../report/view.ts';
import { findingsText, outcomeWords, scopeText } from '../../report/words.ts';
import type { QualificationList } from '../../schema/cluster/qualification.ts';
import type { QualificationReport } from '../../schema/cluster/qualification-report.ts';
import type { Io } from '../shell/io.ts';
import { columns, textLines } from '../shell/tables.ts';
import { timeText } from '../shell/texts.ts';

const colours = {
  good: 'green',
  warning: 'yellow',
  danger: 'red',
  info: 'cyan',
  neutral: 'dim',
} as const;

const styled = (io: Io, cell: Cell): string =>
  typeof cell === 'string' ? cell : io.style(colours[cell[1]], cell[0]);

export const verdictLine = (io: Io, report: QualificationReport): string =>
  `${reportTitle}: ${styled(io, viewOf(report).verdict)}`;

export function reportText(io: Io, report: QualificationReport): string {
  const { summary, findings, sections } = viewOf(report);
  const tables = sections.map((section) => {
    const { head, cells } = tableOf(section);
    const rows = cells.map((row) => row.map((cell) => styled(io, cell)));
    const table = columns(
      io,
      head.map((text) => text.toUpperCase()),
      rows,
    );
    return `${section.title}:\n${table}${textLines(section.notes ?? [])}`;
  });
  const found = findings.flatMap(({ title, text, next }) => [
    `${styled(io, title)} ${text}`,
    `   ${next}`,
  ]);
  return [
    textLines([verdictLine(io, report), ...summary]),
    ...(found.length === 0 ? [] : [textLines(['Findings:', ...found])]),
    ...tables,
  ].join('\n');
}

export function listText(io: Io, { qualifications }: QualificationList): string {
  if (qualifications.length === 0) return 'No qualification was found.\n';
  const rows = qualifications.map((it) => [
    it.id,
    timeText(it.startedAt),
    styled(io, [it.outcome, outcomeWords[it.outcome][1]]),
    findingsText(it),
    scopeText(it.steps),
  ]);
  return columns(io, ['ID', 'STARTED', 'OUTCOME', 'FINDINGS', 'STEPS'], rows);
}
