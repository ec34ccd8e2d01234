// `holdfast vm create`: a VM from options or from a file.

import { type Command } from '@commander-js/extra-typings';
import { hostSourcesOf } from '../../model/images/image.ts';
import { blockedCardNotes } from '../../model/network/blocked-cards.ts';
import { defaultBoot } from '../../model/vm/default-boot.ts';
import { type SettingKey, settingKeys } from '../../model/vm/settings/values.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import type { CloudInitBody } from '../../schema/vm/devices.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { createWithImages, type ImportPlan, planImport, type VmSource } from '../images/import.ts';
import { hostNames } from '../shell/arguments.ts';
import { builtInGuest } from '../shell/built-in-guest.ts';
import { UsageError } from '../shell/failure.ts';
import { vmName } from '../shell/names.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { defined, withHome } from '../shell/settings.ts';
import { warnOfLag } from '../tables/vm-devices.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';
import { bootArgument, each, ipArgument, nicArgument } from '../values/device-arguments.ts';
import { diskArguments } from '../values/disk-argument.ts';
import { accumulated } from '../values/option-rules.ts';
import { addSettingOptions, settingsIn } from '../values/setting-options.ts';
import { readSshKeys, readUnattend, readUserData } from './cloud-init-files.ts';
import { assertFormats } from './existing-disks.ts';
import { warnIfOneHost } from './failover-warning.ts';
import { createEach, planEach } from './several-vms.ts';
import { readVmFiles } from './vm-file.ts';

const syntax = `
Disks:
  SIZE[,policy=NAME][,required=no]        an empty disk
  from=image:NAME[,size=SIZE]             copy an image of the library
  from=URL[,size=SIZE]                    have a host download an image
  from=FILE[,size=SIZE][,format=FORMAT]   import a raw, qcow2, vmdk, vhd, vhdx
                                          or vdi image, also compressed
  path=PATH[,format=raw|qcow2]            a file or device on shared storage
  image=NAME,storage=NAME                 adopt an existing RBD image in place
  With from=, a disk also takes policy= and required=.
  On Ceph, a disk from=image: is linked to the image, unless it has full=yes.
  With storage=NAME, a new disk is created on that Ceph storage, or \`builtin\`.
  With scratch=yes, it is unreplicated, and empty again at each start.
  With unfenced=yes, a VM on a path= restarts even if late writes may follow.
  With backup=no, backups leave the disk out.
  With required=no, the VM starts even if the disk is inaccessible.
  All take [,label=NAME][,bus=virtio|scsi|sata][,serial=TEXT] and limits per
  second: [,iops=N][,bandwidth=SIZE], or read-iops=, write-iops= and so on.
  Write a comma in a file name as two commas.

Network cards:
  bridge=NAME[,vlan=N][,queues=N]         attach to a Linux bridge, optionally with:
    vlans=10,20-29                        a trunk of these tagged VLANs
    filter=mac|ip[,ip=ADDRESS]...         send only from its own addresses
    allow=dhcp-server|router              exemptions from the filter
    floating=ADDRESS|MAC                  an address that it shares, as for VRRP
    firewall=GROUP[,in=allow|drop][,out=allow|drop]
                                          a firewall (default: in=drop,out=allow)
  private=NETWORK                         attach to a private network, with the same options
  user[,forward=[udp:][ADDRESS:]HOSTPORT:GUESTPORT][,restrict=yes]
                                          QEMU user-mode networking
  All take [,label=NAME][,mac=MAC][,model=virtio|e1000e][,mtu=N], and
  guest-name=NAME|none for the name that Linux gives the card, such as ens192.`;

/** The command, with the options for what the VM has and boots. */
function createCommand(vm: Command) {
  return vm
    .command('create')
    .description('Create a VM, powered off')
    .argument(
      '[name]',
      'name of the VM: letters, digits, hyphens, dots, underscores (required without --file)',
      vmName,
    )
    .option(
      '-f, --file <file>',
      'create the VMs in this YAML file, or - for standard input (repeatable); excludes the other options but --allow-degraded',
      each(String),
    )
    .option(
      '--disk <disk>',
      'a disk; see below (repeatable; required without --file)',
      diskArguments,
    )
    .option('--nic <card>', 'a network card; see below (repeatable)', each(nicArgument))
    .option(
      '--cdrom <file>',
      'ISO image for the CD-ROM drive: a file, image:NAME or a URL',
      withHome,
    )
    .option('--cdrom2 <file>', 'the same for a second drive, such as one with drivers', withHome)
    .option(
      '--ssh-key <file>',
      'public SSH keys for the default user, set by cloud-init (repeatable)',
      each(String),
    )
    .option(
      '--ip <address>',
      'address set by cloud-init: ADDRESS/PREFIX[,gateway=..][,dns=..] or dhcp; once per network card, in order',
      each(ipArgument),
    )
    .option('--user-data <file>', 'user data for cloud-init: a #cloud-config file or a script')
    .option(
      '--unattend <file>',
      'answer file for Windows Setup, with placeholders such as {{name}}',
    )
    .option(
      '--policy <name>',
      "storage policy of its disks (default: the cluster's default policy)",
    )
    .option(
      '--boot <image>',
      `\`disk\` to boot through the firmware, or the name of a kernel in the host configuration (default: \`disk\`; with only empty disks and no --os, firmware or TPM, the built-in test guest \`${builtInGuest}\`)`,
      bootArgument,
    );
}

