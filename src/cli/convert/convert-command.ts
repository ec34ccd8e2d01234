// `holdfast vm convert`: gives the guest of another hypervisor virtio drivers and devices.

import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { convertedDevicesText } from '../../model/snapshots/guest-conversion-text.ts';
import { sentence } from '../../model/text/sentence.ts';
import { addressProblem } from '../../model/vm/cloud-init.ts';
import type {
  GuestConversionRequest,
  GuestConversionResult,
} from '../../schema/vm/guest-conversion.ts';
import type { Session } from '../shell/session.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';
import { ipArgument, splitCardName } from '../values/device-arguments.ts';

export type StaticIpFlag = GuestConversionRequest['staticIp'];

export function staticIpOption() {
  return new Option(
    '--static-ip <address>',
    'the address that a converted Windows sets at its first boot: [nicN,]ADDRESS/PREFIX[,gateway=..][,dns=..] (repeatable)',
  ).argParser((text, earlier: StaticIpFlag): NonNullable<StaticIpFlag> => {
    const [card, rest] = splitCardName(text);
    const config = ipArgument(rest);
    if (config === 'dhcp') throw new InvalidArgumentError('A card without this option uses DHCP.');
    const problem = earlier?.[card] ? `${card} has an address already` : addressProblem(config);
    if (problem !== null) throw new InvalidArgumentError(sentence(problem));
    const { dns, ...address } = config;
    return { ...earlier, [card]: { ...address, ...(dns && { dns: [...dns] }) } };
  });
}

export function addConvert(group: Command, session: Session): void {
  group
    .command('convert')
    .description('Give an imported guest virtio drivers and devices, with virt-v2v')
    .argument('<name>', 'name or id of the VM, which must be powered off')
    .addOption(staticIpOption())
    .note(
      'It takes a snapshot first. After a failure or Ctrl-C, the VM is as it was. The host needs the packages virt-v2v and nbdkit. It has not been tested with Windows guests.',
    )
    .examples(
      'holdfast vm convert db',
      'holdfast vm convert dc --static-ip 192.0.2.10/24,gateway=192.0.2.1,dns=192.0.2.2',
    )
    .action(async (vm, { staticIp }) => {
      const result = await convertGuest(session, vm, staticIp);
      session.print({ vm, ...result }, () => `${conversionLines(vm, result).join('\n')}\n`);
    });
}

/** Shows progress and warnings. Ctrl-C cancels the conversion. */
export async function convertGuest(
  session: Session,
  vm: string,
  staticIp: StaticIpFlag,
): Promise<GuestConversionResult> {
  const result = await resultOrCancel(
    session,
    await session.call('POST /v1/vms/:vm/convert', { vm, body: staticIp ? { staticIp } : {} }),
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
