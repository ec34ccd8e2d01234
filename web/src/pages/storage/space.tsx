// How full all devices of the cluster are, and which replicas are moving between them.

import { ArrowDownToLine, ArrowUpFromLine, HardDrive } from 'lucide-preact';
import { forecastText, timeLeftText } from '../../../../src/model/monitoring/forecast-text.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import { moveReasons } from '../../../../src/model/storage/move-reasons.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import type { ReplicaMoveReply } from '../../../../src/schema/storage/disk-balance.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { Progress } from '../../components/progress.tsx';
import { EmptyState, LoadedCard } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { Usage } from '../../components/usage.tsx';
import { plural } from '../../format.ts';
import {
  byClass,
  bySite,
  type ClassTotals,
  type DeviceBar,
  type HostBars,
  percentUsed,
  type SiteBars,
  spacePicture,
  type Totals,
} from './space-picture.ts';
import './space.css';
import { fieldColumn } from '../../components/table.tsx';

/** Space and progress change without events. */
const polled = { everyMs: 3000, when: () => false };

const percent = (share: number): string => `${100 * share}%`;

function DeviceRow({ host, bar }: { host: string; bar: DeviceBar }) {
  const { device, isMeasured, usedShare, arriving, leaving } = bar;
  const [word, tone] = bar.state ?? [null, 'info'];
  const used = `${Math.round(100 * usedShare)}% of ${roundSize(device.totalBytes)}`;
  return (
    <li class={`tone-${tone}`}>
      <span>
        <span class="mono">{device.name}</span> <small class="space-class">{device.class}</small>
      </span>
      <small class="muted">{isMeasured && used}</small>
      <div
        class="space-bar"
        role="img"
        aria-label={`${device.name} of ${host}: ${isMeasured ? used : 'not measured'}`}
        title={isMeasured ? capitalised(forecastText(device.forecast)) : undefined}
        style={{ width: percent(bar.length) }}
      >
        <div style={{ width: percent(usedShare) }} />
        <div class="space-arriving" style={{ width: percent(bar.arrivingShare) }} />
      </div>
      <small class="row">
        {word !== null && <strong>{word}</strong>}
        {leaving > 0 && (
          <span>
            <ArrowUpFromLine size={12} aria-hidden="true" /> {plural(leaving, 'replica')} leaving
          </span>
        )}
        {arriving > 0 && (
          <span>
            <ArrowDownToLine size={12} aria-hidden="true" /> {plural(arriving, 'replica')} arriving
          </span>
        )}
      </small>
    </li>
  );
}

function Used({ usedBytes, totalBytes }: Totals) {
  return (
    totalBytes > 0 && (
      <small class="muted">
        {roundSize(usedBytes)} of {roundSize(totalBytes)}
      </small>
    )
  );
}

function HostTile({ host, bars, ...totals }: HostBars) {
  return (
    <section aria-label={`Devices of ${host}`}>
      <header class="row">
        <a href={path`/hosts/${host}`}>{host}</a>
        <Used {...totals} />
      </header>
      <ul>
        {bars.map((bar) => (
          <DeviceRow key={bar.device.name} host={host} bar={bar} />
        ))}
      </ul>
    </section>
  );
}

function Site({ site, hosts, isNamed, ...totals }: SiteBars & { isNamed: boolean }) {
  return (
    <div class="space-site">
      {isNamed && (
        <div class="row">
          <h3>{site === null ? 'No site' : `Site ${site}`}</h3>
          <Used {...totals} />
        </div>
      )}
      <div class="space">
        {hosts.map((one) => (
          <HostTile key={one.host} {...one} />
        ))}
      </div>
    </div>
  );
}

const siteColumn: Column<ClassTotals> = fieldColumn('Site', 'site', (site) => site ?? 'No site');