function withFirmwareAndPlacement(command: ReturnType<typeof createCommand>) {
  return (
    command
      .option(
        '--efivars <file>',
        "import UEFI variables, such as libvirt's nvram file; implies --firmware uefi",
        withHome,
      )
      .option('--tpm-state <file>', "import swtpm's state; implies --tpm", withHome)
      .option(
        '--storage-hosts <hosts>',
        'hosts that store its disks, first those with a replica and then those that only vote, such as h1,h2,h3 (default: by site and free space)',
        accumulated(hostNames),
      )
      // No `choices` here: the host refuses a wrong value, and scripts rely on that exit status.
      .option('--priority <priority>', `HA restart priority: ${restartPriorities.join(', ')}`)
      .option('--unprotected', 'disable HA: do not restart it after a failure')
      .option(
        '--allow-degraded',
        'if hosts are down, create it with fewer replicas and voters; it is repaired when they return',
      )
  );
}

type CreateOptions = ReturnType<ReturnType<typeof withFirmwareAndPlacement>['opts']>;

/** `vm create` has options of its own for the first two, and takes the others only from a file. */
const omittedKeys: readonly SettingKey[] = [
  'protected',
  'priority',
  'readyWhen',
  'isolationResponse',
  'whenHung',
];

export function addCreate(vm: Command, session: Session): void {
  const command = createCommand(vm);
  addSettingOptions(
    command,
    'create',
    settingKeys.filter((key) => !omittedKeys.includes(key)),
  );
  withFirmwareAndPlacement(command)
    .addHelpText('after', syntax)
    .examples(
      '# From a cloud image',
      'holdfast vm create web --memory 1GiB --cpus 2 --disk from=image:debian-13,size=20GiB \\',
      '    --nic bridge=br0 --ssh-key ~/.ssh/id_ed25519.pub --ip 192.0.2.50/24,gateway=192.0.2.1',
      '# To install from an ISO image',
      'holdfast vm create new --memory 2GiB --disk 20GiB --cdrom installer.iso --nic bridge=br0',
      '# With UEFI, secure boot and a TPM',
      'holdfast vm create safe --memory 4GiB --disk from=debian.qcow2 --secure-boot --tpm',
      '# Windows, with the virtio drivers in a second drive',
      'holdfast vm create win --os windows --memory 4GiB --cpus 2 --disk 64GiB,bus=scsi \\',
      '    --cdrom windows.iso --cdrom2 virtio-win.iso --nic bridge=br0 --secure-boot --tpm',
      '# On Ceph',
      'holdfast vm create db --memory 4GiB --disk from=debian.qcow2,size=100GiB,storage=fast',
      '# From a VM file',
      'holdfast vm create -f web.yaml',
    )
    .action(async (name, { allowDegraded, ...options }) => {
      const other = Object.keys(options).find((key) => key !== 'file');
      const extra = command.options.find((option) => option.attributeName() === other);
      if (options.file !== undefined && extra !== undefined)
        throw new UsageError(`--file and ${extra.long} exclude each other.`);
      const sources = await sourcesOf(session, name, options);
      const plans = await planEach(
        sources.map((source) => ({ ...source, ...defined({ allowDegraded }) })),
        (source) => planCreation(source, session),
      );
      const client = await session.client();
      const created = await createEach(client, plans, async (plan) => {
        const info = await createPlanned(session, plan);
        const state = info.spec.template === true ? 'a template' : 'powered off';
        if (!session.json)
          session.io.out(`Created VM ${info.name} (id ${info.id}). It is ${state}.\n`);
        warnOfLag(session, info);
        await warnIfOneHost(session, info);
        return info;
      });
      session.print(created.length === 1 ? created[0] : created, () => '');
    });
}

