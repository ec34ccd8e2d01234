// The file shares, or one of them.

import { FolderSymlink, Scaling, Trash2, UsersRound } from 'lucide-preact';
import { useLocation, useRoute } from 'preact-iso';
import { roundSize } from '../../../../src/model/quantities.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import { shareTones } from '../../../../src/model/vm/share.ts';
import type { Share } from '../../../../src/schema/vm/shares.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { CreateButton, DialogButton } from '../../components/dialog-button.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded, Notice } from '../../components/states.tsx';
import { type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { askToRemove, ClientsDialog, CreateDialog, ResizeDialog } from './share-dialogs.tsx';

const stateBadge = ({ state }: Share) => badge([capitalised(state), shareTones[state]]);
const nobody = <span class="muted">Nobody</span>;

const columns: readonly Column<Share>[] = [
  fieldColumn('Share', 'name', (name) => <a href={path`/shares/${name}`}>{name}</a>),
  { header: 'State', sortBy: ({ state }) => state, cell: stateBadge },
  { header: 'Address', cell: ({ address }) => <span class="mono">{address ?? '-'}</span> },
  fieldColumn('Size', 'sizeBytes', roundSize),
  { header: 'Clients', secondary: true, cell: ({ clients }) => namesText(clients, 3) || nobody },
  { header: 'Host', secondary: true, cell: ({ host }) => host ?? '-' },
];

export function SharesPage() {
  const create = (
    <CreateButton needs="POST /v1/shares" dialog={<CreateDialog />}>
      Create share
    </CreateButton>
  );
  return (
    <Page title="Shares" subtitle="File systems that clients mount over NFS 4." actions={create}>
      <TableCard
        label="Shares"
        columns={columns}
        rows={useResource('GET /v1/shares', {})}
        empty={
          <EmptyState icon={FolderSymlink} title="No shares">
            A small protected VM serves each share, and its files are in the cluster's storage.
          </EmptyState>
        }
      />
    </Page>
  );
}

function Details({ share }: { share: Share }) {
  const { name, state, problem, host, clients } = share;
  const clientLines = clients.map((client) => <div class="mono">{client}</div>);
  return (
    <>
      {problem !== null && (
        <Notice tone={state === 'starting' ? 'info' : 'warning'} title="It is not ready">
          {capitalised(problem)}.
        </Notice>
      )}
      <Card title="Share">
        <Facts
          items={[
            ['Line for fstab', <span class="mono">{share.fstab ?? 'Its address is unknown'}</span>],
            ['Clients', clients.length === 0 ? nobody : clientLines],
            ['Size', roundSize(share.sizeBytes)],
            ['Storage', share.storage ?? '-'],
            ['Project', share.project ?? 'None'],
            ['VM', [<a href={path`/vms/${name}`}>{name}</a>, host && ` on ${host}`]],
          ]}
        />
      </Card>
    </>
  );
}

export function SharePage() {
  const { route } = useLocation();
  const { share: vm = '' } = useRoute().params;
  const resource = useResource('GET /v1/shares/:vm', { vm });
  const share = resource.data;
  const actions = share && (
    <>
      <DialogButton
        icon={UsersRound}
        needs="PATCH /v1/shares/:vm"
        dialog={<ClientsDialog share={share} />}
      >
        Clients
      </DialogButton>
      <DialogButton
        icon={Scaling}
        needs="POST /v1/shares/:vm/resize"
        dialog={<ResizeDialog share={share} />}
      >
        Resize
      </DialogButton>
      <Button
        icon={Trash2}
        needs="DELETE /v1/shares/:vm"
        onClick={() => askToRemove(share, () => route('/shares', true))}
      >
        Remove
      </Button>
    </>
  );
  return (
    <Page
      title={share?.name ?? vm}
      parent={{ label: 'Shares', href: '/shares' }}
      badges={share && stateBadge(share)}
      actions={actions}
    >
      <Loaded resource={resource}>{(loaded) => <Details share={loaded} />}</Loaded>
    </Page>
  );
}
