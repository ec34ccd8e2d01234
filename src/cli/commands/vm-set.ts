// `holdfast vm set`: changes to an existing VM.

import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings';
import type { NicRequestBody } from '../../api/schema/devices.ts';
import type { VmReply } from '../../api/schema/vm.ts';
import type { VmChangeBody } from '../../api/schema/vm-change.ts';
import { limits } from '../../model/limits.ts';
import { cpuModels } from '../../model/vm/hardware.ts';
import type { HostAffinity } from '../../model/vm/vm.ts';
import {
  hostNames,
  memorySize,
  plainName,
  vmNames,
  wholeNumber,
  yesOrNo,
} from '../shell/arguments.ts';
import type { OpenSession } from '../shell/command.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined, oneOf } from '../shell/settings.ts';
import { pendingLines } from '../shell/vm-devices.ts';
import { bootArgument, bootOrderArgument, each, nicArgument } from './device-arguments.ts';
import { warnIfOneHost } from './failover-warning.ts';

const examples = `
Memory, CPUs, network cards and what boots take effect at the next start or \`vm reboot\`; the rest at once.

Examples:
  holdfast vm set web --memory 2GiB --cpus 4
  holdfast vm set web --nic nic0,bridge=br1,vlan=20 --add-nic bridge=backup
  holdfast vm set web --priority high --after db --unset separate`;

/** Options that `--unset` takes, and their fields in the request. */
const removable = {
  after: 'after',
  separate: 'separate',
  affinity: 'affinity',
  'boot-order': 'bootOrder',
} as const;

export function addSet(vm: Command, open: OpenSession): void {
  vm.command('set')
    .description('change a VM: name, size, network cards, restart rules, protection')
    .argument('<name>', 'name or id of the VM')
    .option('--name <name>', 'rename it', plainName)
    .option('--memory <size>', 'such as 2GiB', memorySize)
    .option('--cpus <number>', 'virtual processors', wholeNumber(1, limits.maxCpus))
    .option(
      '--nic <card>',
      'replace a network card, keeping its MAC address: [nicN,] (default: nic0) and then as for `vm create` (repeatable)',
      each(namedNic),
    )
    .option('--add-nic <card>', 'add a network card (repeatable)', each(nicArgument))
    .option('--remove-nic <nic>', 'remove a network card, such as nic1 (repeatable)', each(String))
    .option('--boot <image>', '`disk`, or a boot image of the hosts', bootArgument)
    .option('--boot-order <devices>', 'such as cdrom,disk', bootOrderArgument)
    .addOption(
      new Option('--cpu-model <model>', 'the processor that the guest sees').choices(cpuModels),
    )
    .option('--machine-type <type>', 'such as pc-q35-7.2')
    .option('--protected <yes|no>', 'whether it is restarted when its host fails', yesOrNo)
    .addOption(
      new Option('--priority <priority>', 'order of restarts').choices([
        'highest',
        'high',
        'medium',
        'low',
        'lowest',
      ] as const),
    )
    .option('--after <vms>', 'such as db,dns: VMs that run before it is restarted', vmNames)
    .addOption(
      new Option(
        '--ready-when <event>',
        'what VMs that start after it wait for: its start, or its first heartbeat',
      ).choices(['started', 'heard'] as const),
    )
    .option('--separate <label>', 'VMs with the same label go to different hosts if they can')
    .option(
      '--affinity <hosts>',
      'hosts that it prefers, or is bound to: h1,h2[,required=yes]',
      affinity,
    )
    .addOption(
      new Option(
        '--isolation-response <action>',
        'what happens to the guest when its host is cut off',
      ).choices(['pause', 'kill'] as const),
    )
    .addOption(
      new Option('--when-hung <action>', 'what happens to a guest that hangs').choices([
        'restart',
        'leave',
      ] as const),
    )
    .option(
      '--unset <option>',
      `remove a setting: ${Object.keys(removable).join(', ')} (repeatable)`,
      each(oneOf(Object.keys(removable) as (keyof typeof removable)[])),
    )
    .option('--disk <disk>', 'with --required: which of its disks, such as disk1')
    .option(
      '--required <yes|no>',
      'no: it can be started while the disk cannot be reached, and gets it when it can',
      yesOrNo,
    )
    .addHelpText('after', examples)
    .action(async (name, options, command) => {
      const {
        disk,
        required,
        memory,
        nic = [],
        addNic,
        removeNic = [],
        unset = [],
        ...plain
      } = options;
      const change: VmChangeBody = {
        ...defined({ ...plain, memoryBytes: memory, addNics: addNic }),
        ...nicChanges(nic, removeNic),
      };
      const both = unset.find((option) => removable[option] in change);
      if (both !== undefined)
        throw new UsageError(`--${both} and --unset ${both} exclude each other.`);
      const all = { ...change, ...Object.fromEntries(unset.map((one) => [removable[one], null])) };
      const isEmpty = Object.keys(all).length === 0;
      const session = open(command);
      if (disk === undefined && required === undefined && !isEmpty)
        return apply(session, name, all);
      if (disk === undefined || required === undefined || !isEmpty) {
        throw new UsageError(
          'Expected something to change. --disk and --required go together, and alone.',
        );
      }
      const info = await (await session.client()).setRequired(name, disk, required);
      const text = required ? 'requires' : 'does not require';
      session.print(info, () => `${info.name} ${text} ${disk}.\n`);
    });
}

async function apply(session: Session, name: string, change: VmChangeBody): Promise<void> {
  const client = await session.client();
  const { boot, ...others } = change;
  // This one alone works at every feature level.
  if (boot !== undefined && Object.keys(others).length === 0) {
    const info = await client.setBoot(name, boot);
    return session.print(info, () => `${info.name} boots ${boot} from its next start on.\n`);
  }
  const info = await client.changeVm(name, change);
  session.print(info, changedText);
  await warnIfOneHost(session, client, info);
}

function changedText(vm: VmReply): string {
  const pending = pendingLines(vm).map((line) => `  ${line}\n`);
  if (pending.length === 0) return `Changed VM ${vm.name}.\n`;
  const until = `Pending until its next start (\`holdfast vm reboot ${vm.name}\`):`;
  return `Changed VM ${vm.name}. ${until}\n${pending.join('')}`;
}

type NamedNic = readonly [name: string, card: NicRequestBody];

function namedNic(text: string): NamedNic {
  const [, name = 'nic0', card = ''] = /^(?:(nic\d+),)?(.*)$/s.exec(text) ?? [];
  return [name, nicArgument(card)];
}

function nicChanges(replaced: readonly NamedNic[], removed: readonly string[]): VmChangeBody {
  const entries = [...replaced, ...removed.map((name) => [name, null] as const)];
  const twice = entries.find(([name], index) => entries.findIndex(([one]) => one === name) < index);
  if (twice !== undefined) {
    const todo = 'Name each card (`--nic nic1,bridge=br1`), or add one with --add-nic.';
    throw new UsageError(`${twice[0]} is changed twice.`, todo);
  }
  return entries.length === 0 ? {} : { nics: Object.fromEntries(entries) };
}

function affinity(text: string): HostAffinity {
  const [, hosts = '', required] = /^(.*?)(?:,required=([^,]*))?$/s.exec(text) ?? [];
  if (hosts.includes('=')) throw new InvalidArgumentError('Expected HOST,HOST[,required=yes].');
  return {
    hosts: hostNames(hosts),
    ...(required !== undefined && yesOrNo(required) ? { required: true } : {}),
  };
}
