// The snapshots of all VMs, the oldest first, and the age from which the status warns of one.

import { Camera, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { readDuration } from '../../../../../src/model/quantities.ts';
import { keepTimeText } from '../../../../../src/model/storage/bin-text.ts';
import { warningText } from '../../../../../src/model/storage/snapshot-expiry-text.ts';
import type { ListedSnapshot, SnapshotWarning } from '../../../../../src/schema/vm/snapshots.ts';
import { call, path } from '../../../api/client.ts';
import { useResource } from '../../../api/resource.ts';
import { Button } from '../../../components/button.tsx';
import { Card } from '../../../components/card.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import { TextField, useForm } from '../../../components/fields.tsx';
import { toastDone } from '../../../components/outcome.tsx';
import { Page } from '../../../components/page.tsx';
import { EmptyState, Loaded } from '../../../components/states.tsx';
import { actionsColumn, type Column, fieldColumn } from '../../../components/table.tsx';
import { WindowedTable } from '../../../components/windowed-table.tsx';
import { ExpiryButton, snapshotColumns } from './expiry.tsx';
import { askToRemoveSnapshot } from './snapshot-dialogs.tsx';

function WarningDialog({ afterMs }: SnapshotWarning) {
  const [form, bind] = useForm({ time: afterMs === 0 ? '0' : keepTimeText(afterMs) });
  async function save(): Promise<void> {
    const { value, problem } = readDuration(form.time);
    if (value === null) throw new Error(`Warn after: ${problem}`);
    const saved = await call('PUT /v1/cluster/snapshot-warning', { body: { afterMs: value } });
    toastDone(warningText(value), saved);
  }
  return (
    <Dialog title="Warning of old snapshots" onSubmit={save}>
      <TextField
        label="Warn after"
        hint="Such as 3d or 12h. 0 turns the warning off."
        required
        {...bind('time')}
      />
    </Dialog>
  );
}

const columns: readonly Column<ListedSnapshot>[] = [
  fieldColumn('VM', 'vmName', (name) => <a href={path`/vms/${name}/snapshots`}>{name}</a>),
  ...snapshotColumns,
  { ...fieldColumn('Description', 'description'), secondary: true },
  {
    ...actionsColumn((one) => (
      <span style={{ display: 'inline-flex' }}>
        <ExpiryButton snapshot={one} />
        <Button
          variant="quiet"
          needs="DELETE /v1/vms/:vm/snapshots/:snapshot"
          icon={Trash2}
          label={`Remove ${one.name}`}
          disabledReason={one.state === 'ready' || one.stopped ? null : `${one.name} is not ready.`}
          onClick={() => askToRemoveSnapshot({ id: one.vm, name: one.vmName }, one)}
        >
          Remove
        </Button>
      </span>
    )),
    width: '220px',
  },
];

function SnapshotList({ all }: { all: readonly ListedSnapshot[] }) {
  const [query, setQuery] = useState('');
  const wanted = query.trim().toLowerCase();
  const found = all.filter(({ vmName, name, project, description }) =>
    [vmName, name, project, description].some((text) => text?.toLowerCase().includes(wanted)),
  );
  return (
    <div class="stack">
      <input
        type="search"
        aria-label="Search snapshots"
        placeholder="Search by VM, name, project or description"
        value={query}
        onInput={(event) => setQuery(event.currentTarget.value)}
      />
      <Card flush>
        {found.length === 0 ? (
          <EmptyState icon={Camera} title={all.length === 0 ? 'No snapshots' : 'None matches'} />
        ) : (
          <WindowedTable
            label="Snapshots"
            columns={columns}
            rows={found}
            rowKey={({ vm, id }) => `${vm} ${id}`}
            firstSort={{ header: 'Age', isDescending: true }}
          />
        )}
      </Card>
    </div>
  );
}

export function SnapshotsPage() {
  const snapshots = useResource('GET /v1/snapshots', {});
  const { data: setting } = useResource('GET /v1/cluster/snapshot-warning', {
    when: ({ type }) => type === 'settings.changed',
  });
  const edit = setting && (
    <DialogButton needs="PUT /v1/cluster/snapshot-warning" dialog={<WarningDialog {...setting} />}>
      Set warning
    </DialogButton>
  );
  return (
    <Page title="Snapshots" actions={edit}>
      {setting && <p class="muted">{warningText(setting.afterMs)}.</p>}
      <Loaded resource={snapshots}>{(all) => <SnapshotList all={all} />}</Loaded>
    </Page>
  );
}
