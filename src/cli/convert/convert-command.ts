// `holdfast vm convert`: gives the guest of another hypervisor virtio drivers and devices.

import type { Command } from '@commander-js/extra-typings';
import { convertedDevicesText } from '../../model/snapshots/guest-conversion-text.ts';
import type { GuestConversionResult } from '../../schema/vm/guest-conversion.ts';
import type { Session } from '../shell/session.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';

export function addConvert(group: Command, session: Session): void {
  group
    .command('convert')
    .description('Give an imported guest virtio drivers and devices, with virt-v2v')
    .argument('<name>', 'name or id of the VM, which must be powered off')
    .note(
      'It takes a snapshot first. After a failure or Ctrl-C, the VM is as it was. The host needs the packages virt-v2v and nbdkit. It has not been tested with Windows guests.',
    )
    .examples('holdfast vm convert db')
    .action(async (vm) => {
      const result = await convertGuest(session, vm);
      session.print({ vm, ...result }, () => `${conversionLines(vm, result).join('\n')}\n`);
    });
}

/** Shows progress and warnings. Ctrl-C cancels the conversion. */
export async function convertGuest(session: Session, vm: string): Promise<GuestConversionResult> {
  const result = await resultOrCancel(
    session,
    await session.call('POST /v1/vms/:vm/convert', { vm }),
  );
  for (const note of result.notes) session.tell(`note: ${note}.`);
  return result;
}

export function conversionLines(vm: string, result: GuestConversionResult): string[] {
  return [
    `Converted VM ${vm}. ${convertedDevicesText(result)}`,
    `Once the guest works, run \`holdfast snapshot remove ${vm} ${result.snapshot}\`.`,
  ];
}
