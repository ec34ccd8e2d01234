// Named repositories, and the result of their check, as text.

import { append } from '../../../model/primitives/multimap.ts';
import type { RepositoryCheckReply, RepositoryReply } from '../../../schema/backup/repositories.ts';
import { amountCell, rateCell, sizeCell } from '../../shell/cells.ts';
import type { Io } from '../../shell/io.ts';
import { tableOf, withNotes } from '../../shell/tables.ts';
import { counted } from '../../shell/texts.ts';

export function repositoryTable(io: Io, repositories: readonly RepositoryReply[]): string {
  if (repositories.length === 0) {
    return 'There are no named repositories. Add one with `holdfast backup repository add`.\n';
  }
  return tableOf(io, repositories, (one) => ({
    NAME: one.name,
    LOCATION: one.location ?? '-',
    ENDPOINT: `${one.endpoint ?? '-'}${one.virtualHost ? ' (virtual host)' : ''}${one.temporaryCredentials ? ' (temporary credentials)' : ''}`,
    ENCRYPTED: one.encrypted ? 'yes' : 'no',
    LOCK: amountCell(one.lockDays, 'days', (days) => counted(days, 'day')),
    BANDWIDTH: rateCell(one.maxBytesPerSecond),
    SCHEDULES: one.schedules?.length ?? '-',
    JOBS: one.jobs?.join(', ') || '-',
  }));
}

/** Hosts with the same finding share a line. */
export function checkText(io: Io, { hosts, warnings = [] }: RepositoryCheckReply): string {
  const table = tableOf(io, hosts, ({ host, problem, backups, freeBytes }) => ({
    HOST: host,
    STATE: problem === null ? 'ok' : io.style('red', 'failed'),
    BACKUPS: backups ?? '-',
    FREE: sizeCell(freeBytes),
  }));
  const findings = new Map<string, string[]>();
  for (const { host, problem, hint, notes } of hosts) {
    for (const text of problem === null ? notes : [`${problem}. ${hint}`.trim()])
      append(findings, text, host);
  }
  const lines = [...findings].map(([text, names]) => `${names.join(', ')}: ${text}`);
  return withNotes(table, [...lines, ...warnings]);
}
