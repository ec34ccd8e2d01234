// `holdfast sim compare FILE...`: runs each scenario under Holdfast's strategies and under the conventional ones, and
// prints the results side by side.

import { crc32 } from 'node:zlib';
import type { Command } from '@commander-js/extra-typings';
import { inOwnTurn, settlePromises } from '../../platform/promises.ts';
import { type ComparisonRow, compare, ways } from '../../simulator/run/compare.ts';
import { recordText } from '../shell/formats.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { tableOf } from '../shell/tables.ts';
import { readScenarioFile } from './scenario-file.ts';

export function addCompare(sim: Command, session: Session): void {
  sim
    .command('compare')
    .description(
      "Compare Holdfast's failover strategies with conventional ones on the same scenarios",
    )
    .argument('<file...>', 'Scenario files; their `strategies` key is ignored')
    .option('--json', 'Print the rows as one line of JSON')
    .examples('holdfast sim compare scenarios/compare/both-sides-write.yaml')
    .action(async (files, options) => {
      const json = session.json || options.json === true;
      const scenarios = [];
      for (const file of files) scenarios.push(await readScenarioFile(session.io, file));
      const all: { readonly scenario: string; readonly rows: ComparisonRow[] }[] = [];
      for (const scenario of scenarios) {
        const rows: ComparisonRow[] = [];
        for (const way of ways) {
          const run = () =>
            compare(scenario, way, {
              settle: settlePromises(),
              crc32,
              realTime: () => performance.now(),
              log: null,
            });
          rows.push(await inOwnTurn(run));
        }
        all.push({ scenario: scenario.name, rows });
        if (!json) session.io.out(`${scenario.name}\n${table(session.io, rows)}\n`);
      }
      if (json) session.io.out(recordText(session.format, all));
    });
}

function table(io: Io, rows: readonly ComparisonRow[]): string {
  const seconds = (ms: number | null, none: string) =>
    ms === null ? none : `${(ms / 1000).toFixed(1)} s`;
  return tableOf(io, rows, (row) => ({
    strategy: row.way,
    'VMs restarted': row.vmsRestarted,
    median: seconds(row.medianMs, '-'),
    worst: seconds(row.worstMs, '-'),
    'failed attempts': row.attemptsFailed,
    'updates refused': row.updatesRefused,
    'lost or in conflict': row.updatesLost,
    'new master knows': row.masterKnowsMs === null ? 'never' : `${Math.ceil(row.masterKnowsMs)} ms`,
    queries: row.counters.accessibilityQueries,
    'checks failed': row.checksFailed,
  }));
}
