// The list of VMs.

import './vms.css';
import { Import, Monitor, Plus, SearchX } from 'lucide-preact';
import { useMemo, useState } from 'preact/hooks';
import { ErrorBoundary, lazy, useLocation } from 'preact-iso';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded } from '../../components/states.tsx';
import type { Column } from '../../components/table.tsx';
import { WindowedTable } from '../../components/windowed-table.tsx';
import { plural } from '../../format.ts';
import { badge, protectionOf, stateOf, storageOf, Tags } from './vm-state.tsx';

const CreateDialog = lazy(async () => (await import('./create-dialog.tsx')).CreateDialog);

const columns: readonly Column<VmReply>[] = [
  {
    header: 'Name',
    cell: (vm) => (
      <>
        <a href={path`/vms/${vm.name}`}>{vm.name}</a>
        <Tags vm={vm} />
      </>
    ),
    sortBy: (vm) => vm.name,
  },
  {
    header: 'State',
    cell: (vm) => badge(stateOf(vm)),
    sortBy: (vm) => stateOf(vm)[0],
    width: '164px',
  },
  { header: 'Host', cell: (vm) => vm.host ?? '–', sortBy: (vm) => vm.host ?? '', width: '12%' },
  {
    header: 'HA',
    cell: (vm) => badge(protectionOf(vm)),
    sortBy: (vm) => protectionOf(vm)[0],
    secondary: true,
    width: '146px',
  },
  {
    header: 'Storage',
    cell: (vm) => badge(storageOf(vm)),
    sortBy: (vm) => storageOf(vm)[0],
    secondary: true,
    width: '146px',
  },
  {
    header: 'vCPUs',
    cell: (vm) => vm.spec.cpus,
    sortBy: (vm) => vm.spec.cpus,
    align: 'end',
    secondary: true,
    width: '80px',
  },
  {
    header: 'Memory',
    cell: (vm) => roundSize(vm.spec.memoryBytes),
    sortBy: (vm) => vm.spec.memoryBytes,
    align: 'end',
    secondary: true,
    width: '100px',
  },
];

/** Every word must occur. `tag:NAME` matches only that whole tag. */
function search(vms: readonly VmReply[], query: string): readonly VmReply[] {
  const words = query.toLowerCase().match(/\S+/g);
  if (words === null) return vms;
  return vms.filter((vm) => {
    const tags = (vm.spec.tags ?? []).map((tag) => tag.toLowerCase());
    const text =
      `${vm.name} ${vm.host ?? ''} ${stateOf(vm)[0]} ${storageOf(vm)[0]} ${vm.addresses.join(' ')} ${tags.join(' ')}`.toLowerCase();
    return words.every((word) =>
      word.startsWith('tag:') ? tags.includes(word.slice(4)) : text.includes(word),
    );
  });
}

export function VmListPage() {
  const vms = useResource('GET /v1/vms', { when: (event) => event.audit === undefined });
  const { route } = useLocation();
  const [query, setQuery] = useState('');
  const [isCreating, setCreating] = useState(false);
  const found = useMemo(() => search(vms.data ?? [], query), [vms.data, query]);
  return (
    <Page
      title="VMs"
      actions={
        <>
          <Button icon={Import} needs="operator" onClick={() => route('/import')}>
            Import VM
          </Button>
          <Button variant="primary" icon={Plus} needs="operator" onClick={() => setCreating(true)}>
            Create VM
          </Button>
        </>
      }
    >
      <Loaded resource={vms}>
        {(all) => (
          <>
            <div class="row">
              <input
                class="vm-search"
                type="search"
                aria-label="Search VMs"
                placeholder="Search by name, tag, host, state or address"
                value={query}
                onInput={(event) => setQuery(event.currentTarget.value)}
              />
              <span class="muted" role="status">
                {found !== all && `${found.length.toLocaleString('en')} of `}
                {plural(all.length, 'VM')}
              </span>
            </div>
            <Card flush>
              {found.length > 0 ? (
                <WindowedTable label="VMs" columns={columns} rows={found} rowKey={(vm) => vm.id} />
              ) : all.length > 0 ? (
                <EmptyState icon={SearchX} title="No VM matches the search" />
              ) : (
                <EmptyState icon={Monitor} title="No VMs yet">
                  Create one from a disk image or an installer, or import one.
                </EmptyState>
              )}
            </Card>
          </>
        )}
      </Loaded>
      <ErrorBoundary>
        {isCreating && <CreateDialog onClose={() => setCreating(false)} />}
      </ErrorBoundary>
    </Page>
  );
}
