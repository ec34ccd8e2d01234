// The private networks, or one of them with its state on each host.

import { Trash2, Waypoints } from 'lucide-preact';
import { useLocation, useRoute } from 'preact-iso';
import type {
  PrivateNetworkDetail,
  PrivateNetworkReply,
} from '../../../../src/schema/network/private-networks.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { isMember } from '../../api/session.ts';
import { badge, type Word } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { CreateButton, DialogButton } from '../../components/dialog-button.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded, Notice } from '../../components/states.tsx';
import { type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { askToRemove, CreateDialog } from './network-dialogs.tsx';

type HostState = PrivateNetworkDetail['hosts'][number];

const kinds: Readonly<Partial<Record<PrivateNetworkReply['kind'], Word>>> = {
  orphan: ['Orphan', 'warning'],
  test: ['Test', 'info'],
};

const states: Readonly<Record<HostState['state'], Word>> = {
  ready: ['Ready', 'good'],
  faulty: ['Faulty', 'danger'],
  missing: ['Missing', 'warning'],
  unknown: ['Unknown', 'neutral'],
};

function Name({ name, bridge, kind }: PrivateNetworkReply) {
  const word = kinds[kind];
  return (
    <>
      <a href={path`/private-networks/${bridge}`}>{name}</a> {word && badge(word)}
    </>
  );
}

const columns: readonly Column<PrivateNetworkReply>[] = [
  { header: 'Network', sortBy: ({ name }) => name, cell: Name },
  { header: 'Bridge', secondary: true, cell: ({ bridge }) => <span class="mono">{bridge}</span> },
  fieldColumn('Project', 'project', (project) => project ?? <span class="muted">None</span>),
  { header: 'VMs', sortBy: ({ vms }) => vms.length, cell: ({ vms }) => vms.length },
];

const hostColumns: readonly Column<HostState>[] = [
  { header: 'Host', cell: ({ host }) => host },
  {
    header: 'State',
    cell: ({ state, problem }) => (
      <>
        {badge(states[state])} {problem && <span class="muted">{problem}</span>}
      </>
    ),
  },
];

export function PrivateNetworksPage() {
  const create = (
    <CreateButton needs="POST /v1/private-networks" dialog={<CreateDialog />}>
      Create network
    </CreateButton>
  );
  return (
    <Page
      title="Private networks"
      subtitle="They join VMs across hosts, and lead nowhere else."
      actions={create}
    >
      <TableCard
        label="Private networks"
        columns={columns}
        rows={useResource('GET /v1/private-networks', {})}
        rowKey={({ bridge }) => bridge}
        empty={
          <EmptyState icon={Waypoints} title="No private networks">
            Create a network, and give a VM a card on it on the VM's tab Hardware.
          </EmptyState>
        }
      />
    </Page>
  );
}

function Details({ network }: { network: PrivateNetworkDetail }) {
  const { bridge, kind, project, vni, vms, hosts } = network;
  const links = vms.map(({ name, cards }, at) => [
    at > 0 && ', ',
    <a href={path`/vms/${name}/hardware`}>{name}</a>,
    ` (${cards.join(', ')})`,
  ]);
  return (
    <>
      {kind === 'orphan' && (
        <Notice tone="warning" title="Only its VMs know this network">
          It goes with the last of them, unless you define it.
        </Notice>
      )}
      <Card title="Network">
        <Facts
          items={[
            ['Bridge', <span class="mono">{bridge}</span>],
            ['VNI', String(vni)],
            ['Project', project ?? 'None'],
            [isMember() ? 'Your VMs' : 'VMs', vms.length === 0 ? 'None' : links],
          ]}
        />
      </Card>
      <TableCard
        title="Hosts"
        columns={hostColumns}
        rows={hosts}
        rowKey={({ host }) => host}
        empty={null}
      />
    </>
  );
}

export function PrivateNetworkPage() {
  const { route } = useLocation();
  const { network: wanted = '' } = useRoute().params;
  const resource = useResource('GET /v1/private-networks/:network', { network: wanted });
  const network = resource.data;
  const actions = network && (
    <>
      {network.kind === 'orphan' && !isMember() && (
        <DialogButton needs="POST /v1/private-networks" dialog={<CreateDialog orphan={network} />}>
          Define
        </DialogButton>
      )}
      <Button
        icon={Trash2}
        needs="DELETE /v1/private-networks/:network"
        disabledReason={network.vms.length > 0 ? 'Remove the cards of its VMs first.' : null}
        onClick={() => askToRemove(network, () => route('/private-networks', true))}
      >
        Remove
      </Button>
    </>
  );
  return (
    <Page
      title={network?.name ?? wanted}
      parent={{ label: 'Private networks', href: '/private-networks' }}
      actions={actions}
    >
      <Loaded resource={resource}>{(loaded) => <Details network={loaded} />}</Loaded>
    </Page>
  );
}