/** Examines the VM's disks and images on this machine. */
export async function planCreation(source: VmSource, session?: Session): Promise<ImportPlan> {
  await assertFormats(source.disks);
  return planImport({ ...source, boot: source.boot ?? checkedBoot(source) }, session);
}

export async function createPlanned(session: Session, plan: ImportPlan): Promise<VmReply> {
  const vm = await createAndFill(session, plan);
  if (blockedCardNotes(vm.spec).length === 0) return vm;
  const projects = vm.spec.project ? await session.call('GET /v1/projects').catch(() => []) : [];
  const ranges = projects.find(({ name }) => name === vm.spec.project)?.addresses;
  for (const note of blockedCardNotes(vm.spec, { ranges })) session.tell(`warning: ${note}.`);
  return vm;
}

async function createAndFill(session: Session, plan: ImportPlan): Promise<VmReply> {
  const { body, images } = plan;
  const client = await session.client();
  if (images.size === 0 && plan.writeOthers === undefined) {
    const hostCopies = hostSourcesOf(body).size > 0;
    const vm = hostCopies
      ? await client.vm((await resultOrCancel(session, await client.beginCreation(body))).vm)
      : await session.during(`creating ${body.name}`, client.call('POST /v1/vms', { body }));
    if (hostCopies || body.allowDegraded === true) await warnIfDegraded(session, vm);
    return vm;
  }
  const stop = interruption('The import', `VM ${body.name} was not created.`);
  const vm = await createWithImages(session, client, plan, stop.signal).finally(stop.release);
  await warnIfDegraded(session, vm); // a host with a replica may have failed during the import
  return vm;
}

async function warnIfDegraded(session: Session, vm: VmReply): Promise<void> {
  const degraded = session.json
    ? []
    : await session
        .call('GET /v1/objects', { query: { vm: vm.id, problems: true } })
        .catch(() => []);
  for (const { label, problems } of degraded) {
    session.io.err(`warning: ${vm.name}/${label}: ${problems.join('; ')}\n`);
  }
}

function checkedBoot(source: VmSource): string {
  const { disks, cdrom, cdrom2, bootOrder, secureBoot } = source;
  const [first] = disks;
  const medium = first?.path ?? first?.image ?? first?.from ?? cdrom ?? cdrom2 ?? bootOrder;
  const isEmpty = disks.every(({ from, image }) => (from ?? image) === undefined);
  if (medium !== undefined || isEmpty || secureBoot === true) return defaultBoot(source);
  const hint = 'Put the disk with the system first, or choose what boots with --cdrom or --boot.';
  throw new UsageError('A VM boots from its first disk, and that one is empty.', hint);
}

async function sourcesOf(
  session: Session,
  name: string | undefined,
  { file, ...others }: CreateOptions,
): Promise<VmSource[]> {
  if (file === undefined) return [await sourceOf(name, others)];
  const note = (text: string): void => session.tell(`note: ${text}.`);
  return readVmFiles(file, { name, needsImages: true, note });
}

async function sourceOf(name: string | undefined, options: CreateOptions): Promise<VmSource> {
  const { disk, nic, cdrom, cdrom2, policy, boot, efivars, tpmState } = options;
  const { memoryBytes, ...settings } = settingsIn(options);
  if (name === undefined) throw new UsageError('The name of the VM is missing.');
  if (memoryBytes === undefined) throw new UsageError('--memory is missing.');
  if (disk === undefined) throw new UsageError('--disk is missing.');
  return {
    name,
    memoryBytes,
    disks: disk,
    ...defined({ nics: nic, cdrom, cdrom2, policy, boot, efivars, tpmState }),
    ...defined({ hosts: options.storageHosts, cloudInit: await cloudInitOf(options) }),
    ...settings,
    ...(options.unprotected ? { protected: false } : {}),
  };
}

export async function cloudInitOf({
  sshKey,
  ip,
  userData,
  unattend,
}: Pick<CreateOptions, 'sshKey' | 'ip' | 'userData' | 'unattend'>): Promise<
  CloudInitBody | undefined
> {
  if ((sshKey ?? ip ?? userData ?? unattend) === undefined) return undefined;
  return defined({
    sshKeys: sshKey && [...new Set((await Promise.all(sshKey.map(readSshKeys))).flat())],
    ip: ip && Object.fromEntries(ip.map((config, index) => [`nic${index}`, config])),
    userData: userData === undefined ? undefined : await readUserData(userData),
    unattend: unattend === undefined ? undefined : await readUnattend(unattend),
  });
}
