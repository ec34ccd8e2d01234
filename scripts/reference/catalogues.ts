// docs/reference/events.md and errors.md.

import { httpStatus } from '../../src/api/server/error-replies.ts';
import { cliErrorCodes, exitStatus } from '../../src/cli/shell/failure.ts';
import { type ErrorCode, errorCatalogue } from '../../src/model/errors.ts';
import { eventTypes } from '../../src/model/events.ts';
import { ErrorSchema } from '../../src/schema/common.ts';
import { HistoryEventSchema } from '../../src/schema/monitoring/history.ts';
import { keysOf, keyTable } from './keys.ts';
import { block, code, page, table } from './markdown.ts';

const eventGroups: Readonly<Record<string, string>> = {
  host: 'Hosts and cluster',
  cluster: 'Hosts and cluster',
  master: 'Hosts and cluster',
  vm: 'VMs',
  failover: 'Failover',
  storage: 'Storage',
  audit: 'Audit',
};

export function eventsPage(): string {
  const example = {
    at: 1767322800000,
    host: 'h1',
    type: 'vm.removed',
    vm: '3f2a9c1e5b7d4e60a1c8f0b2d4e6a8c0',
    vmName: 'web',
    text: 'VM web was removed',
    run: '9c41d07be25a3f68',
    sequence: 214,
  };
  const groupOf = (type: string): string => eventGroups[type.replace(/\..*/, '')] ?? 'Other';
  const types = Object.entries(eventTypes);
  return page('Events', 'src/model/events.ts', [
    '`holdfast events` and [`GET /v1/history`](api/monitoring.md#get-v1history) show the [events of all hosts](../operating/history.md). With `--output json`, each line is one event:',
    block('json', JSON.stringify(example)),
    keyTable(keysOf(HistoryEventSchema), { defaults: 'none' }),
    'The meanings below name keys of the [configuration](configuration.md).',
    ...[...new Set(types.map(([type]) => groupOf(type)))].flatMap((title) => [
      `## ${title}`,
      table(
        ['Type', 'Meaning'],
        types
          .filter(([type]) => groupOf(type) === title)
          .map(([type, meaning]) => [code(type), meaning]),
      ),
    ]),
  ]);
}

const exitMeanings: Readonly<Record<keyof typeof exitStatus, string>> = {
  done: 'Success.',
  failed: 'The operation failed or was interrupted, or `cluster status --check` found a warning.',
  wrongUsage:
    'The command line, or an input file that it names, is invalid. An invalid host configuration gives 1.',
};

export function exitStatusTable(): string {
  const names = Object.keys(exitStatus) as (keyof typeof exitStatus)[];
  return table(
    ['Status', 'Meaning'],
    names.map((name) => [String(exitStatus[name]), exitMeanings[name]]),
  );
}

export function errorsPage(): string {
  const example = {
    code: 'unknown-host',
    message: 'The cluster has no host h9',
    todo: errorCatalogue['unknown-host'].hint,
  };
  const codes = (Object.keys(errorCatalogue) as ErrorCode[]).sort();
  return page('Errors', 'src/model/errors.ts', [
    'A command that fails prints one line on standard error, and a hint on a second line if there is one:',
    block('text', `error: ${example.message}\n${example.todo}`),
    'With `--output json` it prints this instead. The [API](api.md) replies with the inner object.',
    block('json', JSON.stringify({ error: example })),
    keyTable(keysOf(ErrorSchema), { defaults: 'none' }),
    '## Exit status',
    exitStatusTable(),
    '## Error codes',
    'An error may carry a more specific hint than the one listed.',
    table(
      ['Code', 'HTTP', 'Meaning', 'Hint'],
      codes.map((one) => [
        code(one),
        String(httpStatus(one)),
        errorCatalogue[one].meaning,
        errorCatalogue[one].hint,
      ]),
    ),
    '## Codes of the CLI',
    table(
      ['Code', 'Meaning'],
      [
        ...Object.entries(cliErrorCodes).map(([name, meaning]) => [code(name), meaning]),
        ['`ENOENT`, `EACCES`, ...', 'A system call of the command itself failed.'],
      ],
    ),
  ]);
}
