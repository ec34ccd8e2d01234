// The standby VMs, with the age of each against its recovery point objective.

import { DatabaseBackup, Pencil, RefreshCw, Trash2 } from 'lucide-preact';
import { incompleteText } from '../../../../src/model/standby/recovery-points.ts';
import type { StandbyReply, StandbyTagReply } from '../../../../src/schema/standby/standbys.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge, badge, type Word } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { openDialog } from '../../components/dialog.tsx';
import { CreateButton } from '../../components/dialog-button.tsx';
import { reportTask } from '../../components/outcome.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState } from '../../components/states.tsx';
import { actionsColumn, type Column, TableCard } from '../../components/table.tsx';
import { ActiveTasks } from '../../components/task-state.tsx';
import { formatDuration, formatTime } from '../../format.ts';
import { PromotionButtons } from './promotion-dialogs.tsx';
import { AddDialog, askToRemove, SettingsDialog, type Subject } from './standby-dialogs.tsx';

function stateOf({ isLate, problem, points }: StandbyReply): Word {
  if (isLate) return ['Late', 'danger'];
  if (problem !== null) return ['Failing', 'warning'];
  return points.at(-1)?.lacks ? ['Incomplete', 'warning'] : ['Within RPO', 'good'];
}

const settingColumns: readonly Column<Subject>[] = [
  { header: 'RPO', cell: ({ rpoMs }) => formatDuration(rpoMs) },
  { header: 'Repository', secondary: true, cell: ({ repository }) => repository },
];

const columns: readonly Column<StandbyReply>[] = [
  {
    header: 'Name',
    cell: ({ vm, name }) => <a href={`/vms/${vm}`}>{name}</a>,
    sortBy: ({ name }) => name,
  },
  {
    header: 'State',
    cell: (one) => (
      <>
        {badge(stateOf(one))}{' '}
        <small class="muted">{one.problem ?? incompleteText(one.points)}</small>
      </>
    ),
  },
  {
    header: 'Age',
    cell: ({ ageMs }) =>
      ageMs === null ? 'No recovery point' : formatDuration(1000 * Math.ceil(ageMs / 1000)),
    sortBy: ({ ageMs }) => ageMs ?? Number.MAX_VALUE,
  },
  ...settingColumns,
  { header: 'Cluster', secondary: true, cell: ({ points }) => points.at(-1)?.cluster },
  {
    header: 'Recovery points',
    secondary: true,
    cell: ({ points }) => points[0] && `${points.length}, since ${formatTime(points[0].createdAt)}`,
  },
];

function Gaps({ missing, more, problem }: StandbyTagReply) {
  if (missing.length === 0 && problem === null) return <span class="muted">None</span>;
  return (
    <>
      {missing.map(({ origin, name, reason }) => (
        <div key={origin}>
          <Badge tone="danger">{name}</Badge> <small class="muted">{reason}</small>
        </div>
      ))}
      {more > 0 && <div>and {more} more</div>}
      {problem !== null && (
        <div>
          <Badge tone="warning">Unknown</Badge> <small class="muted">{problem}</small>
        </div>
      )}
    </>
  );
}

const tagColumns: readonly Column<StandbyTagReply>[] = [
  { header: 'Tag', cell: ({ tag }) => tag },
  { header: 'VMs without a standby VM', cell: (tag) => <Gaps {...tag} /> },
  ...settingColumns,
];

async function update({ vm, name }: StandbyReply): Promise<void> {
  reportTask(
    await call('POST /v1/standbys/:vm/update', { vm }),
    () => `${name} has the newest backup`,
  );
}

function Actions({ subject }: { subject: Subject }) {
  const name = 'tag' in subject ? `the tag ${subject.tag}` : subject.name;
  return (
    <span style={{ display: 'inline-flex' }}>
      {'vm' in subject && (
        <Button
          needs="POST /v1/standbys/:vm/update"
          icon={RefreshCw}
          label={`Update ${name} now`}
          onClick={() => update(subject)}
        />
      )}
      <Button
        needs="PATCH /v1/standbys/:vm"
        icon={Pencil}
        label={`Edit ${name}`}
        onClick={() => openDialog(<SettingsDialog subject={subject} />)}
      />
      <Button
        needs="DELETE /v1/standbys/:vm"
        icon={Trash2}
        label={`Remove ${name}`}
        onClick={() => askToRemove(subject)}
      />
    </span>
  );
}

const actions: Column<Subject> = actionsColumn((subject) => <Actions subject={subject} />);

export function StandbyPage() {
  const standbys = useResource('GET /v1/standbys', { everyMs: 5000 });
  const tags = useResource('GET /v1/standby-tags', { everyMs: 5000 }).data ?? [];
  const add = (
    <CreateButton needs="POST /v1/standbys" dialog={<AddDialog />}>
      Add standby VMs
    </CreateButton>
  );
  const empty = (
    <EmptyState icon={DatabaseBackup} title="No standby VMs yet">
      A standby VM is a stopped copy of another cluster's VM, kept up to date from its backups.
    </EmptyState>
  );
  return (
    <Page
      title="Standby VMs"
      actions={
        <>
          <PromotionButtons standbys={standbys.data ?? []} />
          {add}
        </>
      }
    >
      {['add', 'test', 'promote', 'demote'].map((verb) => (
        <ActiveTasks key={verb} shows={({ kind }) => kind === `standby.${verb}`} />
      ))}
      <TableCard
        label="Standby VMs"
        columns={[...columns, actions]}
        rows={standbys}
        rowKey={({ vm }) => vm}
        empty={empty}
      />
      {tags.length > 0 && (
        <TableCard
          title="Followed tags"
          columns={[...tagColumns, actions]}
          rows={tags}
          rowKey={({ tag }) => tag}
        />
      )}
    </Page>
  );
}
