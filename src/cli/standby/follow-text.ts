// Standby VMs as tables and sentences.

import { formatDuration } from '../../model/quantities.ts';
import { mappingText } from '../../model/standby/mappings.ts';
import { incompleteText } from '../../model/standby/recovery-points.ts';
import { roughDuration } from '../../model/text/rough-duration.ts';
import { csvTime } from '../../report/csv-rows.ts';
import type {
  StandbyReply,
  StandbysAdded,
  StandbyTagReply,
} from '../../schema/standby/standbys.ts';
import { dataCell, durationCell, sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { columns, pairs, textLines, withNotes } from '../shell/tables.ts';
import { timeText } from '../shell/texts.ts';

export const ageText = ({ ageMs }: StandbyReply): string =>
  ageMs === null ? '-' : roughDuration(ageMs);

function stateText(io: Io, { isLate, problem, points }: StandbyReply): string {
  if (isLate) return io.style('red', 'late');
  if (problem !== null) return io.style('yellow', 'failing');
  return points.at(-1)?.lacks ? io.style('yellow', 'incomplete') : io.style('green', 'ok');
}

function tagText({ tag, repository, more, problem }: StandbyTagReply): string {
  if (problem) return `VMs with the tag ${tag} cannot be added from ${repository}: ${problem}`;
  const unlisted = more > 0 ? ` ${more} more have no standby VM.` : '';
  return `VMs with the tag ${tag} are added from ${repository}.${unlisted}`;
}

export function standbyTable(
  io: Io,
  all: readonly StandbyReply[],
  tags: readonly StandbyTagReply[],
): string {
  const rows = all.map((one) => [
    one.name,
    stateText(io, one),
    dataCell(ageText(one), { 'NEWEST POINT (UTC)': csvTime(one.points.at(-1)?.createdAt) }),
    durationCell(one.rpoMs, formatDuration),
    one.points.length,
    one.points.at(-1)?.cluster ?? '-',
    one.repository,
  ]);
  const missing = tags.flatMap(({ repository, missing: some }) =>
    some.map((one) => ({ ...one, repository })),
  );
  for (const { name, repository } of missing)
    rows.push([name, io.style('red', 'missing'), '-', '-', 0, '-', repository]);
  const table =
    rows.length === 0
      ? 'There are no standby VMs. Add one with `holdfast standby add`.\n'
      : columns(io, ['NAME', 'STATE', 'AGE', 'RPO', 'POINTS', 'CLUSTER', 'REPOSITORY'], rows);
  const notes = [
    ...all.flatMap(({ name, problem, points }) =>
      [problem, incompleteText(points)].flatMap((text) =>
        text === null ? [] : `${name}: ${text}`,
      ),
    ),
    ...missing.map(({ name, reason }) => `${name}: ${reason}`),
    ...tags.map(tagText),
  ];
  return withNotes(table, notes);
}

export function standbyDetail(io: Io, one: StandbyReply): string {
  const facts = Object.entries({
    Name: one.name,
    State: stateText(io, one),
    Problem: one.problem ?? '',
    Incomplete: incompleteText(one.points) ?? '',
    Age: ageText(one),
    RPO: formatDuration(one.rpoMs),
    Repository: one.repository,
    'Points to keep': one.keep,
    Bridges: mappingText(one.bridges),
    VLANs: mappingText(one.vlans),
    'Device pools': mappingText(one.pools),
    Policies: mappingText(one.policies, one.policy),
    Storage: one.storage ?? '',
    Differences: one.notes.join('. '),
  }).filter(([, value]) => value !== '');
  const isAnyIncomplete = one.points.some(({ lacks }) => lacks !== undefined);
  const headers = [
    'RECOVERY POINT',
    'TIME (UTC)',
    'CLUSTER',
    ...(isAnyIncomplete ? ['LACKS'] : []),
  ];
  const rows = one.points.map(({ backup, createdAt, cluster, lacks }) => [
    backup,
    timeText(createdAt),
    cluster,
    ...(isAnyIncomplete ? [sizeCell(lacks?.bytes)] : []),
  ]);
  return `${pairs(io, facts)}\n${columns(io, headers, rows)}`;
}

export function addedText({ added }: StandbysAdded, tag: string | undefined): string {
  const none = `No new VM of another cluster has the tag ${tag} in its newest backup.`;
  return textLines([
    ...added.flatMap(({ name, backup, notes }) => [
      `Added standby VM ${name} at backup ${backup}.`,
      ...notes.map((note) => `  ${note}.`),
    ]),
    added.length === 0 && none,
    tag !== undefined && `VMs that get the tag ${tag} later are added after their next backup.`,
  ]);
}
