// `--output csv`. A command composes its text as usual, but each table in it is a token. Standard output then gets the
// tables as CSV, and standard error all other text, so that no note is lost and none gets into the data.

import type { CommandUnknownOpts } from '@commander-js/extra-typings';
import type { CsvValue } from '../../report/csv-rows.ts';
import type { Cell } from './cells.ts';
import { UsageError } from './failure.ts';
import type { CsvOutput, Io } from './io.ts';

/** The commands that print a table, besides each `list` and each with `--select`. */
export const tabularCommands =
  `vm migrations, vm show, vm stats, vm top, vm metadata get, vm metadata set, image catalogue,
cluster status, cluster what-if, cluster rehearse, cluster plan, cluster qualify show, cluster address show,
cluster rotate-ca status, cluster encryption, cluster balance, cluster moves, cluster update status, cluster upgrade status,
host show, host stats, host workers, host list-found, host maintenance status, site maintenance status, pool devices,
pool show, installer hardware, storage show, network show, network status, private-network show, firewall show,
firewall orphans, ha status, drill vm, drill host, drill show, backup repository check, backup job show, standby show,
events, task show, report, sim compare`.split(/,\s/);

/** These print a table only with one of these options. */
export const tabularOptions: Readonly<Record<string, readonly string[]>> = {
  'vm recover': ['all', 'from'],
  'vm import': ['file'],
  'backup restore': ['all'],
  'cluster update': ['dryRun'],
};

function assertTabular(command: CommandUnknownOpts): void {
  const names = [];
  for (let at = command; at.parent !== null; at = at.parent) names.unshift(at.name());
  const path = names.join(' ');
  const options = command.opts();
  if (options['watch'] === true)
    throw new UsageError('--watch and --output csv exclude each other.');
  const isTabular =
    command.name() === 'list' ||
    tabularCommands.includes(path) ||
    ['select', ...(tabularOptions[path] ?? [])].some((key) => options[key] !== undefined);
  if (isTabular) return;
  throw new UsageError(`\`holdfast ${path}\` has no table to print as CSV.`, 'Use --output json.');
}

/** A cell with data may stand for several columns, or for none. */
function dataRows(head: readonly string[], rows: readonly (readonly Cell[])[]): CsvValue[][] {
  const keys = head.map((_, at) => {
    const cells = rows.map((row) => row[at]).filter((cell) => typeof cell === 'object');
    return cells.length === 0
      ? ['*']
      : [...new Set(cells.flatMap(({ data }) => Object.keys(data)))];
  });
  const valuesOf = (cell: Cell = '', own: readonly string[]): CsvValue[] =>
    own.map((key, index) => {
      if (typeof cell === 'object') return cell.data[key] ?? null;
      return index === 0 && cell !== '-' ? cell : null;
    });
  return [
    keys.flatMap((own, at) => own.map((key) => key.replace('*', () => head[at] ?? ''))),
    ...rows.map((row) => keys.flatMap((own, at) => valuesOf(row[at], own))),
  ];
}

/** Returns the streams for the program's commands. They change once a command is about to run with `--output csv`. */
export function withCsv(program: CommandUnknownOpts, io: Io): Io {
  const prefix = `table-${Math.random().toString(36).slice(2)}-`;
  const token = new RegExp(`${prefix}(\\d+);`, 'g');
  const tables: { readonly rows: CsvValue[][]; readonly text: string }[] = [];
  let csv: CsvOutput | undefined;
  let hasWritten = false;
  program.hook('preAction', async (_program, command) => {
    if (program.opts()['output'] !== 'csv') return;
    assertTabular(command);
    const { byteOrderMark, csvText } = await import('../../report/csv.ts');
    csv = {
      token: (head, rows, text) =>
        `${prefix}${tables.push({ rows: dataRows(head, rows), text }) - 1};`,
      write(rows) {
        io.out((hasWritten ? '' : byteOrderMark) + csvText(rows));
        hasWritten = true;
      },
    };
  });
  return {
    ...io,
    get csv() {
      return csv;
    },
    style: (format, text) => (csv ? text : io.style(format, text)),
    err: (text) => io.err(csv ? text.replace(token, (_, at) => tables[at]?.text ?? '') : text),
    out(text) {
      if (csv === undefined) return io.out(text);
      for (const [, at] of text.matchAll(token)) {
        if (hasWritten) io.out('\n');
        csv.write(tables[Number(at)]?.rows ?? []);
      }
      const rest = text.replace(token, '').trim();
      if (rest !== '') io.err(`${rest}\n`);
    },
  };
}
