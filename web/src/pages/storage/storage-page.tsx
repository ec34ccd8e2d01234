// Storage: the objects of the built-in store, and the named storages.

import { Plus } from 'lucide-preact';
import { useLocation } from 'preact-iso';
import { DialogButton } from '../../components/dialog-button.tsx';
import { Page, Tabs } from '../../components/page.tsx';
import { Objects } from './objects.tsx';
import { AddStorageDialog, Storages } from './storages.tsx';

export function StoragePage() {
  const isStorages = useLocation().path === '/storage/storages';
  const tabs = [
    { label: 'Objects', href: '/storage', isCurrent: !isStorages },
    { label: 'Storages', href: '/storage/storages', isCurrent: isStorages },
  ];
  const add = (
    <DialogButton
      variant="primary"
      icon={Plus}
      needs="POST /v1/storages"
      dialog={<AddStorageDialog />}
    >
      Add Ceph storage
    </DialogButton>
  );
  return (
    <Page title="Storage" actions={isStorages && add}>
      <Tabs label="View" tabs={tabs} />
      {isStorages ? <Storages /> : <Objects />}
    </Page>
  );
}
