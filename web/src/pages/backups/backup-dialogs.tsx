// The dialogs that make and prune backups, and choose a repository. Each closes once its task has begun.

import { useState } from 'preact/hooks';
import { maxBackupNoteLength } from '../../../../src/model/backup/backup.ts';
import { lackText } from '../../../../src/model/backup/losses.ts';
import { excludedTexts } from '../../../../src/model/backup/missing-disks.ts';
import { fullReadTexts } from '../../../../src/model/capture/full-reads.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { BackupReply } from '../../../../src/schema/backup/backups.ts';
import type { PruneTaskResult } from '../../../../src/schema/backup/results.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call } from '../../api/client.ts';
import { refusal } from '../../api/session.ts';
import { resultOf } from '../../api/task.ts';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { type Bound, CheckField, TextField, useForm } from '../../components/fields.tsx';
import { reportTask } from '../../components/outcome.tsx';
import { SkipUnreadableField } from '../../components/skip-unreadable-field.tsx';
import { Notice } from '../../components/states.tsx';
import { toast, toastError } from '../../components/toast.tsx';
import { formatTime, plural } from '../../format.ts';
import { KeepFields, RepositoryFields } from './backup-fields.tsx';
import { keepFormOf, keepKeys, type RepositoryForm, repositoryKeys } from './backup-values.ts';
import { chooseRepository } from './chosen-repository.ts';
import { useNewRepository } from './new-repository.tsx';

export function OpenDialog({ at }: { at: RepositoryForm }) {
  const [form, setForm] = useState(at);
  return (
    <Dialog title="Open a repository" submitLabel="Open" onSubmit={() => chooseRepository(form)}>
      <RepositoryFields value={form} onChange={setForm} />
    </Dialog>
  );
}

export function BackUpDialog({ vm, at }: { at: RepositoryForm; vm: VmReply }) {
  const [form, setForm] = useState(at);
  const [skipUnreadable, setSkipUnreadable] = useState(false);
  const [{ note, pinned }, bind] = useForm({ note: '', pinned: false });
  const fresh = useNewRepository();
  async function backUp(): Promise<void> {
    const task = await call('POST /v1/vms/:vm/backups', {
      vm: vm.id,
      body: {
        ...repositoryKeys(form),
        ...fresh.keys,
        ...(skipUnreadable && { skipUnreadable }),
        ...(note && { note }),
        ...(pinned && { pinned }),
      },
    }).catch(fresh.onError);
    chooseRepository(form);
    resultOf(task).then(({ storedBytes, reusedBytes, lacks, fullReads, excludedDisks }) => {
      const reused = reusedBytes ? ` and ${roundSize(reusedBytes)} from an interrupted backup` : '';
      const text = `Backed up ${vm.name}, with ${roundSize(storedBytes)} of new data${reused}`;
      const notes = [...excludedTexts(excludedDisks), ...fullReadTexts(fullReads)];
      if (lacks !== undefined) notes.unshift(`The backup ${lackText(lacks)}.`);
      toast(text, lacks === undefined ? 'good' : 'warning', notes.join(' '));
    }, toastError);
  }
  return (
    <Dialog title={`Back up ${vm.name}`} submitLabel="Back up" onSubmit={backUp}>
      <RepositoryFields isTarget value={form} onChange={setForm} />
      {fresh.field}
      <NoteField {...bind('note')} />
      <CheckField label="Pin the backup" hint={pinHint} {...bind('pinned')} />
      {(vm.unreadable ?? vm.liveRestore) && (
        <SkipUnreadableField value={skipUnreadable} onChange={setSkipUnreadable} />
      )}
    </Dialog>
  );
}

const pinHint = 'No prune removes a pinned backup, and only an admin can unpin it.';

function NoteField(props: Bound<string>) {
  return (
    <TextField
      label="Note"
      hint={`One line of at most ${maxBackupNoteLength} characters.`}
      {...props}
    />
  );
}

