// The PCI and USB devices of a host: whether each can be passed to a guest, and its pool.

import './pools.css';
import { Plus } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { busNames, idsText } from '../../../../src/model/passthrough/pool.ts';
import type { HostDeviceReply } from '../../../../src/schema/cluster/device-pools.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { openDialog } from '../../components/dialog.tsx';
import { EmptyState } from '../../components/states.tsx';
import type { Column } from '../../components/table.tsx';
import { TableCard } from '../../components/table.tsx';
import { ChoosePoolDialog, canJoin } from './pool-dialogs.tsx';

/** Each answer costs the host a scan of its buses. */
const pollMs = 30_000;
const shownAtFirst = 6;

function State({ obstacle, usedBy, pool }: HostDeviceReply) {
  if (usedBy !== null)
    return (
      <>
        <Badge tone="info">Used</Badge> by{' '}
        <a href={path`/vms/${usedBy.name}/hardware`}>{usedBy.name}</a>
      </>
    );
  if (obstacle === null) return <Badge tone="good">{pool === null ? 'Passable' : 'Free'}</Badge>;
  return (
    <>
      <Badge tone={pool === null ? 'neutral' : 'warning'}>Not passable</Badge>
      <p class="muted device-text">{obstacle.detail}</p>
    </>
  );
}

function columnsOf(host: string, all: readonly HostDeviceReply[]): Column<HostDeviceReply>[] {
  function poolCell(device: HostDeviceReply) {
    if (device.pool !== null) return <a href={path`/pools/${device.pool}`}>{device.pool}</a>;
    if (!canJoin(device, all)) return '–';
    return (
      <Button
        variant="quiet"
        icon={Plus}
        label={`Add ${device.address} to a pool`}
        needs="POST /v1/device-pools/:pool/devices"
        onClick={() => openDialog(<ChoosePoolDialog host={host} device={device} />)}
      >
        Add
      </Button>
    );
  }
  return [
    {
      header: 'Device',
      width: '35%',
      sortBy: ({ bus, address }) => `${bus} ${address}`,
      cell: ({ name, bus, address }) => (
        <>
          <span class="device-text">{name}</span>
          <p class="muted">
            {busNames[bus]} <span class="mono">{address}</span>
          </p>
        </>
      ),
    },
    {
      header: 'Ids',
      secondary: true,
      sortBy: idsText,
      cell: (device) => <span class="mono">{idsText(device)}</span>,
    },
    {
      header: 'IOMMU group',
      secondary: true,
      sortBy: ({ iommuGroup }) => iommuGroup ?? -1,
      cell: ({ iommuGroup }) => iommuGroup ?? '–',
    },
    { header: 'State', width: '30%', cell: State },
    { header: 'Pool', sortBy: ({ pool }) => pool ?? '', cell: poolCell },
  ];
}

const rankOf = ({ pool, obstacle }: HostDeviceReply): number =>
  pool === null ? 1 + Number(obstacle !== null) : 0;

export function PassthroughDevices({ host }: { host: string }) {
  const [isAll, setAll] = useState(false);
  const resource = useResource('GET /v1/hosts/:host/passthrough-devices', {
    host,
    everyMs: pollMs,
    when: ({ type }) => /^(pool\.|vm\.(started|stopped|exited|usb))/.test(type),
  });
  const all = (resource.data ?? []).toSorted((a, b) => rankOf(a) - rankOf(b));
  const shown = all.filter((device, at) => isAll || at < shownAtFirst || device.pool !== null);
  const toggle = (isAll || shown.length < all.length) && (
    <Button onClick={() => setAll(!isAll)}>
      {isAll ? 'Show fewer' : `Show all ${all.length}`}
    </Button>
  );
  return (
    <TableCard
      title="PCI and USB devices"
      actions={toggle}
      columns={columnsOf(host, all)}
      rows={{ ...resource, data: resource.data && shown }}
      rowKey={(device) => `${device.address} ${idsText(device)} ${device.serial}`}
      empty={<EmptyState title="No PCI or USB devices" />}
    />
  );
}
