// The dialog that accepts a damaged disk's unreadable blocks as one replica has them. It closes once its task has begun.

import { roundSize } from '../../../../src/model/quantities.ts';
import {
  acceptanceWarning,
  acceptedText,
  afterAcceptanceFix,
} from '../../../../src/model/text/unreadable-text.ts';
import type { ObjectReply } from '../../../../src/schema/storage/storage.ts';
import { call } from '../../api/client.ts';
import { resultOf } from '../../api/task.ts';
import { Dialog } from '../../components/dialog.tsx';
import { SelectField, TextField, useForm } from '../../components/fields.tsx';
import { Notice } from '../../components/states.tsx';
import { toast, toastError } from '../../components/toast.tsx';

export function AcceptDialog({ object }: { object: ObjectReply }) {
  const { vm, label: disk } = object;
  const name = `${object.vmName}/${disk}`;
  const active = object.components.filter(({ state }) => state === 'active');
  const hosts = [...new Set(active.map((one) => one.host))];
  const kept = (object.retired ?? []).filter((one) => one.reachable && !hosts.includes(one.host));
  const retired = [...new Set(kept.map((one) => one.host))];
  const partial = (object.partials ?? [])
    .filter((one) => one.state === 'active' && ![...hosts, ...retired].includes(one.host))
    .map((one) => one.host);
  const [{ host, typed }, bind] = useForm({
    host: hosts.length === 1 ? (hosts[0] ?? '') : '',
    typed: '',
  });
  async function accept(): Promise<void> {
    const task = await call('POST /v1/vms/:vm/disks/:disk/accept', { vm, disk, body: { host } });
    resultOf(task).then((result) => {
      const tone = result.unreadableBytes === 0 ? 'good' : 'danger';
      toast(acceptedText(name, host, result), tone, afterAcceptanceFix(result));
    }, toastError);
  }
  return (
    <Dialog
      title={`Accept the unreadable blocks of ${name}?`}
      submitLabel="Accept"
      isDestructive
      warning={<Notice tone="warning">{acceptanceWarning}</Notice>}
      disabledReason={
        host === '' ? 'Choose a replica.' : typed === disk ? null : `Type ${disk} first.`
      }
      onSubmit={accept}
    >
      <p>
        No replica can read {roundSize(object.unreadableBytes)} of the disk. All of these blocks get
        the bytes that one replica has. If the VM has a backup, restoring it is safer.
      </p>
      <SelectField
        label="Replica on"
        options={[
          { value: '', label: 'Choose…' },
          ...hosts.map((value) => ({ value, label: value })),
          ...[...new Set(partial)].map((value) => ({ value, label: `${value} (partial replica)` })),
          ...retired.map((value) => ({ value, label: `${value} (retired, may be older)` })),
        ]}
        {...bind('host')}
      />
      <TextField label={`Type ${disk} to confirm`} {...bind('typed')} />
    </Dialog>
  );
}
