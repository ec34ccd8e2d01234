// The list of VMs.

import { CsvButton } from '../../components/csv-button.tsx';
import { vmRows } from './list/csv-rows.ts';
import './vms.css';
import { Import, Monitor, SearchX } from 'lucide-preact';
import { useMemo, useState } from 'preact/hooks';
import { ErrorBoundary, lazy, useLocation } from 'preact-iso';
import { matchesWord, selectionWord, splitWords } from '../../../../src/model/vm/selection.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { useResource } from '../../api/resource.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { CreateButton } from '../../components/dialog-button.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded } from '../../components/states.tsx';
import { WindowedTable } from '../../components/windowed-table.tsx';
import { plural } from '../../format.ts';
import { spacePolling } from '../storage/used-columns.tsx';
import { Batches } from './list/batches.tsx';
import { addressesOf, selectionColumn, vmColumns } from './list/columns.tsx';
import { SelectionBar } from './list/selection-bar.tsx';
import { hasWord, Troubles } from './list/troubles.tsx';
import { safetyOf, stateOf } from './vm-state.tsx';

const CreateDialog = lazy(async () => (await import('./create-dialog.tsx')).CreateDialog);

/** Every word must occur. One with a key, such as `tag:prod`, matches as in a selection. */
function search(vms: readonly VmReply[], query: string): readonly VmReply[] {
  const words = splitWords(query).filter(Boolean);
  if (words.length === 0) return vms;
  const keyed = words.flatMap((word) => selectionWord(word) ?? []);
  const plain = words.filter((word) => !selectionWord(word)).map((word) => word.toLowerCase());
  return vms.filter((vm) => {
    const text =
      `${vm.name} ${vm.host ?? ''} ${stateOf(vm)[0]} ${safetyOf(vm)[0]} ${addressesOf(vm).join(' ')} ${vm.spec.tags?.join(' ') ?? ''}`.toLowerCase();
    return (
      keyed.every((word) => matchesWord(vm, word)) && plain.every((word) => text.includes(word))
    );
  });
}

function VmList({ all }: { all: readonly VmReply[] }) {
  const load = useResource('GET /v1/cluster/load', { when: () => false }).data;
  const space = useResource('GET /v1/used-space', spacePolling).data;
  const [query, setQuery] = useState('');
  const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
  const [word, setWord] = useState<string | null>(null);
  const found = useMemo(() => {
    const matches = search(all, query);
    return word === null ? matches : matches.filter((vm) => hasWord(vm, word));
  }, [all, query, word]);
  // No action reaches a VM that the search hides.
  const selected = found.filter(({ id }) => ids.has(id));
  const columns = useMemo(
    () => [selectionColumn(found, ids, setIds), ...vmColumns(load, space)],
    [found, ids, load, space],
  );
  return (
    <div class="stack vm-list">
      <Batches onSelect={setIds} />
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
          {selected.length > 0 && `, ${selected.length} selected`}
        </span>
        <Troubles vms={all} chosen={word} onChoose={setWord} />
        <CsvButton name="vms" rows={() => vmRows(found, space)} />
      </div>
      <Card flush>
        {found.length > 0 ? (
          <WindowedTable label="VMs" columns={columns} rows={found} />
        ) : all.length > 0 ? (
          <EmptyState icon={SearchX} title="No VM matches the search" />
        ) : (
          <EmptyState icon={Monitor} title="No VMs yet">
            Create one from a disk image or an installer, or import one.
          </EmptyState>
        )}
      </Card>
      <SelectionBar vms={selected} />
    </div>
  );
}

export function VmListPage() {
  const vms = useResource('GET /v1/vms', { when: (event) => event.audit === undefined });
  const { route } = useLocation();
  return (
    <Page
      title="VMs"
      actions={
        <>
          <Button icon={Import} needs="POST /v1/imports" onClick={() => route('/import')}>
            Import VM
          </Button>
          <CreateButton
            needs="POST /v1/vms"
            dialog={
              <ErrorBoundary>
                <CreateDialog />
              </ErrorBoundary>
            }
          >
            Create VM
          </CreateButton>
        </>
      }
    >
      <Loaded resource={vms}>{(all) => <VmList all={all} />}</Loaded>
    </Page>
  );
}
