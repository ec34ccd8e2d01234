// The expiry of snapshots: its field, its dialog, and the columns that both tables of snapshots have.

import { Timer } from 'lucide-preact';
import { readDuration } from '../../../../../src/model/quantities.ts';
import { expiryText, promiseText } from '../../../../../src/model/storage/snapshot-expiry-text.ts';
import { roughDuration } from '../../../../../src/model/text/rough-duration.ts';
import { capitalised } from '../../../../../src/model/text/state-words.ts';
import { expiryLimits } from '../../../../../src/model/vm/snapshot.ts';
import type { ListedSnapshot } from '../../../../../src/schema/vm/snapshots.ts';
import { call } from '../../../api/client.ts';
import { Badge } from '../../../components/badge.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import { type Bound, TextField, useForm } from '../../../components/fields.tsx';
import { type Column, fieldColumn } from '../../../components/table.tsx';
import { toast } from '../../../components/toast.tsx';
import { formatTime, sizeOrDash } from '../../../format.ts';

export function ExpiryField(bound: Bound<string>) {
  return (
    <TextField
      label="Expires after"
      placeholder="Never"
      hint="Such as 3d or 12h, from now. The snapshot then removes itself."
      {...bound}
    />
  );
}

/** The key of a request for what `ExpiryField` holds. Throws if that is no valid time. */
export function expiryOf(text: string): { expiresInMs?: number } {
  if (/^\s*(never)?\s*$/i.test(text)) return {};
  const { value, problem } = readDuration(text);
  if (value === null) throw new Error(`Expires after: ${problem}`);
  if (value < expiryLimits.minMs || value > expiryLimits.maxMs)
    throw new Error('Expires after: expected a time from 1 second to 10 years');
  return { expiresInMs: value };
}

function ExpiryDialog({ snapshot }: { snapshot: ListedSnapshot }) {
  const { vm, vmName, name } = snapshot;
  const [form, bind] = useForm({ time: '' });
  async function save(): Promise<void> {
    const { expiresInMs = null } = expiryOf(form.time);
    const body = { expiresInMs };
    await call('PATCH /v1/vms/:vm/snapshots/:snapshot', { vm, snapshot: name, body });
    toast(`Snapshot ${name} of ${vmName} ${promiseText(expiresInMs)}`);
  }
  return (
    <Dialog title={`Expiry of snapshot ${name}`} onSubmit={save}>
      <p>Present expiry: {expiryText(snapshot)}.</p>
      <ExpiryField {...bind('time')} />
    </Dialog>
  );
}

export function ExpiryButton({ snapshot }: { snapshot: ListedSnapshot }) {
  const { name, state } = snapshot;
  return (
    <DialogButton
      variant="quiet"
      needs="PATCH /v1/vms/:vm/snapshots/:snapshot"
      icon={Timer}
      label={`Expiry of ${name}`}
      disabledReason={state === 'ready' ? null : `${name} is not ready.`}
      dialog={<ExpiryDialog snapshot={snapshot} />}
    >
      Expiry
    </DialogButton>
  );
}

const busyStates = { creating: 'Creating', reverting: 'Reverting', removing: 'Removing' };

export const snapshotColumns: readonly Column<ListedSnapshot>[] = [
  {
    header: 'Name',
    cell: ({ name, state, stopped }) => (
      <>
        {name}{' '}
        {state !== 'ready' && (
          <Badge tone="info">{stopped ? 'Removal stopped' : busyStates[state]}</Badge>
        )}
      </>
    ),
    sortBy: ({ name }) => name,
  },
  {
    header: 'Age',
    cell: ({ ageMs, createdAtMs, isOld }) => (
      <span class="nowrap" title={formatTime(createdAtMs)}>
        {roughDuration(ageMs)} {isOld && <Badge tone="warning">Old</Badge>}
      </span>
    ),
    sortBy: ({ ageMs }) => ageMs,
    width: '140px',
  },
  {
    ...fieldColumn('Used', 'usedBytes', sizeOrDash),
    sortBy: (it) => it.usedBytes ?? -1,
    width: '90px',
  },
  {
    header: 'Expires',
    secondary: true,
    cell: (snapshot) => capitalised(expiryText(snapshot)),
    sortBy: ({ expiresInMs }) => expiresInMs ?? Number.POSITIVE_INFINITY,
  },
];
