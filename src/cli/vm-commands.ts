// `holdfast vm ...`: making, starting, stopping, looking at and removing VMs.

import { Command } from '@commander-js/extra-typings';
import type { VmReply, VmRequestBody } from '../api/schemas.ts';
import { limits } from '../model/limits.ts';
import type { RestartPriority } from '../model/vm.ts';
import {
  type DiskArgument,
  diskArguments,
  hostNames,
  memorySize,
  plainName,
  vmNames,
  wholeNumber,
  yesOrNo,
} from './arguments.ts';
import { builtInGuest } from './built-in-guest.ts';
import type { OpenSession } from './command.ts';
import { addConsoleCommands } from './commands/console.ts';
import { assertFormats, assertUnused } from './existing-disks.ts';
import { UsageError } from './failure.ts';
import { readInput } from './input.ts';
import { metadataCommands } from './metadata-commands.ts';
import { vmTable, vmText } from './tables.ts';
import { readVmFile } from './vm-file.ts';

/** The default of `boot`. An empty disk boots nothing, so a VM with one gets the guest that comes with Holdfast. That
 * guest writes to its disk, so a VM with an existing disk boots from that disk instead. */
const defaultBoot = ([first]: VmRequestBody['disks']): string =>
  first?.path === undefined ? builtInGuest : 'disk';

export function vmCommands(open: OpenSession): Command {
  const vm = new Command('vm').description('virtual machines');
  addCreate(vm, open);
  vm.addCommand(metadataCommands(open));
  addConsoleCommands(vm, open);

  vm.command('start')
    .description('start a VM; done when its guest runs')
    .argument('<name>', 'name or id of the VM')
    .option('--on <host>', 'start it on this host (default: where it fits best)')
    .action(async (name, { on }, command) => {
      const session = open(command);
      const client = await session.client();
      const { power, spec } = await client.vm(name);
      if (power === 'off') await assertUnused(pathsOf(spec));
      const work = client.startVm(name, on === undefined ? {} : { on });
      const info = await session.during(`starting ${name}`, work);
      session.print(info, () => `${info.name} is ${info.power} on ${info.host ?? 'no host'}.\n`);
    });

  vm.command('stop')
    .description('switch a VM off; asks the guest first')
    .argument('<name>', 'name or id of the VM')
    .option('--force', 'end it at once, as if its power was cut')
    .action(async (name, { force }, command) => {
      const session = open(command);
      const client = await session.client();
      const work = client.stopVm(name, force === undefined ? {} : { force });
      const info = await session.during(`stopping ${name}`, work);
      session.print(info, () => `${info.name} is ${info.power}.\n`);
    });

  vm.command('list')
    .description('all VMs that this part of the cluster knows')
    .action(async (_options, command) => {
      const session = open(command);
      const vms = await (await session.client()).vms();
      session.print(vms, () => vmTable(session.io, vms));
    });

  vm.command('show')
    .description('one VM, its objects and copies, and why it does not run if it does not')
    .argument('<name>', 'name or id of the VM')
    .action(async (name, _options, command) => {
      const session = open(command);
      const detail = await (await session.client()).vm(name);
      session.print(detail, () => vmText(session.io, detail));
    });

  vm.command('set')
    .description('change what a VM boots, or which of its disks it requires')
    .argument('<name>', 'name or id of the VM')
    .option('--boot <image>', 'boot image, or `disk` for the first disk: from its next start on')
    .option('--disk <disk>', 'which of its disks, such as disk1')
    .option(
      '--required <yes|no>',
      'no: it can be started while the disk can not be reached, and gets it when it can',
      yesOrNo,
    )
    .action(async (name, { boot, disk, required }, command) => {
      const isHalf = (disk === undefined) !== (required === undefined);
      if (isHalf || (boot === undefined) === (disk === undefined))
        throw new UsageError('Expected --boot, or --disk and --required.');
      const session = open(command);
      const client = await session.client();
      if (boot !== undefined) {
        const info = await client.setBoot(name, boot);
        session.print(info, () => `${info.name} boots ${boot} from its next start on.\n`);
      } else if (disk !== undefined && required !== undefined) {
        const info = await client.setRequired(name, disk, required);
        const text = required ? 'requires' : 'does not require';
        session.print(info, () => `${info.name} ${text} ${disk}.\n`);
      }
    });

  vm.command('remove')
    .description('remove a VM that is switched off, with its disk objects')
    .argument('<name>', 'name or id of the VM')
    .action(async (name, _options, command) => {
      const session = open(command);
      const client = await session.client();
      const { spec } = await client.vm(name);
      await session.during(`removing ${name}`, client.removeVm(name));
      const kept = pathsOf(spec);
      const rest = kept.length === 0 ? '' : ` ${kept.join(' and ')} stays as it is.`;
      session.print({ removed: name }, () => `${name} is removed.${rest}\n`);
    });
  return vm;
}

