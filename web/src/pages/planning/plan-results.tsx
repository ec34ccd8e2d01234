// The results of a plan: the size of the new cluster, the totals, the findings, and each VM.

import { useMemo } from 'preact/hooks';
import { sum } from '../../../../src/model/primitives/totals.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import type { AssessedVm } from '../../../../src/planning/assessment.ts';
import type { MovePlan } from '../../../../src/planning/plan.ts';
import { sections, sizeFacts, sizeHeadline, vmsWith } from '../../../../src/planning/words.ts';
import { Badge } from '../../components/badge.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { SelectField, TextField, useForm } from '../../components/fields.tsx';
import { EmptyCard, Notice, Paragraph } from '../../components/states.tsx';
import { type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { WindowedTable } from '../../components/windowed-table.tsx';

type Cluster = MovePlan['clusters'][number];
type VmRow = AssessedVm & { readonly key: string };

const tones = {
  ready: 'good',
  attention: 'warning',
  blocked: 'danger',
  skipped: 'neutral',
} as const;

function amount<Row>(
  header: string,
  of: (row: Row) => number,
  format: (value: number) => string = String,
): Column<Row> {
  return { header, align: 'end', cell: (row) => format(of(row)), sortBy: of };
}

const clusterColumns: readonly Column<Cluster>[] = [
  { header: 'Cluster', cell: ({ name }) => name },
  amount('VMs', (it) => it.vms),
  ...(['ready', 'attention', 'blocked', 'skipped', 'running'] as const).map((key) =>
    amount<Cluster>(capitalised(key), (it) => it[key]),
  ),
  amount('vCPUs', (it) => it.vcpus),
  amount('Memory', (it) => it.memoryBytes, roundSize),
  amount('Disks', (it) => it.diskBytes, roundSize),
];

/** A windowed table cuts off a long text. */
const oneLine = (text: string) => <span title={text}>{text}</span>;

const vmColumns: readonly Column<VmRow>[] = [
  { ...fieldColumn('VM', 'name', oneLine), width: '20%' },
  { ...fieldColumn('Cluster', 'cluster', oneLine), secondary: true },
  { ...fieldColumn('Power', 'power'), secondary: true },
  { ...amount<VmRow>('Memory', (vm) => vm.memoryBytes, roundSize), secondary: true },
  { ...amount<VmRow>('Disks', (vm) => sum(vm.disksBytes), roundSize), secondary: true },
  fieldColumn('Verdict', 'verdict', (verdict) => (
    <Badge tone={tones[verdict]}>{capitalised(verdict)}</Badge>
  )),
  {
    header: 'Findings',
    width: '28%',
    cell: (vm) => oneLine(vm.findings.map(({ code }) => code).join(', ')),
  },
];

export function Size({ plan }: { plan: MovePlan }) {
  const { size } = plan;
  if (size === null) return <Notice tone="warning" title="No VM is left to size a cluster for" />;
  return (
    <Card stacked title="The new cluster">
      <Notice tone={size.problem === null ? 'good' : 'danger'} title={sizeHeadline(size)} />
      <Facts items={sizeFacts(plan, size)} />
    </Card>
  );
}

export function Verdicts({ plan }: { plan: MovePlan }) {
  const { clusters, totals, unchecked } = plan;
  if (plan.vms.length === 0) return <EmptyCard title="No VM of the export matches the filters" />;
  const rows = clusters.length > 1 ? [...clusters, { name: 'All clusters', ...totals }] : clusters;
  return (
    <>
      <TableCard title="vSphere clusters" columns={clusterColumns} rows={rows} />
      {plan.notes.map((note) => (
        <Notice key={note} tone="warning" title={note} />
      ))}
      {unchecked.length > 0 && (
        <Notice tone="warning" title="Not checked">
          {unchecked.map((text) => (
            <p key={text}>{text}</p>
          ))}
        </Notice>
      )}
      {sections.map(([verdict, heading]) => {
        const findings = plan.findings.filter((it) => it.verdict === verdict);
        return (
          findings.length > 0 && (
            <Card stacked key={verdict} title={heading}>
              {findings.map(({ code, title, advice }) => (
                <div key={code}>
                  <strong>{title}:</strong> {namesText(vmsWith(plan, code))}
                  <Paragraph text={advice} isMuted />
                </div>
              ))}
            </Card>
          )
        );
      })}
      <Vms plan={plan} />
    </>
  );
}

function Vms({ plan }: { plan: MovePlan }) {
  const [{ text, code }, bind] = useForm({ text: '', code: '' });
  const rows = useMemo(
    () =>
      plan.vms
        .map((vm, index) => ({ ...vm, key: String(index) }))
        .filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()))
        .filter(({ findings }) => code === '' || findings.some((it) => it.code === code)),
    [plan, text, code],
  );
  const options = plan.findings.map((it) => ({ value: it.code, label: it.title }));
  return (
    <Card flush title="VMs">
      <div class="card-body grid fields">
        <TextField label="Name" type="search" {...bind('text')} />
        <SelectField<string>
          label="Finding"
          options={[{ value: '', label: 'Any' }, ...options]}
          {...bind('code')}
        />
      </div>
      <WindowedTable
        label="VMs of the export"
        columns={vmColumns}
        rows={rows}
        rowKey={({ key }) => key}
      />
    </Card>
  );
}
