// The recycle bin: its items, and how long it keeps them.

import { Copy, Trash2, Undo2 } from 'lucide-preact';
import { lossText } from '../../../../src/model/irreversible.ts';
import { formatDuration, readDuration, roundSize } from '../../../../src/model/quantities.ts';
import { itemText, keepText, settingText } from '../../../../src/model/storage/bin-text.ts';
import type { BinItem, BinSetting } from '../../../../src/schema/vm/recycle-bin.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { TextField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState } from '../../components/states.tsx';
import { actionsColumn, type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { toast } from '../../components/toast.tsx';
import { formatTime } from '../../format.ts';
import { RestoreDialog, undoItem } from './bin-actions.tsx';
import { CopyDialog } from './copy-dialog.tsx';
import './bin.css';

const dayMs = 86_400_000;

const states = {
  restorable: { tone: 'good', text: 'Can be restored' },
  inaccessible: { tone: 'danger', text: 'Inaccessible' },
  purging: { tone: 'info', text: 'Being purged' },
} as const;

const kinds = {
  vm: 'Removed VM',
  disk: 'Removed disk',
  restore: 'Disks before a restore',
  revert: 'Disks before a revert',
} as const;

const purging = ({ state }: BinItem) => (state === 'purging' ? 'It is being purged.' : null);

function RestoreButton({ item }: { item: BinItem }) {
  const common = {
    variant: 'quiet',
    needs: 'POST /v1/recycle-bin/:item/restore',
    icon: Undo2,
    label: `Restore ${item.name}`,
    disabledReason: purging(item),
    children: 'Restore',
  } as const;
  return item.kind === 'vm' ? (
    <DialogButton {...common} dialog={<RestoreDialog item={item} />} />
  ) : (
    <Button {...common} onClick={() => undoItem(item)} />
  );
}

function askToPurge(item: BinItem): void {
  const { id, name } = item;
  confirm({
    title: `Purge ${itemText(item)}?`,
    body: lossText('bin purge'),
    action: 'Purge',
    typeToConfirm: name,
    run: () =>
      call('DELETE /v1/recycle-bin/:item', { item: id }).then(() =>
        toast(`Purged ${itemText(item)}`),
      ),
  });
}

function KeepDialog({ keepMs }: BinSetting) {
  const shown = keepMs > 0 && keepMs % dayMs === 0 ? `${keepMs / dayMs}d` : formatDuration(keepMs);
  const [form, bind] = useForm({ time: shown });
  async function save(): Promise<void> {
    const { value, problem } = readDuration(form.time);
    if (value === null) throw new Error(`Time: ${problem}`);
    const saved = await call('PUT /v1/cluster/recycle-bin', { body: { keepMs: value } });
    toastDone(keepText(value), saved);
  }
  return (
    <Dialog title="Time in the recycle bin" onSubmit={save}>
      <TextField
        label="Time"
        hint="Such as 30d or 12h. 0 turns the bin off. Items that are in the bin keep their time."
        required
        {...bind('time')}
      />
    </Dialog>
  );
}

const columns: readonly Column<BinItem>[] = [
  fieldColumn('Name', 'name', (name) => <strong>{name}</strong>),
  fieldColumn('Kind', 'kind', (kind) => kinds[kind]),
  { ...fieldColumn('Project', 'project'), secondary: true },
  {
    ...fieldColumn('Size', 'sizeBytes', (sizeBytes) => (
      <span class="nowrap">{roundSize(sizeBytes)}</span>
    )),
    secondary: true,
  },
  { ...fieldColumn('Removed', 'removedAt', formatTime), secondary: true },
  { ...fieldColumn('By', 'removedBy'), secondary: true },
  { ...fieldColumn('Expires', 'expiresAt', formatTime), secondary: true },
  {
    header: 'State',
    secondary: true,
    cell: ({ state }) => <Badge tone={states[state].tone}>{states[state].text}</Badge>,
  },
  actionsColumn((item) => (
    <span class="bin-actions">
      <RestoreButton item={item} />
      <DialogButton
        variant="quiet"
        needs="POST /v1/vms/:vm/disks"
        icon={Copy}
        label={`Copy a disk of ${item.name}`}
        disabledReason={item.disks.length === 0 ? 'It has no hard disk to copy.' : purging(item)}
        dialog={<CopyDialog item={item} />}
      />
      <Button
        needs="DELETE /v1/recycle-bin/:item"
        icon={Trash2}
        label={`Purge ${item.name}`}
        onClick={() => askToPurge(item)}
      />
    </span>
  )),
];

export function BinPage() {
  const items = useResource('GET /v1/recycle-bin', {
    everyMs: 10_000,
    when: ({ type }) =>
      /^(bin\.|vm\.(removed|diskRemoved)|snapshot\.reverted|backup\.restored)/.test(type),
  });
  const { data: setting } = useResource('GET /v1/cluster/recycle-bin', {
    when: ({ type }) => type === 'settings.changed' || type === 'cluster.upgraded',
  });
  const edit = setting && (
    <DialogButton needs="PUT /v1/cluster/recycle-bin" dialog={<KeepDialog {...setting} />}>
      Set time
    </DialogButton>
  );
  return (
    <Page title="Recycle bin" actions={edit}>
      {setting && <p class="muted">{settingText(setting)}.</p>}
      <TableCard
        label="Items"
        columns={columns}
        rows={items}
        empty={<EmptyState icon={Trash2} title="The recycle bin is empty" />}
      />
    </Page>
  );
}
