// Copies the backups that a page shows to another repository.

import { useState } from 'preact/hooks';
import { roundSize } from '../../../../../src/model/quantities.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call } from '../../../api/client.ts';
import { resultOf } from '../../../api/task.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { CheckField } from '../../../components/fields.tsx';
import { toast, toastError } from '../../../components/toast.tsx';
import { plural } from '../../../format.ts';
import { RepositoryFields } from '../backup-fields.tsx';
import { type RepositoryForm, repositoryKeys } from '../backup-values.ts';
import { useNamedRepositories } from '../chosen-repository.ts';

export function CopyDialog({ at, vm }: { at: RepositoryForm; vm: VmReply | undefined }) {
  const other = useNamedRepositories().data?.find(({ name }) => name !== at.repository);
  const [form, setForm] = useState({ repository: other?.name ?? '', keyFile: '' });
  const [unencrypted, setUnencrypted] = useState(false);
  async function copy(): Promise<void> {
    const { repository: to, keyFile: toKeyFile } = repositoryKeys(form);
    const task = await call('POST /v1/backups/copy', {
      body: {
        ...repositoryKeys(at),
        to,
        toKeyFile,
        vm: vm?.id,
        ...(unencrypted && { unencrypted }),
      },
    });
    resultOf(task).then(({ copied, failed, storedBytes, reusedBytes, problems }) => {
      const done = `Copied ${plural(copied, 'backup')} to ${to}`;
      const reused = reusedBytes ? ` and ${roundSize(reusedBytes)} from an interrupted copy` : '';
      if (failed === 0)
        return toast(`${done}, with ${roundSize(storedBytes)} of new data${reused}`);
      const first = problems.slice(0, 3).map(({ backup, text }) => `${backup}: ${text}.`);
      toast(`${done}, but ${failed} failed`, 'danger', first.join(' '));
    }, toastError);
  }
  return (
    <Dialog
      title={`Copy ${vm ? `the backups of ${vm.name}` : 'all backups'} to another repository`}
      submitLabel="Copy"
      onSubmit={copy}
    >
      <RepositoryFields isTarget isOfCopy value={form} onChange={setForm} />
      <CheckField
        label="Allow unencrypted copies"
        hint="Otherwise the copies of encrypted backups are encrypted: a directory without a key file gets their key."
        value={unencrypted}
        onChange={setUnencrypted}
      />
      <p class="muted">Only what is missing there is transferred.</p>
    </Dialog>
  );
}
