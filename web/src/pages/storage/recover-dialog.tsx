// Shows what survives of an inaccessible VM, and creates a new VM from that.

import {
  mergeEffect,
  recoveryLosses,
  verdictOf,
} from '../../../../src/model/text/recovery-text.ts';
import type { RecoveredVmReply } from '../../../../src/schema/vm/recover.ts';
import { call } from '../../api/client.ts';
import { once, useResource } from '../../api/resource.ts';
import { Dialog, openDialog } from '../../components/dialog.tsx';
import { CheckField, TextField, useForm } from '../../components/fields.tsx';
import { Loaded } from '../../components/states.tsx';

const paragraphs = (lines: readonly string[]) => lines.map((line) => <p key={line}>{line}</p>);

function RecoveredDialog(made: RecoveredVmReply) {
  return (
    <Dialog title={`Created VM ${made.vm.name}`}>
      {paragraphs(recoveryLosses(made))}
      <p>It is powered off. Start it, and check its file systems and its data.</p>
    </Dialog>
  );
}

export function RecoverDialog({ vm, onClose }: { vm: string; onClose?: () => void }) {
  const survivors = useResource('GET /v1/vms/:vm/survivors', { vm, ...once });
  const [body, bind] = useForm({ name: '', merge: false, acceptDataLoss: false });
  async function recover(): Promise<void> {
    const made = await call('POST /v1/vms/:vm/recover', { vm, body });
    openDialog(<RecoveredDialog {...made} />);
  }
  return (
    <Dialog
      title={`Recover ${survivors.data?.name ?? 'the VM'}`}
      submitLabel="Recover"
      disabledReason={
        survivors.data?.refusal ?? (body.acceptDataLoss ? null : 'Accept the possible loss first.')
      }
      onSubmit={recover}
      {...(onClose && { onClose })}
    >
      <Loaded resource={survivors}>
        {({ disks, refusal }) =>
          refusal === null ? paragraphs(disks.map(verdictOf)) : <p>{refusal}.</p>
        }
      </Loaded>
      <p>
        This copies what survives into a new VM, and only reads the original. Make sure that the
        lost hosts are off, or the original may still run there.
      </p>
      <TextField label="Name of the new VM" {...bind('name')} />
      <CheckField label="Merge all replicas" hint={mergeEffect} {...bind('merge')} />
      <CheckField label="I accept that the new VM may lack writes" {...bind('acceptDataLoss')} />
    </Dialog>
  );
}
