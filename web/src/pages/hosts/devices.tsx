// The storage devices of one host or of all.

import { HardDrive } from 'lucide-preact';
import { useLocation } from 'preact-iso';
import { mainDeviceName } from '../../../../src/model/device.ts';
import {
  copyProgressText,
  driveText,
  repairRoles,
  repairText,
} from '../../../../src/model/monitoring/device-text.ts';
import { forecastText } from '../../../../src/model/monitoring/forecast-text.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import { encryptionWords } from '../../../../src/model/storage/encryption.ts';
import {
  lastScrubText,
  scrubProblems,
  scrubProgressText,
} from '../../../../src/model/text/scrub-text.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import type { Device, HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { path } from '../../api/client.ts';
import { Badge, NotedBadge } from '../../components/badge.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { Progress } from '../../components/progress.tsx';
import { EmptyState, Loaded } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { Usage } from '../../components/usage.tsx';
import { AddDeviceButton } from './add-device.tsx';
import { DrainButton, DrainProgress, RemoveButton } from './device-drain.tsx';
import { useHostDetails } from './host-details.ts';

type Row = Device & { readonly host: HostReply };

/** By the thresholds of the device's host, so that the bar agrees with the warnings. */
export const fillLevels = {
  ok: null,
  nearFull: ['Nearly full', 'warning'],
  full: ['Full', 'danger'],
} as const;

function Health({ host, problem, fill, slow, drain, excluded, losesWrites }: Row) {
  if (problem !== null) return <NotedBadge word={['Failed', 'danger']} note={problem} />;
  if (host.storage === 'unreachable') return <Badge>Unreachable</Badge>;
  if (drain) return <Badge tone="info">{drain === 'drained' ? 'Drained' : 'Draining'}</Badge>;
  if (losesWrites) return <Badge tone="danger">Loses writes</Badge>;
  if (excluded) return <NotedBadge word={['Excluded', 'warning']} note="Encryption is required" />;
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
      {scrubProgressText(scrub)} of this pass{' '}
      {problems.length > 0 && <Badge tone="warning">{scrub.overdue ? 'Overdue' : 'Failing'}</Badge>}
      <p class="muted">
        {problems.length > 0
          ? `It ${problems.join(', and ')}`
          : `Last complete: ${lastScrubText(scrub)}`}
      </p>
    </>
  );
}

function Drives({ host, problem, drives = [] }: Row) {
  if (drives.length === 0) return <span class="muted">Unknown</span>;
  const isInUse = problem === null && host.storage !== 'unreachable';
  return (
    <>
      {drives.map((drive) => (
        <p>{capitalised(driveText(drive, isInUse))}</p>
      ))}
    </>
  );
}

function Repair({ host, name, repair }: Row) {
  if (repair == null) return <span class="muted">{repair === null ? 'None needed' : '–'}</span>;
  const text = copyProgressText(repair);
  const fraction = repair.bytesDone / (repair.bytesDone + repair.bytesLeft);
  return (
    <>
      <p>{capitalised(repairText(repair))}</p>
      {text !== null && (
        <Progress label={`Repair of ${name} of ${host.name}`} fraction={fraction} text={text} />
      )}
    </>
  );
}

function RepairedDisks({ repair }: Row) {
  return repair?.disks
    .filter(({ role }) => role !== 'waiting')
    .map((one) => (
      <p key={one.disk} class="muted">
        <a href={path`/storage?search=${one.disk}`}>{one.disk}</a>{' '}
        {[repairRoles[one.role], copyProgressText(one)].filter(Boolean).join(': ')}
      </p>
    ));
}

function Used({ host, name, totalBytes, freeBytes, fill }: Row) {
  return (
    <Usage
      label={`Used space on ${name} of ${host.name}`}
      usedBytes={totalBytes - freeBytes}
      totalBytes={totalBytes}
      level={fillLevels[fill]}
    />
  );
}

