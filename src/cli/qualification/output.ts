// Where a report goes. Standard output and the files get only what may be shared, and standard error gets the names.

import { accessSync, constants, statSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { briefLegendLines, legendLines, legendTitle } from '../../report/legend.ts';
import { reportFiles } from '../../report/page.ts';
import { plugOrder } from '../../report/words.ts';
import type { Qualification } from '../../schema/cluster/qualification.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { textLines } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { reportText, verdictLine } from './report-text.ts';

export interface OutputOptions {
  readonly html?: string;
  readonly json?: string;
  readonly strict?: true;
  readonly details?: true;
}

/** Changes no file, because the run may yet be refused. */
export function assertWritable({ html, json }: OutputOptions): void {
  if (html && json && resolve(html) === resolve(json))
    throw new UsageError('--html and --json name the same file.');
  for (const file of [html ?? [], json ?? []].flat()) {
    if (file.startsWith('-'))
      throw new UsageError(
        `Expected a file, not "${file}".`,
        'For JSON on standard output, use -o json.',
      );
    const problem = writeProblem(file);
    if (problem !== null) throw new UsageError(`Cannot write "${file}": ${problem}.`);
  }
}

function writeProblem(file: string): string | null {
  try {
    const found = statSync(resolve(file), { throwIfNoEntry: false });
    if (found?.isDirectory() || file.endsWith('/')) return 'it is a folder';
    accessSync(found ? file : `${dirname(file)}/`, constants.W_OK);
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Throws unless the cluster has passed. */
export function deliver(
  session: Session,
  run: Qualification,
  options: OutputOptions,
  warnings: readonly string[] = [],
): void {
  const { io } = session;
  const { id, report, legend, pullPower, waitsFor } = run;
  session.print(report, () => reportText(io, report));
  const shown = options.details ? legendLines(legend) : briefLegendLines(run);
  const more = options.details
    ? `The id of this run is ${id}`
    : `All names, and the exact words of \`doctor\`: \`holdfast cluster qualify show ${id} --details\``;
  io.err(textLines(['', `${legendTitle}:`, ...[...shown, more].map((line) => `  ${line}`)]));
  for (const text of warnings) session.tell(`warning: ${inline(text)}`);
  // On a terminal, the tables have pushed the report's first line out of sight.
  const verdict = io.errIsTerminal && !session.json ? ['', verdictLine(io, report)] : [];
  io.err(textLines([...verdict, plugOrder(pullPower ?? '', waitsFor) ?? false]));
  for (const format of ['json', 'html'] as const) {
    const file = options[format];
    if (file === undefined) continue;
    writeFileSync(file, reportFiles[format](report));
    session.tell(`Wrote ${file}.`);
  }
  if (report.outcome !== 'passed') throw new AlreadyReported();
  if (!options.strict || report.findings.length === 0) return;
  session.tell('With --strict, a warning fails the command.');
  throw new AlreadyReported();
}
