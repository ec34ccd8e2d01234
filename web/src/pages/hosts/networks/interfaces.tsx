// The ports, bonds, bridges and VLAN interfaces of all hosts, in one table with a search field.

import { useMemo, useState } from 'preact/hooks';
import { bondStateText, linkText } from '../../../../../src/model/network/network-words.ts';
import { capitalised } from '../../../../../src/model/text/state-words.ts';
import type { HostNetworkReply } from '../../../../../src/schema/network/host-network.ts';
import { path } from '../../../api/client.ts';
import type { Resource } from '../../../api/resource.ts';
import { Badge } from '../../../components/badge.tsx';
import { Card } from '../../../components/card.tsx';
import { EmptyState, Loaded, Notice, Paragraphs } from '../../../components/states.tsx';
import { type Column, fieldColumn, Table } from '../../../components/table.tsx';
import { type InterfaceRow, interfaceRows } from './rows.ts';

const columns: Column<InterfaceRow>[] = [
  fieldColumn('Host', 'host', (host) => (
    <a class="nowrap" href={path`/hosts/${host}`}>
      {host}
    </a>
  )),
  {
    header: 'Name',
    cell: ({ name, mac }) => <span title={mac ?? undefined}>{name}</span>,
    sortBy: ({ name }) => name,
  },
  {
    header: 'Type',
    secondary: true,
    cell: ({ type, lower, master, bond }) =>
      [
        type === 'vlan' ? 'VLAN' : capitalised(type),
        lower && `on ${lower}`,
        master && `in ${master}`,
        bond && `(${bondStateText(bond)})`,
      ]
        .filter(Boolean)
        .join(' '),
    sortBy: ({ type }) => type,
  },
  {
    header: 'Link',
    cell(row) {
      const isLost = row.link === 'down' && row.managedBy !== null;
      const tone = row.link === 'up' ? 'good' : isLost ? 'danger' : 'neutral';
      return <Badge tone={tone}>{capitalised(linkText(row))}</Badge>;
    },
    sortBy: ({ link, speedMbps }) => `${link} ${speedMbps ?? 0}`,
  },
  { ...fieldColumn('MTU', 'mtu'), align: 'end', secondary: true },
  {
    header: 'Addresses',
    cell: ({ addresses }) =>
      addresses.length === 0 ? '–' : addresses.map((it) => <p key={it}>{it}</p>),
  },
  { header: 'VLANs', cell: ({ vlans }) => vlans.join(', ') || '–' },
  {
    header: 'Switch',
    cell: ({ neighbour }) => (neighbour === null ? '–' : `${neighbour.name} ${neighbour.port}`),
    sortBy: ({ neighbour }) => `${neighbour?.name ?? ''} ${neighbour?.port ?? ''}`,
  },
  {
    ...fieldColumn('Managed by', 'managedBy', (managedBy) =>
      managedBy === 'holdfast' ? 'Holdfast' : (managedBy ?? '–'),
    ),
    secondary: true,
  },
];

function notesOn({ name, answered, problem, isDamaged }: HostNetworkReply): string[] {
  const hindrance = answered ? `${name} cannot change its network: ${problem}.` : `${problem}.`;
  const damage = `The network files of ${name} are damaged or edited. Applying the network file with "Take over" writes them again.`;
  return [...(problem === null ? [] : [hindrance]), ...(isDamaged ? [damage] : [])];
}

export function Interfaces({ networks }: { networks: Resource<readonly HostNetworkReply[]> }) {
  const [search, setSearch] = useState('');
  const hosts = networks.data;
  const notes = hosts?.flatMap(notesOn) ?? [];
  // The page is rendered for each look at the progress, and 64 hosts have hundreds of rows.
  const table = useMemo(
    () => (
      <Table
        label="Interfaces of the hosts"
        columns={columns}
        rows={interfaceRows(hosts ?? [], search)}
        rowKey={({ host, name }) => `${host} ${name}`}
        empty={<EmptyState title={search === '' ? 'No interface is known' : 'Nothing matches'} />}
      />
    ),
    [hosts, search],
  );
  const field = (
    <input
      type="search"
      aria-label="Search interfaces by host, name, address or switch"
      placeholder="Search"
      value={search}
      onInput={(event) => setSearch(event.currentTarget.value)}
    />
  );
  return (
    <>
      {notes.length > 0 && (
        <Notice tone="warning">
          <Paragraphs texts={notes} most={8} />
        </Notice>
      )}
      <Card flush title="Interfaces" actions={field}>
        <Loaded resource={networks}>{() => table}</Loaded>
      </Card>
    </>
  );
}
