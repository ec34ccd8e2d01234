// `holdfast vm create`: a VM from options or from a file.

import { type Command, Option } from '@commander-js/extra-typings';
import type { ApiClient } from '../../api/client/client.ts';
import type { CloudInitBody, NicRequestBody } from '../../api/schema/devices.ts';
import type { VmReply } from '../../api/schema/vm.ts';
import { limits } from '../../model/limits.ts';
import type { IpConfig } from '../../model/vm/cloud-init.ts';
import { type CpuModel, cpuModels } from '../../model/vm/hardware.ts';
import type { BootDevice, RestartPriority } from '../../model/vm/vm.ts';
import {
  createWithImages,
  type DiskSource,
  type ImportPlan,
  planImport,
  type VmSource,
} from '../images/import.ts';
import {
  diskArguments,
  hostNames,
  memorySize,
  plainName,
  vmNames,
  wholeNumber,
} from '../shell/arguments.ts';
import { builtInGuest } from '../shell/built-in-guest.ts';
import type { OpenSession } from '../shell/command.ts';
import { UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';
import type { Session } from '../shell/session.ts';
import { defined, withHome } from '../shell/settings.ts';
import { interruption } from '../shell/signals.ts';
import { readSshKeys, readUserData } from './cloud-init-files.ts';
import {
  bootArgument,
  bootOrderArgument,
  each,
  ipArgument,
  nicArgument,
  nicSyntax,
} from './device-arguments.ts';
import { assertFormats } from './existing-disks.ts';
import { warnIfOneHost } from './failover-warning.ts';
import { readVmFile } from './vm-file.ts';

const examples = `
Examples:
  holdfast vm create web --memory 1GiB --cpus 2 --disk from=debian.qcow2,size=20GiB \\
      --nic bridge=br0 --ssh-key ~/.ssh/id_ed25519.pub --ip 192.0.2.50/24,gateway=192.0.2.1
  holdfast vm create new --memory 2GiB --disk 20GiB --cdrom installer.iso --nic bridge=br0`;

export function addCreate(vm: Command, open: OpenSession): void {
  vm.command('create')
    .description('create a VM; it stays powered off')
    .argument('[name]', 'its name: lower-case letters, digits, hyphens', plainName)
    .option('-f, --file <file>', 'take the VM from this YAML file (`-`: standard input)')
    .option('--memory <size>', 'such as 1GiB (required)', memorySize)
    .option(
      '--disk <disk>',
      'an empty disk: SIZE[,policy=NAME][,required=no]; an imported image: from=FILE[,size=SIZE][,format=..][,policy=NAME]; or a disk on shared storage: path=PATH[,format=raw|qcow2] (required, repeatable)',
      diskArguments,
    )
    .option('--cpus <number>', 'virtual processors', wholeNumber(1, limits.maxCpus))
    .option('--nic <card>', `a network card: ${nicSyntax} (repeatable)`, each(nicArgument))
    .option('--cdrom <file>', 'import this ISO image into the CD-ROM drive', withHome)
    .option(
      '--ssh-key <file>',
      'cloud-init: public keys for the default user (repeatable)',
      each(String),
    )
    .option(
      '--ip <address>',
      'cloud-init: ADDRESS/PREFIX[,gateway=..][,dns=..] or dhcp; once for each network card, in their order',
      each(ipArgument),
    )
    .option('--user-data <file>', 'cloud-init: a #cloud-config file or a script')
    .option('--policy <name>', 'storage policy of its disks')
    .option(
      '--boot <image>',
      `\`disk\` to boot through the firmware, or a boot image of the hosts (default: \`disk\`; with only empty disks, the built-in guest ${builtInGuest})`,
      bootArgument,
    )
    .option(
      '--boot-order <devices>',
      'of disk, cdrom and net (default: disk,cdrom)',
      bootOrderArgument,
    )
    .addOption(
      new Option('--cpu-model <model>', 'default: one that every host can run').choices(cpuModels),
    )
    .option('--machine-type <type>', 'such as pc-q35-7.2 (default: the newest that every host has)')
    .option(
      '--hosts <hosts>',
      'such as h1,h2,h3: where its objects go, hosts with data first (default: where there is most space)',
      hostNames,
    )
    .option('--priority <priority>', 'highest, high, medium, low or lowest')
    .option('--after <vms>', 'such as db,dns: VMs that run before it is restarted', vmNames)
    .option('--separate <label>', 'VMs with the same label go to different hosts if they can')
    .option('--unprotected', 'do not restart it when its host fails')
    .addHelpText('after', examples)
    .action(async (name, options, command) => {
      const session = open(command);
      const source = await sourceOf(name, options);
      await assertFormats(source.disks);
      const plan = await planImport({ ...source, boot: source.boot ?? defaultBoot(source) });
      const client = await session.client();
      const info = await create(session, client, plan);
      session.print(info, () => `Created VM ${info.name} (id ${info.id}). It is powered off.\n`);
      await warnIfOneHost(session, client, info);
    });
}

async function create(session: Session, client: ApiClient, plan: ImportPlan): Promise<VmReply> {
  const { body, images } = plan;
  if (images.size === 0) return session.during(`creating ${body.name}`, client.createVm(body));
  const stop = interruption('The import', `VM ${body.name} was not created.`);
  const vm = await createWithImages(session, client, plan, stop.signal).finally(stop.release);
  // A host with a replica may have failed during the import.
  const degraded = session.json
    ? []
    : await client.objects({ vm: vm.id, problems: true }).catch(() => []);
  for (const { label, problems } of degraded) {
    session.io.err(`warning: ${vm.name}/${label}: ${problems.join('; ')}\n`);
  }
  return vm;
}

/** An empty disk boots nothing, so a VM with only empty disks gets the guest that comes with Holdfast. That guest writes
 * to its first disk, so it is never the default for a VM that brings a system. */
function defaultBoot({ disks, cdrom, bootOrder }: VmSource): string {
  const [first] = disks;
  if ((first?.path ?? first?.image ?? cdrom ?? bootOrder) !== undefined) return 'disk';
  if (disks.every(({ image }) => image === undefined)) return builtInGuest;
  const todo = 'Put the disk with the system first, or say what boots with --cdrom or --boot.';
  throw new UsageError('A VM boots from its first disk, and that one is empty.', todo);
}

interface CreateOptions {
  readonly file?: string | undefined;
  readonly memory?: number | undefined;
  readonly disk?: readonly DiskSource[] | undefined;
  readonly cpus?: number | undefined;
  readonly nic?: readonly NicRequestBody[] | undefined;
  readonly cdrom?: string | undefined;
  readonly sshKey?: readonly string[] | undefined;
  readonly ip?: readonly IpConfig[] | undefined;
  readonly userData?: string | undefined;
  readonly policy?: string | undefined;
  readonly boot?: string | undefined;
  readonly bootOrder?: readonly BootDevice[] | undefined;
  readonly cpuModel?: CpuModel | undefined;
  readonly machineType?: string | undefined;
  readonly hosts?: readonly string[] | undefined;
  readonly priority?: string | undefined;
  readonly after?: readonly string[] | undefined;
  readonly separate?: string | undefined;
  readonly unprotected?: true | undefined;
}

async function sourceOf(name: string | undefined, options: CreateOptions): Promise<VmSource> {
  const { file, ...others } = options;
  if (file !== undefined) {
    const extra = Object.keys(others)[0]?.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    if (extra !== undefined) throw new UsageError(`--file and --${extra} exclude each other.`);
    return readVmFile(await readInput('The file', file), file, name);
  }
  const { memory, disk, cpus, nic, cdrom, policy, boot, bootOrder, cpuModel, machineType } =
    options;
  const { hosts, priority, after, separate, unprotected } = options;
  if (name === undefined) throw new UsageError('The name of the VM is missing.');
  if (memory === undefined) throw new UsageError('--memory is missing.');
  if (disk === undefined) throw new UsageError('--disk is missing.');
  return {
    ...{ name, memoryBytes: memory, disks: disk },
    ...defined({ cpus, nics: nic, cdrom, policy, boot, bootOrder, cpuModel, machineType }),
    ...defined({ hosts, after, separate, cloudInit: await cloudInitOf(options) }),
    ...defined({ priority: priority as RestartPriority | undefined }), // the host checks it
    ...(unprotected ? { protected: false } : {}),
  };
}

async function cloudInitOf({
  sshKey,
  ip,
  userData,
}: CreateOptions): Promise<CloudInitBody | undefined> {
  if ((sshKey ?? ip ?? userData) === undefined) return undefined;
  return defined({
    sshKeys: sshKey && [...new Set((await Promise.all(sshKey.map(readSshKeys))).flat())],
    ip: ip && Object.fromEntries(ip.map((config, index) => [`nic${index}`, config])),
    userData: userData === undefined ? undefined : await readUserData(userData),
  });
}
