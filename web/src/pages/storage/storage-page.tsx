// Storage: the objects of the built-in store, the space of its devices, what uses it, and the named storages.

import { useLocation } from 'preact-iso';
import { CreateButton } from '../../components/dialog-button.tsx';
import { Page, Tabs } from '../../components/page.tsx';
import { FoundReplicas } from './found-replicas.tsx';
import { Objects } from './objects.tsx';
import { RecoverAllDialog } from './recover-all-dialog.tsx';
import { RecoverDialog } from './recover-dialog.tsx';
import { Space } from './space.tsx';
import { AddStorageDialog, Storages } from './storages.tsx';
import { SpaceUsage } from './usage.tsx';

export function StoragePage() {
  const { path, query, route } = useLocation();
  const { recover, recoverAll } = query;
  const isStorages = path === '/storage/storages';
  const isSpace = path === '/storage/space';
  const isUsage = path === '/storage/usage';
  const isObjects = !isStorages && !isSpace && !isUsage;
  const tabs = [
    { label: 'Objects', href: '/storage', isCurrent: isObjects },
    { label: 'Space', href: '/storage/space', isCurrent: isSpace },
    { label: 'Usage', href: '/storage/usage', isCurrent: isUsage },
    { label: 'Storages', href: '/storage/storages', isCurrent: isStorages },
  ];
  const add = (
    <CreateButton needs="POST /v1/storages" dialog={<AddStorageDialog />}>
      Add Ceph storage
    </CreateButton>
  );
  return (
    <Page title="Storage" actions={isStorages && add}>
      <Tabs label="View" tabs={tabs} />
      {recover && <RecoverDialog vm={recover} onClose={() => route(path, true)} />}
      {recoverAll && <RecoverAllDialog onClose={() => route(path, true)} />}
      {isObjects && <FoundReplicas />}
      {isObjects && <Objects />}
      {isSpace && <Space />}
      {isUsage && <SpaceUsage />}
      {isStorages && <Storages />}
    </Page>
  );
}