/** Paths of the VM's disks that are not objects. */
const pathsOf = ({ disks }: VmReply['spec']): string[] =>
  disks.flatMap((disk) => ('path' in disk ? [disk.path] : []));

function addCreate(vm: Command, open: OpenSession): void {
  vm.command('create')
    .description('make a VM, with empty disks or those at a path; it stays switched off')
    .argument('[name]', 'its name: lower-case letters, digits, hyphens', plainName)
    .option('-f, --file <file>', 'take the VM from this YAML file (`-`: standard input)')
    .option('--memory <size>', 'such as 96MiB', memorySize)
    .option(
      '--disk <disk>',
      'such as 256MiB or 1GiB,policy=single,required=no; or what lies on storage that all hosts see: path=/mnt/nfs/web.qcow2, path=/dev/vg/web,format=raw; again for each further disk',
      diskArguments,
    )
    .option('--cpus <number>', 'virtual processors', wholeNumber(1, limits.maxCpus))
    .option('--policy <name>', 'storage policy of its objects')
    .option(
      '--boot <image>',
      `boot image, or \`disk\` for what is on the first disk (default: ${builtInGuest}, for a new disk)`,
    )
    .option(
      '--hosts <hosts>',
      'such as h1,h2,h3: where its objects go, hosts with data first (default: where there is most space)',
      hostNames,
    )
    .option('--priority <priority>', 'highest, high, medium, low or lowest')
    .option('--after <vms>', 'such as db,dns: VMs that run before it is restarted', vmNames)
    .option('--separate <label>', 'VMs with the same label go to different hosts if they can')
    .option('--unprotected', 'do not restart it when its host fails')
    .action(async (name, options, command) => {
      const session = open(command);
      const request = await requestOf(name, options);
      await assertFormats(request.disks);
      const client = await session.client();
      const work = client.createVm(request);
      const info: VmReply = await session.during(`creating ${request.name}`, work);
      session.print(info, () => `${info.name} is there, id ${info.id}, switched off.\n`);
    });
}

interface CreateOptions {
  readonly file?: string | undefined;
  readonly memory?: number | undefined;
  readonly disk?: readonly DiskArgument[] | undefined;
  readonly cpus?: number | undefined;
  readonly policy?: string | undefined;
  readonly boot?: string | undefined;
  readonly hosts?: readonly string[] | undefined;
  readonly priority?: string | undefined;
  readonly after?: readonly string[] | undefined;
  readonly separate?: string | undefined;
  readonly unprotected?: true | undefined;
}

async function requestOf(name: string | undefined, options: CreateOptions): Promise<VmRequestBody> {
  const { file, memory, disk, cpus, policy, boot, hosts, unprotected } = options;
  const { priority, after, separate } = options;
  if (file !== undefined) {
    const { file: _, ...others } = options;
    const extra = Object.keys(others)[0];
    if (extra !== undefined) throw new UsageError(`--file and --${extra} exclude each other.`);
    const request = readVmFile(await readInput('The file', file), file, name);
    return { boot: defaultBoot(request.disks), ...request };
  }
  if (name === undefined) throw new UsageError('The name of the VM is missing.');
  if (memory === undefined) throw new UsageError('--memory is missing.');
  if (disk === undefined) throw new UsageError('--disk is missing.');
  return {
    name,
    memoryBytes: memory,
    disks: disk,
    boot: boot ?? defaultBoot(disk),
    ...(cpus === undefined ? {} : { cpus }),
    ...(policy === undefined ? {} : { policy }),
    ...(hosts === undefined ? {} : { hosts }),
    ...(priority === undefined ? {} : { priority: priority as RestartPriority }), // checked there
    ...(after === undefined ? {} : { after }),
    ...(separate === undefined ? {} : { separate }),
    ...(unprotected ? { protected: false } : {}),
  };
}
