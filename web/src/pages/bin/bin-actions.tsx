// What the page of the recycle bin shares with the removal of a VM or a disk, a revert and a restore.

import { Undo2 } from 'lucide-preact';
import { goesToBin, keepTimeText, restoredText } from '../../../../src/model/storage/bin-text.ts';
import { isPurgeNeeded } from '../../../../src/model/storage/recycle-bin.ts';
import type { BinItem } from '../../../../src/schema/vm/recycle-bin.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { asApiError, call } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { confirm, Dialog, openDialog } from '../../components/dialog.tsx';
import { TextField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { toastError } from '../../components/toast.tsx';

/** Such as "stays in the recycle bin for 7 days"; null if the bin is off. */
export async function stayText(): Promise<string | null> {
  const bin = await call('GET /v1/cluster/recycle-bin');
  if (!bin.isOn) return null;
  return `stays in the recycle bin for ${keepTimeText(bin.keepMs)}, while there is room`;
}

/** What the removal of this VM would do. `purge` is set if the question says that it is final. */
export async function removalEffect(vm: VmReply): Promise<{ text: string; query: Purge }> {
  const stay = await stayText();
  if (stay && goesToBin(vm)) return { text: `The VM ${stay}.`, query: {} };
  const text =
    'The VM and the disks that were created for it are destroyed. This cannot be undone.';
  return { text, query: stay ? { purge: true } : {} };
}

type Purge = { readonly purge?: true };

/** Makes a request. If that or its task is refused for want of `purge`, asks whether to repeat it with that. `request` resolves when
 * it has begun, and passes a later failure to `onError`. */
export async function offeringPurge(
  title: string,
  request: (purge: Purge, onError: (error: unknown) => void) => Promise<unknown>,
): Promise<void> {
  function offer(error: unknown): void {
    if (!isPurgeNeeded(error)) return toastError(error);
    confirm({
      title: `${title} for good?`,
      body: `${asApiError(error).message}. If you go ahead, that data is deleted. This cannot be undone.`,
      action: 'Delete for good',
      typeToConfirm: 'purge',
      run: () => request({ purge: true }, toastError),
    });
  }
  await request({}, offer).catch((error: unknown) => {
    if (!isPurgeNeeded(error)) throw error;
    offer(error);
  });
}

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
