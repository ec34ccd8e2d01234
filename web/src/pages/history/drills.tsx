// The reports of drills.

import { Zap } from 'lucide-preact';
import { differenceText, subjectText, untestedText } from '../../../../src/model/ha/drill.ts';
import type { DrilledVmReply, DrillReport } from '../../../../src/schema/cluster/drills.ts';
import { useResource } from '../../api/resource.ts';
import { Badge, type Tone } from '../../components/badge.tsx';
import { Card } from '../../components/card.tsx';
import { Gaps } from '../../components/gaps.tsx';
import { EmptyCard, Loaded, Notice } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { RunningTask } from '../../components/task-state.tsx';
import { formatDuration, formatTime } from '../../format.ts';

const tones: Readonly<Record<DrillReport['outcome'], Tone>> = {
  running: 'info',
  passed: 'good',
  failed: 'danger',
  cancelled: 'neutral',
  interrupted: 'warning',
};
const results = { serving: 'Serving', running: 'Running', notServing: 'Not serving', down: 'Down' };
const span = (ms: number | null): string => (ms === null ? '-' : formatDuration(ms));

const columns: readonly Column<DrilledVmReply>[] = [
  { header: 'VM', cell: ({ name }) => name },
  { header: 'Result', cell: ({ outcome }) => results[outcome] },
  { header: 'Host', cell: ({ to }) => to ?? '-', secondary: true },
  { header: 'Started', cell: (vm) => span(vm.runsAfterMs), align: 'end' },
  { header: 'Rehearsal', cell: (vm) => span(vm.predictedMs), align: 'end' },
  {
    header: 'Difference',
    cell: (vm) => differenceText(vm, formatDuration),
    align: 'end',
    secondary: true,
  },
  {
    header: 'Serving',
    cell: (vm) => (vm.outcome === 'running' ? 'No checks' : span(vm.servesAfterMs)),
    align: 'end',
  },
];

function Drill({ report }: { report: DrillReport }) {
  const { id, outcome, problems, vms } = report;
  const untested = untestedText(report);
  const title = `Drill of ${subjectText(report)}, ${formatTime(report.startedAt)}`;
  return (
    <Card
      title={title}
      flush={outcome !== 'running'}
      actions={<Badge tone={tones[outcome]}>{outcome}</Badge>}
    >
      {outcome === 'running' && <RunningTask id={id} />}
      {problems.length > 0 && <Notice tone={tones[outcome]}>{problems.join('. ')}.</Notice>}
      {untested && <Notice tone="info">{untested}</Notice>}
      <Table label={title} columns={columns} rows={vms} rowKey={({ vm }) => vm} empty={null} />
    </Card>
  );
}

export function Drills() {
  const resource = useResource('GET /v1/drills', { when: ({ type }) => type.startsWith('drill.') });
  return (
    <Loaded resource={resource}>
      {({ drills, gaps }) => (
        <>
          <Gaps what="Events" gaps={gaps} />
          {drills.length === 0 && (
            <EmptyCard icon={Zap} title="There has been no drill">
              A drill kills a guest or cuts off a host, and measures until the services are back.
            </EmptyCard>
          )}
          {drills.map((report) => (
            <Drill key={report.id} report={report} />
          ))}
        </>
      )}
    </Loaded>
  );
}
