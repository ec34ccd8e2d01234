// Named repositories, and the result of their check, as text.

import { append } from '../../../model/primitives/multimap.ts';
import { roundSize } from '../../../model/quantities.ts';
import type { RepositoryCheckReply, RepositoryReply } from '../../../schema/backup/repositories.ts';
import type { Io } from '../../shell/io.ts';
import { columns } from '../../shell/tables.ts';
import { inline } from '../../shell/terminal.ts';
import { counted } from '../../shell/texts.ts';

export function repositoryTable(io: Io, repositories: readonly RepositoryReply[]): string {
  if (repositories.length === 0) {
    return 'There are no named repositories. Add one with `holdfast backup repository add`.\n';
  }
  return columns(
    io,
    ['NAME', 'LOCATION', 'ENDPOINT', 'ENCRYPTED', 'LOCK', 'BANDWIDTH', 'SCHEDULES'],
    repositories.map((one) => [
      one.name,
      inline(one.location),
      `${one.endpoint ?? '-'}${one.virtualHost ? ' (virtual host)' : ''}${one.temporaryCredentials ? ' (temporary credentials)' : ''}`,
      one.encrypted ? 'yes' : 'no',
      one.lockDays === null ? '-' : counted(one.lockDays, 'day'),
      one.maxBytesPerSecond === null ? '-' : `${roundSize(one.maxBytesPerSecond)}/s`,
      one.schedules?.length ?? '-',
    ]),
  );
}

/** Hosts with the same finding share a line. */
export function checkText(io: Io, { hosts, warnings = [] }: RepositoryCheckReply): string {
  const table = columns(
    io,
    ['HOST', 'STATE', 'BACKUPS', 'FREE'],
    hosts.map(({ host, problem, backups, freeBytes }) => [
      host,
      problem === null ? 'ok' : io.style('red', 'failed'),
      String(backups ?? '-'),
      freeBytes === null ? '-' : roundSize(freeBytes),
    ]),
  );
  const findings = new Map<string, string[]>();
  for (const { host, problem, hint, notes } of hosts) {
    for (const text of problem === null ? notes : [`${problem}. ${hint}`.trim()])
      append(findings, text, host);
  }
  const lines = [...findings].map(([text, names]) => `${names.join(', ')}: ${inline(text)}\n`);
  lines.push(...warnings.map((text) => `${inline(text)}\n`));
  return lines.length === 0 ? table : `${table}\n${lines.join('')}`;
}
