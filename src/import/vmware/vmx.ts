// Reads the `.vmx` file of a VM on ESXi, Workstation or Fusion.

import { nameInVmware } from '../card-names.ts';
import { unescapedName } from '../escaped-names.ts';
import {
  type BootEntry,
  type Content,
  type ForeignDisk,
  type ForeignNic,
  type ForeignVm,
  invalid,
  keyword,
  type Omissions,
  wholeNumber,
} from '../foreign-vm.ts';
import { vmwareTable } from '../smbios-uuid.ts';
import { Dictionary, posixPath } from './dictionary.ts';
import { readHostDevices } from './host-devices.ts';

const buses = ['ide', 'scsi', 'sata', 'nvme'];
const linux =
  /linux|rhel|redhat|centos|debian|ubuntu|sles|suse|fedora|photon|coreos|asianux|mandr|flatcar/;
const withoutAhci = /^win(31|95|98|me|nt|2000|xp|net)/;
/** Keys of devices, which are reported as a whole, and VMware's own bookkeeping. */
const silentKey = new RegExp(
  '^(ide|scsi|sata|nvme|ethernet|pci|usb|ehci|sound|serial|parallel|floppy|sharedfolder|nvdimm|vtpm|svga|vmci|hpet|' +
    '\\.encoding|config\\.|virtualhw|nvram|uuid\\.|vc\\.|vm\\.|vmotion|migrate|tool|powertype|cleanshutdown|softpoweroff|' +
    'extendedconfig|sched\\.swap|numa\\.autosize|monitor\\.|(host|guest|user)cpuid|guestos|gui\\.|checkpoint|evc)',
);

export function readVmx(text: string, omissions: Omissions): ForeignVm {
  const keys = new Dictionary(text);
  if (keys.get('encryption.keySafe') !== undefined && keys.get('memSize') === undefined)
    throw invalid('The VM is encrypted', 'Decrypt it in VMware first.');
  const system = keys.word('guestOS') ?? 'other';
  if (system.startsWith('arm-'))
    throw invalid(`The guest is ${system}; Holdfast runs only x86 guests`);
  if (withoutAhci.test(system))
    omissions.addEssential(
      `hardware for ${system}`,
      'this Windows has no driver for SATA or e1000e; install them first',
    );
  const memoryMiB = wholeNumber('memSize', keys.get('memSize'));
  if (memoryMiB === undefined) throw invalid('memSize is missing');
  const cpus = wholeNumber('numvcpus', keys.get('numvcpus')) ?? 1;
  const cores = wholeNumber('cpuid.coresPerSocket', keys.get('cpuid.coresPerSocket'));
  const vm: ForeignVm = {
    name: unescapedName(keys.get('displayName') ?? ''),
    uuid: keys.get('uuid.bios'),
    description: keys.get('annotation'),
    os: /^(win|longhorn)/.test(system) ? 'windows' : linux.test(system) ? 'linux' : 'other',
    cpus,
    topology: cores ? { sockets: cpus / cores, cores, threads: 1 } : undefined,
    memoryBytes: memoryMiB * 2 ** 20,
    ...readFirmware(keys, omissions),
    balloon: false,
    watchdog: false,
    ...readDrives(keys, omissions),
    nics: keys.devices(/^ethernet\d+$/).map((label) => readNic(keys, label)),
    devices: readHostDevices(keys),
    bootOrder: bootOrderOf(keys),
  };
  reportOthers(keys, omissions);
  return vm;
}

export function isSuspended(keys: Dictionary): boolean {
  return keys.word('checkpoint.vmState')?.endsWith('.vmss') === true;
}

/** Whether other VMs may write to the disk. */
export function isShared(keys: Dictionary, label: string): boolean {
  const sharing = [`${label}.sharing`, `${label.replace(/:.*/, '')}.sharedBus`];
  return sharing.some((key) => (keys.word(key) ?? 'none') !== 'none');
}

function readFirmware(
  keys: Dictionary,
  omissions: Omissions,
): Pick<ForeignVm, 'uefi' | 'secureBoot' | 'tpm' | 'smbios'> {
  const uefi = keyword('firmware', keys.word('firmware'), ['bios', 'efi']) === 'efi';
  if (uefi)
    omissions.add(
      'nvram',
      "VMware's UEFI variables do not fit OVMF; the guest must boot from EFI/BOOT/BOOTX64.EFI",
    );
  const tpm = keys.isOn('vtpm.present');
  if (tpm)
    omissions.addEssential('TPM state', 'the VM gets an empty TPM, which cannot unseal keys');
  const key = 'acpi.smbiosVersion2.7';
  const smbios = vmwareTable({
    hardwareVersion: Number(keys.get('virtualHW.version')) || undefined,
    uefi,
    wants27: keys.get(key) === undefined ? undefined : keys.isOn(key),
  });
  return { uefi, tpm, smbios, secureBoot: keys.isOn('uefi.secureBoot.enabled') && uefi };
}