export function PinDialog({ at, backup }: { at: RepositoryForm; backup: BackupReply }) {
  const old = { note: backup.note ?? '', pinned: backup.pinned === true };
  const [{ note, pinned }, bind] = useForm(old);
  async function save(): Promise<void> {
    const [which, body] = [{ backup: backup.id }, repositoryKeys(at)];
    if (pinned !== old.pinned)
      await call(`POST /v1/backups/:backup/${pinned ? 'pin' : 'unpin'}`, { ...which, body });
    if (note !== old.note)
      await call('PUT /v1/backups/:backup/note', { ...which, body: { ...body, note } });
  }
  return (
    <Dialog
      title={`Backup of ${backup.vmName} from ${formatTime(backup.createdAt)}`}
      onSubmit={save}
    >
      <NoteField {...bind('note')} />
      {old.pinned && refusal('POST /v1/backups/:backup/unpin') !== null ? (
        <p>{pinHint}</p>
      ) : (
        <CheckField label="Pinned" hint={pinHint} {...bind('pinned')} />
      )}
      {pinned && backup.isForeign && (
        <Notice tone="warning">
          Cluster {backup.cluster} has made it, and ignores the pin if it runs release 0.8.0.
        </Notice>
      )}
    </Dialog>
  );
}

async function remove(
  at: RepositoryForm,
  backups: readonly string[],
  interrupted = false,
): Promise<void> {
  const which = { ...(backups.length > 0 && { backups }), ...(interrupted && { interrupted }) };
  const task = await call('POST /v1/backups/prune', { body: { ...repositoryKeys(at), ...which } });
  reportTask(
    task,
    ({ removed, freedBytes, locked, held }) =>
      `Removed ${plural(removed, 'backup')}, and freed ${roundSize(freedBytes)}${lockText(locked)}${heldText(held)}`,
  );
}

export function askToRemoveBackup(at: RepositoryForm, backup: BackupReply): void {
  confirm({
    title: `Remove the backup of ${backup.vmName} from ${formatTime(backup.createdAt)}?`,
    body: 'This cannot be undone. The other backups stay complete.',
    action: 'Remove',
    run: () => remove(at, [backup.id]),
  });
}

function askToRemoveInterrupted(at: RepositoryForm): void {
  confirm({
    title: 'Remove the data of all interrupted backups?',
    body: 'This cannot be undone. Their next attempts copy that data again.',
    action: 'Remove',
    run: () => remove(at, [], true),
  });
}

/** It removes exactly the backups that a dry run has found, and that the user has then agreed to. */
export function PruneDialog({ vm, at }: { at: RepositoryForm; vm: VmReply | undefined }) {
  const [{ keep, inherited, interrupted }, bind] = useForm({
    keep: keepFormOf(undefined),
    inherited: false,
    interrupted: false,
  });
  const rules = { ...keepKeys(keep), ...(inherited && { inherited }) };
  async function plan(): Promise<void> {
    if (!rules.keep) return askToRemoveInterrupted(at);
    const body = { ...repositoryKeys(at), ...rules, ...(vm && { vm: vm.id }), dryRun: true };
    const task = await call('POST /v1/backups/prune', { body });
    const { backups, removed, kept, locked } = await resultOf(task);
    if (removed === 0 && interrupted) return askToRemoveInterrupted(at);
    if (removed === 0 && locked) return toast(`Nothing can be removed${lockText(locked)}`, 'info');
    if (removed === 0) return toast('These counts keep all backups', 'info');
    const left = plural(kept + removed - backups.length, 'backup');
    confirm({
      title: `Remove ${plural(backups.length, 'backup')}?`,
      body: `This cannot be undone. It leaves ${left}${vm ? ` of ${vm.name}` : ''} in ${at.repository}${lockText(locked)}.`,
      action: 'Remove',
      run: () => remove(at, backups, interrupted),
    });
  }
  return (
    <Dialog
      title={`Prune the backups of ${vm?.name ?? 'each VM'}`}
      submitLabel="Continue"
      disabledReason={rules.keep || interrupted ? null : 'Give at least one count.'}
      onSubmit={plan}
    >
      <KeepFields {...bind('keep')} />
      <CheckField
        label="Count backups from before a restore as the restored VM's"
        hint="Only if the original VM is gone for good."
        {...bind('inherited')}
      />
      <CheckField
        label="Remove the data of all interrupted backups"
        hint="Otherwise it stays for 36 hours, for their next attempt."
        {...bind('interrupted')}
      />
      <p class="muted">
        A backup stays if it is pinned, or any count keeps it. The next step says how many would be
        removed.
      </p>
    </Dialog>
  );
}

function lockText(locked: PruneTaskResult['locked']): string {
  if (locked === undefined) return '';
  return `. Object Lock keeps ${plural(locked.count, 'backup')} until ${formatTime(locked.until)}`;
}

function heldText(held: PruneTaskResult['held']): string {
  if (held === undefined) return '';
  return `. The data of ${plural(held.length, 'removed backup')} is being read, and stays until a later prune`;
}
