// The results of a rehearsal: its cases, the VMs of one case, and the weaknesses with their cures.

import { Play } from 'lucide-preact';
import {
  findingsOf,
  findingTitle,
  type RehearsedCase,
  type RehearsedVm,
  slowestMs,
  withOutcome,
} from '../../../../src/model/ha/rehearsal.ts';
import { path } from '../../api/client.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { EmptyState, FindingAdvice, Notice } from '../../components/states.tsx';
import { type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { formatDuration } from '../../format.ts';

const time = (ms: number | null) => (ms === null ? '–' : formatDuration(ms));

const countOf = (header: string, outcome: RehearsedVm['outcome']): Column<RehearsedCase> => ({
  header,
  align: 'end',
  secondary: outcome !== 'down',
  cell: (one) => withOutcome(one, outcome).length,
});

export function CaseTable({
  cases,
  onPlay,
}: {
  cases: readonly RehearsedCase[];
  onPlay: (id: string) => void;
}) {
  const columns: readonly Column<RehearsedCase>[] = [
    { header: 'Case', cell: ({ id }) => <strong>{id}</strong> },
    { header: 'Fault', secondary: true, cell: ({ title }) => title },
    countOf('Migrated', 'migrated'),
    countOf('Restarted', 'restarted'),
    { header: 'Slowest', align: 'end', cell: (one) => time(slowestMs(one)) },
    countOf('Waiting', 'waits'),
    countOf('Down', 'down'),
    {
      header: 'Result',
      cell: ({ ok }) => <Badge tone={ok ? 'good' : 'danger'}>{ok ? 'Passed' : 'Failed'}</Badge>,
    },
    {
      header: 'Play',
      align: 'end',
      cell: ({ id }) => <Button icon={Play} label={`Play ${id}`} onClick={() => onPlay(id)} />,
    },
  ];
  return <TableCard label="Cases" columns={columns} rows={cases} />;
}

const vmColumns: readonly Column<RehearsedVm>[] = [
  { header: 'VM', cell: ({ name }) => <a href={path`/vms/${name}`}>{name}</a> },
  fieldColumn('Outcome', 'outcome'),
  { header: 'From', cell: ({ from }) => from },
  { header: 'To', cell: ({ to }) => to ?? '–' },
  {
    header: 'Runs after',
    align: 'end',
    cell: (vm) => time(vm.runsAfterMs),
    sortBy: (vm) => vm.runsAfterMs ?? 0,
  },
];

export function VmTable({ result }: { result: RehearsedCase }) {
  return (
    <TableCard
      title="Affected VMs"
      columns={vmColumns}
      rows={result.vms.filter(({ outcome }) => outcome !== 'unaffected')}
      empty={<EmptyState title="No VM is affected" />}
    />
  );
}

export function Weaknesses({ cases }: { cases: readonly RehearsedCase[] }) {
  return (
    <>
      {[...new Set(cases.flatMap(({ problems }) => problems))].map((problem) => (
        <Notice key={problem} tone="danger" title="The result is unreliable">
          In the simulator: {problem}
        </Notice>
      ))}
      {findingsOf(cases).map((finding) => (
        <Notice
          key={`${finding.vms[0]} ${finding.ids[0]}`}
          tone={finding.outcome === 'down' ? 'danger' : 'warning'}
          title={findingTitle(finding)}
        >
          <p>Cause: {finding.weakness.text}.</p>
          {finding.weakness.cures.map((remedy) => (
            <p key={remedy.command ?? remedy.text}>
              <FindingAdvice advice={remedy} />
            </p>
          ))}
        </Notice>
      ))}
    </>
  );
}