function readDrives(keys: Dictionary, omissions: Omissions): Pick<ForeignVm, 'disks' | 'cdroms'> {
  const disks: ForeignDisk[] = [];
  const cdroms: Content[] = [];
  for (const label of buses.flatMap((bus) => keys.devices(new RegExp(`^${bus}\\d+:\\d+$`)))) {
    const adapter = label.replace(/:.*/, '');
    const type = keys.word(`${label}.deviceType`) ?? 'disk';
    const path = posixPath(keys.get(`${label}.fileName`) ?? '');
    const location = { kind: 'path', path } as const;
    const drive = `CD-ROM drive ${label}`;
    if (!keys.isOn(`${adapter}.present`, true))
      omissions.add(label, `its controller ${adapter} is not present`);
    else if (type.includes('cdrom') || /\.iso$/i.test(path)) {
      if (!/\.iso$/i.test(path)) omissions.add(drive, 'it has no ISO image');
      else if (keys.isOn(`${label}.startConnected`, true)) cdroms.push({ label, location });
      else omissions.add(drive, 'it is not connected');
    } else if (!type.endsWith('disk')) omissions.addEssential(`${label}: device ${type}`);
    else if (path === '') throw invalid(`${label}.fileName is missing`);
    else
      disks.push({
        label,
        location,
        format: 'vmdk',
        ...diskSettings(keys, label, adapter, omissions),
      });
  }
  return { disks, cdroms };
}

function diskSettings(
  keys: Dictionary,
  label: string,
  adapter: string,
  omissions: Omissions,
): Pick<ForeignDisk, 'controller' | 'limits' | 'isUnwritten'> {
  const isUnwritten = keys.word(`${label}.mode`)?.includes('nonpersistent') === true;
  if (isUnwritten)
    omissions.addEssential(`${label}: nonpersistent mode`, "the guest's writes are kept");
  if (isShared(keys, label))
    omissions.addEssential(`${label}: sharing with other VMs`, 'the VM gets a copy of its own');
  const cap = keys.word(`sched.${label}.throughputCap`) ?? 'off';
  const [, iops] = /^(\d+) ?(?:iops)?$/.exec(cap) ?? [];
  if (iops === undefined && cap !== 'off') omissions.add(`${label}: limit ${cap}`);
  const bus = adapter.replace(/\d+$/, '');
  const model = keys.word(`${adapter}.virtualDev`);
  return {
    isUnwritten,
    controller: bus !== 'scsi' ? bus : model === undefined ? 'SCSI' : `SCSI (${model})`,
    limits: iops === undefined ? {} : { iops: Number(iops) },
  };
}

function readNic(keys: Dictionary, label: string): ForeignNic {
  const get = (key: string): string | undefined => keys.get(`${label}.${key}`);
  const connection = keys.word(`${label}.connectionType`) ?? 'bridged';
  const named = get('dvs.portgroupId') ?? get('opaqueNetwork.id') ?? get('networkName');
  const isGenerated = (keys.word(`${label}.addressType`) ?? 'static') !== 'static';
  return {
    label,
    isDisconnected: !keys.isOn(`${label}.startConnected`, true),
    network: unescapedName(
      named ?? (connection === 'custom' ? get('vnet') : undefined) ?? connection,
    ),
    attachment: connection === 'nat' ? 'user' : undefined,
    model: keys.word(`${label}.virtualDev`) ?? 'vlance',
    guestName: nameInVmware(get('pciSlotNumber')),
    mac: (isGenerated ? undefined : get('address')) ?? get('generatedAddress') ?? get('address'),
  };
}

/** Both lists only say what comes first: VMware's firmware goes on with its default order after them. */
function bootOrderOf(keys: Dictionary): BootEntry[] {
  const list = (key: string): string[] => keys.word(key)?.split(/[\s,]+/) ?? [];
  const disks = list('bios.hddOrder').map((label) => ({ label }));
  return [...new Set([...list('bios.bootOrder'), 'hdd', 'cdrom'])].flatMap((name): BootEntry[] => {
    if (name === 'hdd') return [...disks, 'disk'];
    return [name === 'cdrom' ? name : { label: name }];
  });
}

function reportOthers(keys: Dictionary, omissions: Omissions): void {
  if (isSuspended(keys))
    omissions.addEssential('memory of the suspended VM', 'the guest starts as after a power cut');
  for (const device of keys.devices(/^(sharedfolder|nvdimm)\d+$/))
    omissions.addEssential(`device ${device}`);
  for (const device of keys.devices(/^((serial|parallel|floppy)\d+|sound|usb|ehci|usb_xhci)$/))
    omissions.add(`device ${device}`);
  const unread = keys.unread.filter(([, value]) => !/^(false|0|normal|all|off|mhz|)$/i.test(value));
  // Only the keys: values may be passwords.
  const others = unread.map(([key]) => key).filter((key) => !silentKey.test(key));
  omissions.addNames('VMware settings', others);
}
