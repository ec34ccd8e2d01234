// The buttons for the selected VMs, and the dialog that names the VMs before anything is done to them.

import { useState } from 'preact/hooks';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { Button } from '../../../components/button.tsx';
import { Dialog, openDialog } from '../../../components/dialog.tsx';
import { TextField } from '../../../components/fields.tsx';
import { plural } from '../../../format.ts';
import { shownRepository } from '../../backups/chosen-repository.ts';
import { type BatchAction, type BatchForm, batchActions } from './batch-actions.tsx';
import { startBatch } from './batches.tsx';

interface Question {
  readonly action: BatchAction;
  /** As they were at the click, so that the dialog does not change under the user. */
  readonly vms: readonly VmReply[];
}

function BatchDialog({ action, vms }: Question) {
  const [form, setForm] = useState<BatchForm>({
    ...shownRepository([]),
    to: '',
    snapshot: '',
    expires: '',
    addTags: '',
    removeTags: '',
  });
  const [typed, setTyped] = useState('');
  const skipReason = (vm: VmReply) => action.skipReason?.(vm, form) ?? false;
  const names = vms.filter((vm) => !skipReason(vm)).map(({ name }) => name);
  const reasons = new Set(vms.map(skipReason).filter(Boolean));
  const phrase = action.harm === 'destroys' && names.length > 0 ? `remove ${names.length}` : '';
  const unconfirmed = typed === phrase ? null : `Type ${phrase} first.`;
  return (
    <Dialog
      title={`${action.name} ${plural(names.length, 'VM')}?`}
      submitLabel={action.name}
      isDestructive={action.harm !== undefined}
      disabledReason={names.length === 0 ? 'All selected VMs would be skipped.' : unconfirmed}
      onSubmit={() =>
        startBatch(action.name, vms, skipReason, (vm) => action.run(vm, form), action.undo)
      }
    >
      <p>{action.effect}</p>
      {action.fields?.(form, setForm)}
      <div class="row vm-names" role="group" aria-label="Affected VMs" tabIndex={0}>
        {names.map((name) => (
          <span key={name} class="tag">
            {name}
          </span>
        ))}
      </div>
      {[...reasons].map((reason) => (
        <p key={reason} class="muted">
          {reason}:{' '}
          {plural(vms.filter((vm) => skipReason(vm) === reason).length, 'VM is', 'VMs are')}{' '}
          skipped.
        </p>
      ))}
      {phrase !== '' && (
        <TextField label={`Type "${phrase}" to confirm`} value={typed} onChange={setTyped} />
      )}
    </Dialog>
  );
}

export function SelectionBar({ vms }: { vms: readonly VmReply[] }) {
  if (vms.length === 0) return null;
  return (
    <div class="row vm-selection" role="group" aria-label="Actions on the selected VMs">
      {batchActions.map((action) => (
        <Button
          key={action.name}
          icon={action.icon}
          needs={action.needs ?? 'PATCH /v1/vms/:vm'}
          onClick={() => openDialog(<BatchDialog action={action} vms={vms} />)}
        >
          {action.name}
        </Button>
      ))}
    </div>
  );
}
