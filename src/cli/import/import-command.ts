// `holdfast vm import`: creates VMs from their definitions in VMware, libvirt, Proxmox or OVF.

import { resolve } from 'node:path';
import { type Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { isSpecialTarget, type Mapping } from '../../import/mappings.ts';
import { utcText } from '../../model/calendar/local-time.ts';
import { diskBuses } from '../../model/vm/disk-settings.ts';
import { nicModels } from '../../model/vm/nic.ts';
import { fingerprintDigits } from '../access/login-commands.ts';
import { staticIpOption } from '../convert/convert-command.ts';
import { plainName, wholeNumber } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import { vmName } from '../shell/names.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { defined, withHome } from '../shell/settings.ts';
import { each, filterIpArgument } from '../values/device-arguments.ts';
import { accumulated } from '../values/option-rules.ts';
import { addSettingOptions, settingsIn } from '../values/setting-options.ts';
import { importOne, importSeveral } from './batch.ts';
import { Datastores } from './datastores.ts';
import { destinationOf, type ImportContext } from './importer.ts';
import { inputsOf, kindOf } from './inputs.ts';
import { addTrialOptions, assertTrialFlags, type TrialFlags } from './trial/options.ts';
import { tryImports } from './trial/trials.ts';

const syntax = `
Sources:
  VM.vmx, FOLDER          a VMware VM, or all in a folder or its subfolders
  ssh://USER@HOST/vmfs/volumes/DATASTORE/VM/VM.vmx
                          a VM on an ESXi host; also with https://
  FILE.vma[.zst|.gz|.lzo] a Proxmox backup
  FILE, -                 domain XML, a Proxmox configuration, OVF or OVA

Mappings of networks (FROM is a bridge, a network, or a card such as net0):
  FROM=BRIDGE[,vlan=N]    attach to this bridge; vlan=none removes a VLAN
  FROM=BRIDGE[,vlan=N],vlans=10,20-29
                          make the card a trunk; vlans=none ends that
  FROM=BRIDGE[,vlan=N],firewall=GROUP
                          also give the cards this firewall group, or none
  FROM=user, FROM=none    use user-mode networking, or leave the card out
  BRIDGE                  for all cards that no other mapping names

Mappings of disks (FROM is a disk such as vda or scsi0, a storage, or a folder):
  FROM=PATH               the disk is this file, or the volumes are in this folder
  FROM=ceph:STORAGE       adopt the RBD images of the same names in place
  FROM=none               leave it out

Mappings of PCI and USB devices (FROM is a device such as hostpci0, usb1, hostdev0 or
pcipassthru0, its address, its ids as VENDOR:PRODUCT, or a Proxmox resource mapping):
  FROM=POOL[:optional]    give the VM a device from this pool
  FROM=none               leave it out`;

type Pair = readonly [from: string, to: string];

function importCommand(vm: Command) {
  return vm
    .command('import')
    .description('Create VMs from VMware, libvirt, Proxmox, OVF or OVA, powered off')
    .argument('[file...]', 'the VMs to import; see below (required without --file)')
    .option('-f, --file <file>', 'import the VMs of this move file; run it again to continue')
    .conflicts('name', 'vm', 'filterIp', 'staticIp', 'bootOrder', 'adopt', 'hold', 'privateNetwork')
    .option(
      '--wave <wave>',
      'with --file: the wave to import or try, or `all` (repeatable)',
      accumulated((text) => text.split(',')),
    )
    .option(
      '--parallel <count>',
      'with --file: how many VMs at a time (default: 4)',
      wholeNumber(1, 32),
    )
    .option('--name <name>', 'name of the new VM (default: its old name)', vmName)
    .option('--vm <old-name>', 'which VM of a file with several, such as a vApp; or its position')
    .option(
      '--map-network <mapping>',
      'where a network is; see below (repeatable)',
      each(networkPair),
    )
    .option(
      '--filter-ip <addresses>',
      'give a card a filter that allows these IP addresses: [nicN,]ADDRESS[,ADDRESS...] (repeatable)',
      filterIpArgument,
    )
    .option('--map-disk <mapping>', 'where disks are; see below (repeatable)', each(diskPair))
    .option(
      '--map-device <mapping>',
      'the pool for a PCI or USB device; see below (repeatable)',
      each(devicePair),
    )
    .option('--adopt', 'use the disks in place, on shared storage, instead of copying them')
    .option('--storage <storage>', 'copy the disks to this Ceph storage, or `builtin`', plainName)
    .option(
      '--policy <name>',
      "storage policy of its disks (default: the cluster's default policy)",
    )
    .choiceOption(
      '--disk-bus <bus>',
      'attach all disks to this bus instead of their own',
      diskBuses,
    )
    .choiceOption('--nic-model <model>', 'give all network cards this model', nicModels)
    .option('--convert', 'then give the guest virtio drivers and devices, as `vm convert` does')
    .conflicts('diskBus', 'nicModel')
    .addOption(staticIpOption())
    .option(
      '--allow-backing <dir>',
      'let disks take data from backing files in this folder (repeatable)',
      each(String),
    )
    .option(
      '--warm',
      'copy the snapshots of a running VMware VM, wait for its shutdown, then copy the rest; not on VMFS 6',
    )
    .option('--ssh-config <file>', 'configuration file for ssh:// (default: ~/.ssh/config)')
    .option(
      '--password-file <file>',
      'read the password for https:// from this file (default: ask)',
    )
    .option('--fingerprint <sha256>', 'trust this certificate for https://', fingerprintDigits)
    .option('--temp-dir <dir>', 'where an OVA or VMA is unpacked (default: $TMPDIR, or /var/tmp)')
    .option('--allow-degraded', 'if hosts are down, create it with fewer replicas and voters')
    .option('--dry-run', 'check the disks and print the VM file, without creating anything');
}

type ImportOptions = ReturnType<ReturnType<typeof importCommand>['opts']> & TrialFlags;

export function addImport(vm: Command, session: Session): void {
  const command = importCommand(vm);
  addSettingOptions(command, 'create', ['cpuModel', 'cpuFlags', 'bootOrder', 'project', 'uuid']);
  addTrialOptions(command);
  command
    .addHelpText('after', syntax)
    .examples(
      '# From libvirt',
      'holdfast vm import web.xml --map-network default=br0',
      '# From Proxmox, leaving the disks in its Ceph pool',
      'holdfast vm import 100.conf --map-network vmbr0=br0 --map-disk rbd=ceph:fast',
      '# From ESXi, while the VM runs on a snapshot',
      'holdfast vm import ssh://root@esxi/vmfs/volumes/ds1/db/db.vmx --map-network br0 --warm',
      '# Only see whether it would boot, and answer at its address',
      'holdfast vm import db.vmx --map-network br0 --try --check tcp:192.0.2.10:22',
      '# A wave of the file that `holdfast cluster plan --move-file` has written',
      'holdfast vm import --file move.yaml --wave 1',
      '# From an export of VMware or VirtualBox',
      'holdfast vm import appliance.ova --map-network br0 --dry-run',
    )
    .action((names, options) => importAll(session, names, options));
}

async function importAll(
  session: Session,
  names: readonly string[],
  flags: ImportOptions,
): Promise<void> {
  const { policy, allowDegraded, allowBacking: backingFolders = [] } = flags;
  const move = await moveOf(names, flags);
  const files = await inputsOf(names);
  assertFitting(files, flags);
  await assertTrialFlags(flags);
  const [networks, disks] = [mappingOf(flags.mapNetwork), mappingOf(flags.mapDisk)];
  const isDryRun = flags.dryRun === true;
  // Unpacking may take long, so a cluster that does not answer is noticed first.
  if (!isDryRun) await (await session.client()).answeringSocket();
  const converts = flags.convert === true;
  if (converts && !isDryRun && move === null) await session.call('GET /v1/guest-converter');
  const destination = isDryRun ? undefined : await destinationOf(session);
  const isRemote = !isDryRun && (await session.isRemote());
  if (isRemote && !flags.try) await tellEndOfLogin(session, move !== null);
  const only = files.length === 1 ? files[0] : undefined;
  using stop = interruption(
    'The import',
    only === undefined && !flags.try
      ? `The VMs that were complete are kept${move === null ? '' : ', and so are the half-copied ones'}.`
      : 'No VM was created.',
  );
  const context: ImportContext = {
    session,
    stop,
    datastores: new Datastores(session.io, flags, stop.signal),
    options: {
      ...flags,
      networks,
      disks,
      devices: mappingOf(flags.mapDevice),
      isRemote,
      destination,
      backingFolders,
    },
    settings: { ...settingsIn(flags), ...defined({ policy, allowDegraded }) },
    addresses: flags.filterIp,
    tempDir: flags.tempDir ?? (session.io.env['TMPDIR'] || '/var/tmp'),
    isWarm: flags.warm === true,
    converts,
    staticIp: flags.staticIp,
    isDryRun,
  };
  try {
    if (move !== null) return await move(context);
    if (flags.try) return await tryImports(files, flags, context);
    await (only === undefined ? importSeveral(files, context) : importOne(only, context));
  } finally {
    context.datastores.close();
  }
}

/** Reads the move file, and returns what carries it out. Null: the command names its sources itself. */
async function moveOf(
  names: readonly string[],
  { file, ...flags }: ImportOptions,
): Promise<((context: ImportContext) => Promise<void>) | null> {
  if (file === undefined) {
    if (names.length === 0)
      throw new UsageError('Name a VM to import, or a move file with --file.');
    const stray = (['wave', 'parallel'] as const).find((key) => key in flags);
    if (stray !== undefined) throw new UsageError(`--${stray} needs --file.`, '');
    return null;
  }
  if (names.length > 0)
    throw new UsageError('--file names the sources itself. Leave the others out.', '');
  const { readMoveFile } = await import('./move/move-file.ts');
  const { chooseWaves, moveWave } = await import('./move/wave.ts');
  const chosen = chooseWaves(await readMoveFile(file), { ...flags, file });
  return (context) => moveWave(chosen, { ...flags, file }, context);
}

/** A copy or a wait for a shutdown may take longer than a login lasts. */
async function tellEndOfLogin(session: Session, isResumable: boolean): Promise<void> {
  const { expiresAt } = await session.call('GET /v1/session');
  if (expiresAt - Date.now() > 86_400_000) return;
  const then = isResumable
    ? 'After that, log in and run the command again; what is copied is kept'
    : 'A copy that is not complete by then is lost, unless it is made from a move file (--file)';
  session.tell(`note: your login ends at ${utcText(expiresAt)}. ${then}.`);
}

function assertFitting(files: readonly string[], flags: ImportOptions): void {
  const { name, vm, warm, adopt, filterIp, staticIp, convert } = flags;
  if (vm !== undefined && files.length > 1)
    throw new UsageError(`--vm chooses within one file, and there are ${files.length}.`, '');
  if (name !== undefined && files.length > 1)
    throw new UsageError(`--name fits one VM, and there are ${files.length}.`, '');
  if ('uuid' in flags && files.length !== 1)
    throw new UsageError('--uuid fits one VM. In a move file, give its entry a `uuid`.', '');
  if (filterIp !== undefined && files.length > 1)
    throw new UsageError(`--filter-ip fits one VM, and there are ${files.length}.`, '');
  if (staticIp !== undefined && files.length > 1)
    throw new UsageError(`--static-ip fits one VM, and there are ${files.length}.`, '');
  if (staticIp !== undefined && convert !== true)
    throw new UsageError('--static-ip needs --convert.', '');
  if (warm === true && files.some((file) => kindOf(file) !== 'vmx'))
    throw new UsageError('--warm works only with the .vmx files of VMware.', '');
  if (adopt === true && files.some((file) => kindOf(file) !== 'other'))
    throw new UsageError(
      'The disks of a .vmx or a .vma cannot be adopted.',
      'Leave out --adopt to copy them.',
    );
}

/** The name of a network may contain `=`, and that of a bridge cannot. The shortest name that fits is meant, so that
 * `,vlan=N` belongs to the bridge. */
function networkPair(text: string): Pair {
  const [, from = '*', to] =
    /^(?:(.+?)=)??([^=,]+(?:,vlan=\w+)?(?:,vlans=(?:\d[\d,-]*|none))?(?:,firewall=[\w.-]+)?)$/s.exec(
      text,
    ) ?? [];
  if (to === undefined)
    throw new InvalidArgumentError(
      'Expected FROM=BRIDGE[,vlan=N], FROM=user, FROM=none or BRIDGE.',
    );
  return [from, to];
}

function diskPair(text: string): Pair {
  const [, from, to] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
  if (from === undefined || to === undefined) {
    throw new InvalidArgumentError('Expected FROM=PATH, FROM=ceph:STORAGE or FROM=none.');
  }
  return [from, isSpecialTarget(to) ? to : resolve(withHome(to))];
}

function devicePair(text: string): Pair {
  const [, from, to] = /^(.+)=([^=]+)$/s.exec(text) ?? [];
  if (from === undefined || to === undefined)
    throw new InvalidArgumentError('Expected FROM=POOL, FROM=POOL:optional or FROM=none.');
  return [from, to];
}

function mappingOf(pairs: readonly Pair[] = []): Mapping {
  const mapping = Object.fromEntries(pairs);
  const [twice] = pairs.find(([from, to]) => mapping[from] !== to) ?? [];
  if (twice !== undefined) throw new UsageError(`${twice} is mapped twice.`, '');
  return mapping;
}
