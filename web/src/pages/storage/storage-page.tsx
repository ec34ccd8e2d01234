// Storage: the objects of the built-in store, and the named storages.

import { Plus } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { Button } from '../../components/button.tsx';
import { Page, Tabs } from '../../components/page.tsx';
import { Objects } from './objects.tsx';
import { AddStorageDialog, Storages } from './storages.tsx';

export function StoragePage() {
  const isStorages = useLocation().path === '/storage/storages';
  const [isAdding, setAdding] = useState(false);
  const tabs = [
    { label: 'Objects', href: '/storage', isCurrent: !isStorages },
    { label: 'Storages', href: '/storage/storages', isCurrent: isStorages },
  ];
  const add = (
    <Button variant="primary" icon={Plus} needs="POST /v1/storages" onClick={() => setAdding(true)}>
      Add Ceph storage
    </Button>
  );
  return (
    <Page title="Storage" actions={isStorages && add}>
      <Tabs label="View" tabs={tabs} />
      {isStorages ? <Storages /> : <Objects />}
      {isAdding && <AddStorageDialog onClose={() => setAdding(false)} />}
    </Page>
  );
}
