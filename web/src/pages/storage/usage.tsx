// What fills the storage: the VMs and projects by the space that they use.

import { Monitor } from 'lucide-preact';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { UsedSpaceReply, VmSpace } from '../../../../src/schema/storage/used-space.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Card } from '../../components/card.tsx';
import { Progress } from '../../components/progress.tsx';
import { EmptyState, Loaded } from '../../components/states.tsx';
import { type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { WindowedTable } from '../../components/windowed-table.tsx';
import { formatTime, sizeOrDash } from '../../format.ts';
import { growthColumn, spacePolling, usedColumn } from './used-columns.tsx';

type ProjectSpace = UsedSpaceReply['projects'][number];

/** The bars compare each row with the first, which is the largest. */
function figureColumns<Row extends ProjectSpace>(rows: readonly Row[]): Column<Row>[] {
  const mostBytes = Math.max(1, rows[0]?.usedBytes ?? 0);
  const bar = ({ name, usedBytes }: Row) =>
    usedBytes === null ? (
      '–'
    ) : (
      <Progress
        label={`Used space of ${name}`}
        fraction={usedBytes / mostBytes}
        text={roundSize(usedBytes)}
      />
    );
  return [
    { ...usedColumn((row: Row) => row), cell: bar, width: '28%' },
    growthColumn((row: Row) => row),
    {
      header: 'Provisioned',
      secondary: true,
      cell: ({ sizeBytes }) => roundSize(sizeBytes),
      sortBy: ({ sizeBytes }) => sizeBytes,
    },
  ];
}

function vmColumns(vms: readonly VmSpace[]): Column<VmSpace>[] {
  return [
    {
      ...fieldColumn('VM', 'name', (name) => <a href={path`/vms/${name}/hardware`}>{name}</a>),
      width: '28%',
    },
    { ...fieldColumn('Project', 'project'), secondary: true },
    ...figureColumns(vms),
    {
      header: 'Snapshots',
      secondary: true,
      cell: ({ name, snapshotBytes }) =>
        snapshotBytes ? (
          <a href={path`/vms/${name}/snapshots`}>{sizeOrDash(snapshotBytes)}</a>
        ) : (
          '–'
        ),
      sortBy: ({ snapshotBytes }) => snapshotBytes ?? -1,
    },
  ];
}

function Tables({ vms, projects, growthSince }: UsedSpaceReply) {
  if (vms.length === 0) return <EmptyState icon={Monitor} title="No VMs yet" />;
  return (
    <>
      <p class="muted">
        One copy of the data, with that of snapshots.
        {growthSince !== null && ` The growth is since ${formatTime(growthSince)}.`}
      </p>
      <Card flush title="VMs">
        <WindowedTable
          label="Used space of VMs"
          columns={vmColumns(vms)}
          rows={vms}
          rowKey={({ vm }) => vm}
          firstSort={{ header: 'Used', isDescending: true }}
        />
      </Card>
      {projects.length > 0 && (
        <TableCard
          title="Projects"
          columns={[
            fieldColumn<ProjectSpace, 'name'>('Project', 'name'),
            ...figureColumns(projects),
          ]}
          rows={projects}
        />
      )}
    </>
  );
}

export function SpaceUsage() {
  const space = useResource('GET /v1/used-space', spacePolling);
  return <Loaded resource={space}>{(reply) => <Tables {...reply} />}</Loaded>;
}