const classColumns: readonly Column<ClassTotals>[] = [
  fieldColumn('Class', 'deviceClass'),
  {
    header: 'Devices',
    secondary: true,
    cell: ({ devices, unmeasured }) =>
      unmeasured === 0 ? devices : `${devices - unmeasured} of ${devices}`,
  },
  {
    header: 'Used',
    width: '40%',
    cell: ({ site, deviceClass, usedBytes, totalBytes }) =>
      totalBytes === 0 ? (
        <Badge tone="danger">Unavailable</Badge>
      ) : (
        <Usage
          label={`Used space of class ${deviceClass}${site === null ? '' : ` at ${site}`}`}
          {...{ usedBytes, totalBytes }}
        />
      ),
    sortBy: percentUsed,
  },
  {
    header: 'Free',
    align: 'end',
    cell: ({ usedBytes, totalBytes }) =>
      totalBytes === 0 ? '–' : roundSize(totalBytes - usedBytes),
    sortBy: ({ usedBytes, totalBytes }) => totalBytes - usedBytes,
  },
];

function Copied({ name, disk, bytesDone, bytesTotal, secondsLeft }: ReplicaMoveReply) {
  if (bytesDone === null) return <span class="muted">Waiting</span>;
  const of = bytesTotal === null ? '' : ` of ${roundSize(bytesTotal)}`;
  const left = secondsLeft === null ? '' : `, ${timeLeftText(1000 * secondsLeft)} left`;
  return (
    <Progress
      label={`Move of ${name}/${disk}`}
      fraction={bytesTotal === null ? null : bytesDone / bytesTotal}
      text={roundSize(bytesDone) + of + left}
    />
  );
}

function Place({ host, devices }: { host: string | null; devices: readonly string[] }) {
  if (host === null) return <>–</>;
  return (
    <>
      {host} <span class="mono muted">{devices.join(', ')}</span>
    </>
  );
}

const moveColumns: readonly Column<ReplicaMoveReply>[] = [
  {
    header: 'Disk',
    cell: ({ name, disk }) => <a href={path`/storage?search=${name}`}>{`${name}/${disk}`}</a>,
    sortBy: ({ name, disk }) => `${name}/${disk}`,
  },
  { header: 'From', cell: (it) => <Place host={it.from} devices={it.fromDevices} /> },
  { header: 'To', cell: (it) => <Place host={it.to} devices={it.toDevices} /> },
  { header: 'Copied', width: '24%', cell: (it) => <Copied {...it} /> },
  {
    header: 'Reason',
    secondary: true,
    cell: ({ reason }) => capitalised(moveReasons[reason] ?? reason),
  },
];

export function Space() {
  const hosts = useResource('GET /v1/hosts', polled);
  const { data, error } = useResource('GET /v1/cluster/replica-moves', polled);
  const sites = bySite(spacePicture(hosts.data ?? [], data?.moves ?? []));
  const hasSites = sites.some(({ site }) => site !== null);
  const classes = byClass(sites);
  return (
    <>
      {classes.length > 1 && (
        <TableCard
          title={hasSites ? 'Sites and classes' : 'Classes'}
          columns={hasSites ? [siteColumn, ...classColumns] : classColumns}
          rows={classes}
          rowKey={({ site, deviceClass }) => `${site} ${deviceClass}`}
        />
      )}
      <LoadedCard title="Devices" resource={hosts}>
        {() => {
          if (sites.length === 0)
            return <EmptyState icon={HardDrive} title="No devices have been reported" />;
          return (
            <div class="stack">
              {sites.map((one) => (
                <Site key={one.site} {...one} isNamed={hasSites} />
              ))}
              <small class="muted">
                A longer bar is a larger device. The hatched part is still to be copied onto it.
              </small>
            </div>
          );
        }}
      </LoadedCard>
      <TableCard
        title="Moving replicas"
        actions={<a href="/settings/balancing">Balancing</a>}
        columns={moveColumns}
        rows={{ ...(data && { data: data.moves }), ...(error && { error }) }}
        rowKey={({ vm, disk, to, toDevices }) => `${vm} ${disk} ${to} ${toDevices.join(' ')}`}
        empty={<EmptyState icon={HardDrive} title="No replica is moving" />}
      />
    </>
  );
}
