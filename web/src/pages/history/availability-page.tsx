// The uptime and downtime of each VM over a period.

import { CsvButton } from '../../components/csv-button.tsx';
import './history.css';
import { Activity, ClipboardCheck, Zap } from 'lucide-preact';
import { useMemo, useState } from 'preact/hooks';
import { useRoute } from 'preact-iso';
import {
  availabilityRows,
  causesText,
  totalOf,
  uptimeText,
  worstFirst,
} from '../../../../src/model/monitoring/availability.ts';
import type { VmAvailability } from '../../../../src/schema/monitoring/availability.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { isMember } from '../../api/session.ts';
import { Card } from '../../components/card.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { SelectField } from '../../components/fields.tsx';
import { Gaps } from '../../components/gaps.tsx';
import { Page, Tabs } from '../../components/page.tsx';
import { EmptyState, Loaded } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { formatDuration, plural } from '../../format.ts';
import { DrillDialog } from './drill-dialog.tsx';
import { Drills } from './drills.tsx';
import { Qualifications } from './qualifications.tsx';
import { QualifyDialog } from './qualify-dialog.tsx';

const periods = [1, 7, 30, 90].map((days) => ({ value: String(days), label: plural(days, 'day') }));

function timeColumn(
  header: string,
  key: keyof VmAvailability & `${string}Ms`,
): Column<VmAvailability> {
  const cell = (vm: VmAvailability) =>
    vm[key] === 0 ? '-' : <span class="nowrap">{formatDuration(vm[key])}</span>;
  return { header, cell, sortBy: (vm) => vm[key], align: 'end' };
}

const columns: readonly Column<VmAvailability>[] = [
  {
    header: 'VM',
    cell: ({ name, isRemoved }) =>
      isRemoved ? `${name} (removed)` : <a href={path`/vms/${name}/timeline`}>{name}</a>,
    sortBy: ({ name }) => name,
  },
  {
    header: 'Uptime',
    cell: uptimeText,
    sortBy: (vm) => vm.uptimePercent ?? Infinity,
    align: 'end',
  },
  { ...timeColumn('Up', 'upMs'), secondary: true },
  timeColumn('Unplanned', 'unplannedMs'),
  { ...timeColumn('Planned', 'plannedMs'), secondary: true },
  { ...timeColumn('Off', 'offMs'), secondary: true },
  { ...timeColumn('Unknown', 'unknownMs'), secondary: true },
  { header: 'Outages', cell: (vm) => causesText(vm, formatDuration) || '-', secondary: true },
];

function Total({ vms }: { vms: readonly VmAvailability[] }) {
  const total = totalOf(vms);
  const time = (ms: number) => (ms === 0 ? 'None' : formatDuration(ms));
  const affected = vms.filter((vm) => vm.unplannedMs > 0 || vm.ongoing === 'down').length;
  const figures = {
    Uptime: uptimeText(total),
    'Unplanned downtime': time(total.unplannedMs),
    'VMs affected by it': affected.toLocaleString('en'),
    'Planned downtime': time(total.plannedMs),
    'Unknown time': time(total.unknownMs),
  };
  return (
    <Card title={`Total of ${plural(vms.length, 'VM')}`}>
      <dl class="grid availability-total">
        {Object.entries(figures).map(([name, value]) => (
          <div key={name}>
            <dt class="muted">{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
    </Card>
  );
}

function Report() {
  const [days, setDays] = useState('30');
  const since = useMemo(() => Date.now() - Number(days) * 86_400_000, [days]);
  // A report reads the whole history, so events do not refresh it.
  const resource = useResource('GET /v1/availability', {
    query: { since },
    everyMs: 300_000,
    when: () => false,
  });
  const { data } = resource;
  return (
    <>
      <div style={{ display: 'flex', alignItems: 'end', gap: 'var(--gap)' }}>
        <SelectField label="Period" value={days} options={periods} onChange={setDays} />
        {data && (
          <CsvButton
            name="availability"
            rows={() => availabilityRows(data, (at) => new Date(at).toISOString())}
          />
        )}
      </div>
      <Loaded resource={resource}>
        {({ vms, gaps }) => (
          <>
            <Gaps what="Events" gaps={gaps} />
            {vms.length > 0 && <Total vms={vms} />}
            <TableCard
              title="Each VM, the worst first"
              label="Availability of the VMs"
              columns={columns}
              rows={worstFirst(vms)}
              firstRows={100}
              rowKey={({ vm }) => vm}
              empty={<EmptyState icon={Activity} title="There was no VM in this period" />}
            />
            <p class="muted">
              Uptime leaves out the time in which a VM was off on purpose, and the unknown time,
              which no host observed.
            </p>
          </>
        )}
      </Loaded>
    </>
  );
}

export function AvailabilityPage() {
  const { tab } = useRoute().params;
  const [showsDrills, qualifies] = [tab === 'drills', tab === 'qualification'];
  const tabs = [
    { label: 'Report', href: '/availability', isCurrent: !showsDrills && !qualifies },
    { label: 'Drills', href: '/availability/drills', isCurrent: showsDrills },
    { label: 'Qualification', href: '/availability/qualification', isCurrent: qualifies },
  ];
  const drill = (
    <DialogButton icon={Zap} needs="POST /v1/drills" dialog={<DrillDialog />}>
      Run a drill
    </DialogButton>
  );
  const qualify = (
    <DialogButton icon={ClipboardCheck} needs="POST /v1/qualifications" dialog={<QualifyDialog />}>
      Qualify the cluster
    </DialogButton>
  );
  if (isMember())
    return (
      <Page title="Availability">
        <Report />
      </Page>
    );
  return (
    <Page title="Availability" actions={qualifies ? qualify : drill}>
      <Tabs label="View" tabs={tabs} />
      {showsDrills ? <Drills /> : qualifies ? <Qualifications /> : <Report />}
    </Page>
  );
}