const columns: readonly Column<Row>[] = [
  {
    header: 'Host',
    cell: ({ host }) => <a href={path`/hosts/${host.name}`}>{host.name}</a>,
    sortBy: ({ host }) => host.name,
  },
  {
    header: 'Device',
    width: '30%',
    cell: (device) => (
      <>
        <span class="mono">{device.name}</span>{' '}
        <span class="muted">
          {device.class}
          {device.encryption === 'encrypted' && ', encrypted'}
        </span>
        {(device.drives ?? []).length > 0 && (
          <small class="muted">
            <Drives {...device} />
          </small>
        )}
      </>
    ),
  },
  { header: 'Health', cell: (device) => <Health {...device} /> },
  {
    header: 'Used',
    width: '17%',
    cell: (device) => <Used {...device} />,
    sortBy: ({ totalBytes, freeBytes }) => 1 - freeBytes / (totalBytes || 1),
  },
  {
    header: 'Provisioned',
    align: 'end',
    secondary: true,
    cell: (device) => roundSize(device.provisionedBytes),
  },
  {
    header: 'Repair',
    width: '12%',
    secondary: true,
    cell: (device) => (device.repair ? <Repair {...device} /> : '–'),
  },
  { header: 'Scrub', width: '18%', secondary: true, cell: (device) => <Scrub {...device} /> },
];

const rowsOf = (host: HostReply): Row[] => (host.devices ?? []).map((one) => ({ ...one, host }));
const noDevices = <EmptyState icon={HardDrive} title="No devices have been reported" />;

export function DeviceTable() {
  return (
    <Loaded resource={useHostDetails({ repair: true })}>
      {(hosts) => (
        <Table
          label="Devices"
          columns={columns}
          rows={hosts.flatMap(rowsOf)}
          rowKey={({ host, name }) => `${host.name} ${name}`}
          empty={noDevices}
        />
      )}
    </Loaded>
  );
}

function DeviceSection(device: Row) {
  const { host, name, latencyMs } = device;
  const target = { host: host.name, device };
  const isMeasured = host.storage !== 'unreachable' && device.problem === null;
  // The guide shows a drain while it runs, but not its result, which may be that data is lost.
  const isGuided = useLocation().query['replace'] === name && device.drain === 'draining';
  return (
    <section class="stack device" aria-label={`Device ${name}`}>
      <header class="row">
        <h3 class="mono">{name}</h3>
        {host.storage !== 'unreachable' && (
          <div class="row">
            <DrainButton {...target} />
            <a class="button" href={path`/hosts/${host.name}?replace=${name}`}>
              Replace drive
            </a>
            {name !== mainDeviceName && <RemoveButton {...target} />}
          </div>
        )}
      </header>
      <div class="grid">
        <Facts
          items={[
            ['Health', <Health {...device} />],
            ['Drive', <Drives {...device} />],
            [
              'Repair',
              <>
                <Repair {...device} />
                <RepairedDisks {...device} />
              </>,
            ],
            ['Scrub', <Scrub {...device} />],
          ]}
        />
        <Facts
          items={[
            ['Used', <Used {...device} />],
            ['Trend', isMeasured ? capitalised(forecastText(device.forecast)) : '–'],
            ['Provisioned', `${roundSize(device.provisionedBytes)}, if all its disks fill up`],
            device.retiredBytes !== undefined && [
              'Retired replicas',
              roundSize(device.retiredBytes),
            ],
            ['Class', capitalised(device.class)],
            ['Encryption', encryptionWords[device.encryption]],
            ['Latency', latencyMs === null ? '–' : `${latencyMs.toFixed(1)} ms`],
          ]}
        />
      </div>
      {device.drain && !isGuided && <DrainProgress {...target} />}
    </section>
  );
}

export function HostDevices({ host }: { host: HostReply }) {
  const rows = rowsOf(host);
  return (
    <Card
      flush
      title={host.outage ? 'Devices, as last reported' : 'Devices'}
      actions={!host.outage && <AddDeviceButton host={host} />}
    >
      {rows.length === 0 ? noDevices : rows.map((row) => <DeviceSection key={row.name} {...row} />)}
    </Card>
  );
}
