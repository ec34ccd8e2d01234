// Brings an item of the recycle bin back, from the bin's page or from the Undo button of a notice.

import { Undo2 } from 'lucide-preact';
import { restoredText } from '../../../../src/model/storage/bin-text.ts';
import type { BinItem } from '../../../../src/schema/vm/recycle-bin.ts';
import { asApiError, call } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { confirm, Dialog, openDialog } from '../../components/dialog.tsx';
import { TextField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';

async function restoreItem({ id }: BinItem, body: { name?: string } = {}): Promise<void> {
  const restored = await call('POST /v1/recycle-bin/:item/restore', { item: id, body });
  toastDone(restoredText(restored), restored, '', restored.notes[0] ? 'warning' : 'good');
}

export function RestoreDialog({ item, problem }: { item: BinItem; problem?: string }) {
  const [body, bind] = useForm({ name: item.name });
  return (
    <Dialog
      title={`Restore VM ${item.name}`}
      submitLabel="Restore"
      onSubmit={() => restoreItem(item, body)}
    >
      {problem && <p>{problem}. Give this one another name.</p>}
      <TextField label="Name" hint="The VM comes back powered off." required {...bind('name')} />
    </Dialog>
  );
}

function offerOtherName(item: BinItem, thrown: unknown): void {
  const { options, message } = asApiError(thrown);
  if (!options.some(({ key }) => key === 'name')) throw thrown;
  openDialog(<RestoreDialog item={item} problem={message} />);
}

/** A restore or a revert is undone only on a VM that is off, so this offers to shut it down. */
export async function undoItem(item: BinItem): Promise<void> {
  if (item.kind === 'vm' || item.kind === 'disk')
    return restoreItem(item).catch((error: unknown) => offerOtherName(item, error));
  const check = () => call('GET /v1/recycle-bin/:item/check', { item: item.id });
  await check();
  const { id, name, power } = await call('GET /v1/vms/:vm', { vm: item.vm });
  const isOff = power === 'off';
  confirm({
    title: `Undo the ${item.kind} of ${name}?`,
    body: `${isOff ? name : `${name} is shut down, and`} gets its disks and snapshots from before the ${item.kind}. Its present ones go to the recycle bin.`,
    action: isOff ? 'Undo' : 'Shut down and undo',
    isDestructive: false,
    async run() {
      if (!isOff) await check().then(() => call('POST /v1/vms/:vm/stop', { vm: id }));
      await restoreItem(item);
    },
  });
}

export function UndoButton({ item, onDone }: { item: BinItem; onDone: () => void }) {
  return (
    <Button
      icon={Undo2}
      needs="POST /v1/recycle-bin/:item/restore"
      onClick={() => undoItem(item).then(onDone)}
    >
      Undo
    </Button>
  );
}
