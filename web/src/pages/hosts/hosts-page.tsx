// The hosts of the cluster, their sites, devices and networks, what their failure would cost, and their updates.

import { useLocation } from 'preact-iso';
import { parseAddress } from '../../../../src/model/address.ts';
import { roughDuration } from '../../../../src/model/text/rough-duration.ts';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { path } from '../../api/client.ts';
import { cluster, clusterError } from '../../api/live.ts';
import { useResource } from '../../api/resource.ts';
import { Card } from '../../components/card.tsx';
import { Page, Tabs } from '../../components/page.tsx';
import { Loading } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { Usage } from '../../components/usage.tsx';
import { memoryByHost } from '../../picture/live-scene.ts';
import { AddHostButton } from './add-host.tsx';
import { DeviceTable, fillLevels } from './devices.tsx';
import { useHostDetails } from './host-details.ts';
import { HostBadges, isConnected } from './host-state.tsx';
import { useLoadColumns } from './load-columns.tsx';
import { Networks } from './networks/networks.tsx';
import { OutageNote } from './outage.tsx';
import { Sites } from './sites.tsx';
import { Updates } from './updates.tsx';
import { WhatIf } from './what-if.tsx';

const views = {
  hosts: 'Hosts',
  sites: 'Sites',
  devices: 'Devices',
  networks: 'Networks',
  'what-if': 'What if',
  updates: 'Updates',
};

function HostTable({ hosts }: { hosts: readonly HostReply[] }) {
  const memory = memoryByHost(
    useResource('GET /v1/vms', {}).data ?? [],
    cluster.value?.hosts ?? [],
  );
  const loadColumns = useLoadColumns();
  const details = useHostDetails().data;
  const detailsOf = (name: string) => details?.find((it) => it.name === name);
  const columns: Column<HostReply>[] = [
    {
      header: 'Name',
      cell: ({ name, site }) => (
        <>
          <a href={path`/hosts/${name}`}>{name}</a>
          <p class="muted">
            {[parseAddress(detailsOf(name)?.addresses?.ha ?? '')?.host, site]
              .filter(Boolean)
              .join(', ')}
          </p>
        </>
      ),
      sortBy: ({ name }) => name,
    },
    {
      header: 'State',
      cell: (host) => (
        <>
          <HostBadges host={host} />
          {host.outage && <OutageNote outage={host.outage} />}
        </>
      ),
      sortBy: ({ state }) => state,
    },
    {
      header: 'VMs',
      align: 'end',
      cell: (host) => (isConnected(host) ? host.vms : '–'),
      sortBy: ({ vms }) => vms,
    },
    ...loadColumns,
    {
      header: 'Memory for VMs',
      width: '16%',
      secondary: true,
      cell: (host) => (
        <Usage
          label={`Memory of ${host.name}`}
          usedBytes={memory.get(host.name) ?? 0}
          totalBytes={isConnected(host) ? host.memoryBytes : 0}
        />
      ),
      sortBy: ({ name, memoryBytes }) => (memory.get(name) ?? 0) / (memoryBytes || 1),
    },
    {
      header: 'Devices',
      width: '16%',
      secondary: true,
      cell: ({ name, diskFill, diskTotalBytes = 0, diskFreeBytes = 0 }) => (
        <Usage
          label={`Used space on ${name}`}
          usedBytes={diskTotalBytes - diskFreeBytes}
          totalBytes={diskTotalBytes}
          level={fillLevels[diskFill]}
        />
      ),
      sortBy: ({ diskTotalBytes = 0, diskFreeBytes = 0 }) =>
        1 - diskFreeBytes / (diskTotalBytes || 1),
    },
    {
      header: 'Uptime',
      secondary: true,
      cell({ name }) {
        const ms = detailsOf(name)?.system?.uptimeMs ?? null;
        return <span class="nowrap">{ms === null ? '–' : roughDuration(ms)}</span>;
      },
      sortBy: ({ name }) => detailsOf(name)?.system?.uptimeMs ?? -1,
    },
    { header: 'Version', secondary: true, cell: ({ version }) => version ?? '–' },
  ];
  return <Table label="Hosts" columns={columns} rows={hosts} />;
}

export function HostsPage() {
  const location = useLocation();
  const view = location.path.slice(1);
  const status = cluster.value;
  const tabs = Object.entries(views).map(([key, label]) => ({
    label,
    href: `/${key}`,
    isCurrent: key === view,
  }));
  return (
    <Page title="Hosts" actions={<AddHostButton />}>
      <Tabs label="View" tabs={tabs} />
      {status === undefined ? (
        <Loading error={clusterError.value} />
      ) : view === 'what-if' ? (
        <WhatIf status={status} />
      ) : view === 'sites' ? (
        <Sites hosts={status.hosts} />
      ) : view === 'networks' ? (
        <Networks />
      ) : view === 'updates' ? (
        <Updates />
      ) : (
        <Card flush>
          {view === 'devices' ? <DeviceTable /> : <HostTable hosts={status.hosts} />}
        </Card>
      )}
    </Page>
  );
}
