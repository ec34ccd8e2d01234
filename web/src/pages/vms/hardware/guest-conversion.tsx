// Converts an imported guest to virtio.

import { convertedDevicesText } from '../../../../../src/model/snapshots/guest-conversion-text.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call } from '../../../api/client.ts';
import { resultOf } from '../../../api/task.ts';
import { Button } from '../../../components/button.tsx';
import { confirm } from '../../../components/dialog.tsx';
import { toastDone } from '../../../components/outcome.tsx';
import { toastError } from '../../../components/toast.tsx';

export const conversionEffects =
  'virt-v2v gives the guest virtio drivers and removes VMware Tools, and the disks and network cards become virtio. A snapshot is taken first, and a failure changes nothing. This has not been tested with Windows guests.';

/** Resolves when the task has begun. Its outcome is shown on whichever page is open then. */
export async function beginConversion(vm: string, name: string): Promise<void> {
  resultOf(await call('POST /v1/vms/:vm/convert', { vm })).then((result) => {
    const { virtioDisks, virtioCards, notes, snapshot } = result;
    const sentences = [
      convertedDevicesText(result),
      `Remove the snapshot ${snapshot} once the guest works.`,
    ];
    const isPlain = virtioDisks && virtioCards && notes.length === 0;
    toastDone(`Converted ${name}`, result, sentences.join(' '), isPlain ? 'good' : 'warning');
  }, toastError);
}

export function ConvertButton({ vm: { id, name, power, suspended } }: { vm: VmReply }) {
  const ask = () =>
    confirm({
      title: `Convert ${name} to virtio?`,
      body: conversionEffects,
      action: 'Convert',
      isDestructive: false,
      run: () => beginConversion(id, name),
    });
  return (
    <Button
      needs="POST /v1/vms/:vm/convert"
      disabledReason={power === 'off' && !suspended ? null : `Shut ${name} down first.`}
      onClick={ask}
    >
      Convert to virtio
    </Button>
  );
}
