// The storage devices of one host or of all.

import { HardDrive } from 'lucide-preact';
import { roundSize } from '../../../../src/model/quantities.ts';
import {
  lastScrubText,
  scrubProblems,
  scrubProgressText,
} from '../../../../src/model/text/scrub-text.ts';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { path } from '../../api/client.ts';
import { Badge, NotedBadge } from '../../components/badge.tsx';
import { EmptyState } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { Usage } from '../../components/usage.tsx';
import { DeviceButtons } from './device-drain.tsx';

type Row = NonNullable<HostReply['devices']>[number] & { readonly host: HostReply };

function Health({ host, problem, fill, slow, drain }: Row) {
  if (problem !== null) return <NotedBadge word={['Failed', 'danger']} note={problem} />;
  if (host.storage === 'unreachable') return <Badge>Unreachable</Badge>;
  if (drain) return <Badge tone="info">{drain === 'drained' ? 'Drained' : 'Draining'}</Badge>;
  if (fill === 'full') return <Badge tone="danger">Full</Badge>;
  if (slow || fill === 'nearFull')
    return <Badge tone="warning">{slow ? 'Slow' : 'Nearly full'}</Badge>;
  return <Badge tone="good">Healthy</Badge>;
}

function Scrub({ scrub, components }: Row) {
  if (scrub === null || components === 0) return <>–</>;
  const problems = scrubProblems(scrub);
  return (
    <>
      {scrubProgressText(scrub)}{' '}
      {problems.length > 0 && <Badge tone="warning">{scrub.overdue ? 'Overdue' : 'Failing'}</Badge>}
      <p class="muted">
        {problems.length > 0
          ? `It ${problems.join(', and ')}`
          : `Last complete: ${lastScrubText(scrub)}`}
      </p>
    </>
  );
}

const columns: readonly Column<Row>[] = [
  {
    header: 'Host',
    cell: ({ host }) => <a href={path`/hosts/${host.name}`}>{host.name}</a>,
    sortBy: ({ host }) => host.name,
  },
  { header: 'Device', cell: ({ name }) => <span class="mono">{name}</span> },
  { header: 'Class', secondary: true, cell: (device) => device.class },
  { header: 'Health', cell: (device) => <Health {...device} /> },
  {
    header: 'Used',
    width: '24%',
    cell: ({ host, name, totalBytes, freeBytes }) => (
      <Usage
        label={`Used space on ${name} of ${host.name}`}
        usedBytes={totalBytes - freeBytes}
        totalBytes={totalBytes}
      />
    ),
    sortBy: ({ totalBytes, freeBytes }) => 1 - freeBytes / (totalBytes || 1),
  },
  {
    header: 'Provisioned',
    align: 'end',
    secondary: true,
    cell: (device) => roundSize(device.provisionedBytes),
  },
  { header: 'Components', align: 'end', secondary: true, cell: (device) => device.components },
  { header: 'Scrub', secondary: true, cell: (device) => <Scrub {...device} /> },
  {
    header: 'Latency',
    align: 'end',
    secondary: true,
    cell: ({ latencyMs }) => (latencyMs === null ? '–' : `${latencyMs.toFixed(1)} ms`),
  },
];

const actions: Column<Row> = {
  header: 'Actions',
  cell: (device) => <DeviceButtons host={device.host.name} device={device} />,
};

export function Devices({ hosts }: { hosts: readonly HostReply[] }) {
  return (
    <Table
      label="Devices"
      columns={hosts.length > 1 ? columns : [...columns.slice(1), actions]}
      rows={hosts.flatMap((host) => (host.devices ?? []).map((device) => ({ ...device, host })))}
      rowKey={({ host, name }) => `${host.name} ${name}`}
      empty={<EmptyState icon={HardDrive} title="No devices have been reported" />}
    />
  );
}
