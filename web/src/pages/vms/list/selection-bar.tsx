// The buttons for the selected VMs, and the dialog that names the VMs before anything is done to them.

import { useState } from 'preact/hooks';
import { batchActions, skipReason } from '../../../../../src/model/vm/batch.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { Button } from '../../../components/button.tsx';
import { Dialog, openDialog } from '../../../components/dialog.tsx';
import { TextField } from '../../../components/fields.tsx';
import { plural } from '../../../format.ts';
import { shownRepository } from '../../backups/chosen-repository.ts';
import { ExportButton } from '../export-dialog.tsx';
import { type BatchButton, type BatchForm, batchButtons, type Effect } from './batch-actions.tsx';
import { startBatch } from './batches.tsx';

interface Question {
  readonly button: BatchButton;
  readonly effect: Effect;
  /** As they were at the click, so that the dialog does not change under the user. */
  readonly vms: readonly VmReply[];
}

const effectOf = async ({ effect }: BatchButton): Promise<Effect> =>
  typeof effect === 'string' ? { text: effect } : effect();

function BatchDialog({ button, effect: first, vms }: Question) {
  const [effect, setEffect] = useState(first);
  const [form, setForm] = useState<BatchForm>({
    ...shownRepository([]),
    to: '',
    snapshot: '',
    expires: '',
    addTags: '',
    removeTags: '',
  });
  const [typed, setTyped] = useState('');
  const { action } = button;
  const reasonOf = (vm: VmReply) => skipReason(action, vm, form.to) || button.obstacle?.(vm);
  const affected = vms.filter((vm) => !reasonOf(vm));
  const names = affected.map(({ name }) => name);
  const reasons = new Set(vms.map(reasonOf).filter(Boolean));
  const phrase = button.harm === 'destroys' && names.length > 0 ? `remove ${names.length}` : '';
  const unconfirmed = typed === phrase ? null : `Type ${phrase} first.`;
  async function submit(): Promise<unknown> {
    const present = await effectOf(button);
    if (present.text !== effect.text) {
      setEffect(present);
      setTyped('');
      throw new Error('Nothing was done, because the effect has just changed. Read it again.');
    }
    const options = { ...button.options?.(form), ...effect.promised };
    return startBatch({ action, vms: affected.map(({ id }) => id), options });
  }
  return (
    <Dialog
      title={`${button.name} ${plural(names.length, 'VM')}?`}
      submitLabel={button.name}
      isDestructive={button.harm !== undefined}
      disabledReason={names.length === 0 ? 'All selected VMs would be skipped.' : unconfirmed}
      onSubmit={submit}
    >
      <p>{effect.text}</p>
      {button.fields?.(form, setForm)}
      <div class="row vm-names" role="group" aria-label="Affected VMs" tabIndex={0}>
        {names.map((name) => (
          <span key={name} class="tag">
            {name}
          </span>
        ))}
      </div>
      {[...reasons].map((reason) => (
        <p key={reason} class="muted">
          {reason}: {plural(vms.filter((vm) => reasonOf(vm) === reason).length, 'VM is', 'VMs are')}{' '}
          skipped.
        </p>
      ))}
      {phrase !== '' && (
        <TextField label={`Type "${phrase}" to confirm`} value={typed} onChange={setTyped} />
      )}
    </Dialog>
  );
}

async function ask(button: BatchButton, vms: readonly VmReply[]): Promise<void> {
  const effect = await effectOf(button);
  openDialog(<BatchDialog button={button} effect={effect} vms={vms} />);
}

export function SelectionBar({ vms }: { vms: readonly VmReply[] }) {
  if (vms.length === 0) return null;
  return (
    <div class="row vm-selection" role="group" aria-label="Actions on the selected VMs">
      {batchButtons.map((button) => (
        <Button
          key={button.name}
          icon={button.icon}
          needs={batchActions[button.action].route}
          onClick={() => ask(button, vms)}
        >
          {button.name}
        </Button>
      ))}
      <ExportButton vms={vms} />
    </div>
  );
}
