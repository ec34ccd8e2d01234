// Reads a Proxmox VM. Omitted keys have the defaults of https://pve.proxmox.com/pve-docs/qm.conf.5.html.

import { taggableRange, vlanRanges } from '../../model/network/vlan-ranges.ts';
import {
  type BootEntry,
  type ForeignNic,
  type ForeignVm,
  invalid,
  keyword,
  type Omissions,
  wholeNumber,
} from '../foreign-vm.ts';
import { cardNameOf } from './card-name.ts';
import { isOn, type ProxmoxConfig, parseConfig, properties } from './config.ts';
import { driveKey, readDrives, readVolume } from './drives.ts';
import { hostDeviceKey, readHostDevices } from './host-devices.ts';

type Keys = ProxmoxConfig['current'];

/** Keys that are read, or that say nothing about the guest. */
const knownKeys = new Set([
  ...[
    'name',
    'description',
    'tags',
    'ostype',
    'smbios1',
    'localtime',
    'sockets',
    'cores',
    'vcpus',
    'cpu',
    'memory',
  ],
  ...[
    'balloon',
    'bios',
    'efidisk0',
    'tpmstate0',
    'watchdog',
    'boot',
    'bootdisk',
    'scsihw',
    'cdrom',
  ],
  ...[
    'machine',
    'arch',
    'agent',
    'meta',
    'digest',
    'parent',
    'hotplug',
    'tablet',
    'rng0',
    'template',
    'protection',
  ],
]);
const offByDefault = new Set(['numa', 'onboot', 'freeze']);
/** What every Holdfast guest has. */
const keptSettings = new Set(['acpi: 1', 'kvm: 1', 'reboot: 1', 'serial0: socket', 'vga: std']);
const reasons: readonly (readonly [RegExp, string, essential: boolean])[] = [
  [/^(virtiofs|parallel)\d+$/, 'a VM with a folder or port of its host could not fail over', true],
  [/^(amd-sev|intel-tdx)$/, 'encrypted memory is not supported', true],
  [/^args$/, 'arguments for QEMU are not passed on', true],
  [/^vmstate$/, 'the VM is hibernated, and starts as after a power cut', true],
  [/^lock$/, 'Proxmox has not finished an operation on the VM', true],
  [/^unused\d+$/, 'the volume is not attached', false],
  [
    /^(onboot|startup)$/,
    'HA restarts a VM that was running; see `vm set --priority` and `--after`',
    false,
  ],
  [/^vga$/, 'replaced by standard VGA', false],
];
const cloudInitKey = /^(ci[a-z]+|sshkeys|ipconfig\d+|nameserver|searchdomain)$/;
const nicKey = /^net\d+$/;
const nicModel = /^(virtio|e1000.*|i825.*|ne2k_.*|pcnet|rtl8139|vmxnet3)$/;

export function readProxmox(text: string, omissions: Omissions): ForeignVm {
  const { current: keys, sections, description } = parseConfig(text);
  if (keys.has('rootfs')) throw invalid('This is the configuration of a container, not of a VM');
  const arch = keys.get('arch') ?? 'x86_64';
  if (arch !== 'x86_64')
    throw invalid(`The VM's architecture is ${arch}; Holdfast runs x86 guests only`);
  reportSections(sections, omissions);
  reportMachine(keys, omissions);
  reportOtherKeys(keys, omissions);
  const memory = properties(keys.get('memory'), 'current').get('current');
  const smbios = properties(keys.get('smbios1'), 'uuid');
  for (const key of smbios.keys())
    if (key !== 'uuid' && key !== 'base64') omissions.add(`smbios1: ${key}`);
  const id = /\b(?:vm|base)-(\d+)-disk/.exec([...keys.values()].join())?.[1];
  return {
    name: keys.get('name') ?? `vm${id ?? ''}`,
    template: isOn(keys.get('template')),
    removalLock: isOn(keys.get('protection')),
    uuid: smbios.get('uuid'),
    description: description || undefined,
    os: osOf(keys.get('ostype')),
    tags:
      keys
        .get('tags')
        ?.split(/[;,\s]+/)
        .filter(Boolean) ?? [],
    memoryBytes: (wholeNumber('memory', memory) ?? 512) * 2 ** 20,
    ...processorOf(keys, omissions),
    ...firmwareOf(keys, omissions),
    ...readDrives(keys, omissions),
    bootOrder: bootOrderOf(keys),
    nics: [...keys.keys()]
      .filter((key) => nicKey.test(key))
      .sort((a, b) => Number(a.slice(3)) - Number(b.slice(3)))
      .map((key) => ({
        ...readNic(key, keys.get(key), omissions),
        guestName: cardNameOf(key, keys),
      })),
    devices: readHostDevices(keys, omissions),
    balloon: keys.get('balloon') !== '0',
    watchdog: keys.has('watchdog'),
  };
}

function osOf(type: string | undefined): ForeignVm['os'] {
  if (type === undefined) return undefined;
  return type.startsWith('w') ? 'windows' : /^l2\d$/.test(type) ? 'linux' : 'other';
}

function processorOf(keys: Keys, omissions: Omissions) {
  const count = (key: string): number | undefined => wholeNumber(key, keys.get(key));
  const topology = { sockets: count('sockets') ?? 1, cores: count('cores') ?? 1, threads: 1 };
  const cpu = properties(keys.get('cpu'), 'cputype');
  for (const [key, value] of cpu)
    if (key !== 'cputype' && key !== 'flags') omissions.add(`cpu: ${key}=${value}`);
  return {
    cpus: count('vcpus') ?? topology.sockets * topology.cores,
    topology,
    cpuModel: cpu.get('cputype'),
    cpuFlags: cpu.get('flags')?.split(';'),
  };
}

function firmwareOf(keys: Keys, omissions: Omissions) {
  const uefi = keyword('bios', keys.get('bios'), ['seabios', 'ovmf']) === 'ovmf';
  const hasVariables = uefi && keys.has('efidisk0');
  if (!uefi && keys.has('efidisk0')) omissions.add('efidisk0', 'the VM boots with BIOS');
  const efi = properties(keys.get('efidisk0'), 'file');
  const tpm = keys.has('tpmstate0');
  const version = properties(keys.get('tpmstate0'), 'file').get('version');
  const isTpm2 = keyword('tpmstate0: version', version, ['v1.2', 'v2.0']) === 'v2.0';
  if (tpm && !isTpm2) {
    omissions.addEssential('TPM 1.2', 'replaced by an empty TPM 2.0, which cannot unseal its keys');
  }
  return {
    uefi,
    tpm,
    secureBoot: hasVariables && efi.get('efitype') === '4m' && isOn(efi.get('pre-enrolled-keys')),
    uefiVariables: hasVariables ? readVolume(keys, 'efidisk0') : undefined,
    tpmState: isTpm2 ? readVolume(keys, 'tpmstate0') : undefined,
  };
}

/** `order=scsi0;net0`, or the older letters with `bootdisk`. */
function bootOrderOf(keys: Keys): BootEntry[] {
  const boot = properties(keys.get('boot'), 'legacy');
  const order = boot.get('order');
  if (order !== undefined) return order.split(';').map((label) => ({ label: label.trim() }));
  const label = keys.get('bootdisk');
  const letters: Readonly<Record<string, BootEntry>> = {
    c: label === undefined ? 'disk' : { label },
    d: 'cdrom',
    n: 'net',
  };
  return (boot.get('legacy') ?? 'cdn').split('').flatMap((letter) => letters[letter] ?? []);
}

function readNic(label: string, text: string | undefined, omissions: Omissions): ForeignNic {
  const options = properties(text, 'model');
  const model = options.get('model') ?? [...options.keys()].find((key) => nicModel.test(key));
  if (model === undefined)
    throw invalid(`${label}: expected a model such as virtio=MAC, found ${JSON.stringify(text)}`);
  for (const [key, value] of options) {
    if (
      ['model', model, 'macaddr', 'bridge', 'tag', 'trunks', 'mtu', 'link_down'].includes(key) ||
      value === '0'
    )
      continue;
    if (key !== 'firewall') omissions.add(`${label}: ${key}=${value}`);
  }
  const bridge = options.get('bridge');
  const mtu = wholeNumber(`${label}: mtu`, options.get('mtu'));
  const trunks = options.get('trunks')?.split(';');
  const vlans = trunks?.flatMap((range) => {
    const [first = 0, last] = range.split('-').map((id) => wholeNumber(`${label}: trunks`, id));
    return taggableRange(first, last);
  });
  if (mtu === 1) omissions.add(`${label}: mtu=1`, "the card does not take its bridge's MTU");
  return {
    label,
    model,
    mac: options.get('macaddr') ?? options.get(model),
    isDisconnected: isOn(options.get('link_down')),
    firewall: isOn(options.get('firewall')) ? "Proxmox's firewall" : undefined,
    network: bridge ?? 'user',
    attachment: bridge === undefined ? 'user' : 'bridge',
    // Proxmox makes a trunk without a tag an untagged member of VLAN 1.
    vlan: wholeNumber(`${label}: tag`, options.get('tag') ?? (vlans?.length ? '1' : undefined)),
    vlans: vlans?.length ? vlanRanges(vlans) : undefined,
    mtu: mtu === 1 ? undefined : mtu,
  };
}

function reportSections(sections: ProxmoxConfig['sections'], omissions: Omissions): void {
  for (const [name, keys] of sections) {
    if (name.startsWith('special:')) continue;
    if (name.toUpperCase() !== 'PENDING')
      omissions.add(`snapshot ${name}`, 'only the current state is imported');
    else if (keys.size > 0) {
      omissions.add(
        `pending changes (${[...keys.keys()].join(', ')})`,
        'the current values are imported',
      );
    }
  }
}

function reportMachine(keys: Keys, omissions: Omissions): void {
  const machine = properties(keys.get('machine'), 'type').get('type') ?? 'i440fx';
  if (!machine.includes('q35')) omissions.add(`machine type ${machine}`, 'replaced by q35');
  if (Number(keys.get('balloon')) > 0)
    omissions.add('balloon', 'the guest keeps all of its memory');
  for (const [key, value] of properties(keys.get('machine'), 'type'))
    if (key !== 'type') omissions.add(`machine: ${key}=${value}`);
  for (const [key, value] of properties(keys.get('watchdog'), 'model'))
    if (value !== 'i6300esb' && value !== 'reset') omissions.add(`watchdog: ${key}=${value}`);
  for (const [key, value] of properties(keys.get('agent'), 'enabled'))
    if (key.startsWith('freeze') && !isOn(value)) omissions.add(`agent: ${key}=${value}`);
  const isWindows = osOf(keys.get('ostype')) === 'windows';
  const localtime = keys.get('localtime');
  if (localtime !== undefined && isOn(localtime) !== isWindows)
    omissions.addEssential(
      `localtime: ${localtime}`,
      `the clock has ${isWindows ? 'local time' : 'UTC'}`,
    );
}

function reportOtherKeys(keys: Keys, omissions: Omissions): void {
  for (const [key, value] of keys) {
    if (knownKeys.has(key) || driveKey.test(key) || nicKey.test(key)) continue;
    if (hostDeviceKey.test(key)) continue;
    if ((offByDefault.has(key) && !isOn(value)) || keptSettings.has(`${key}: ${value}`)) continue;
    // Their values hold passwords.
    if (cloudInitKey.test(key)) omissions.add(key, 'cloud-init settings are not imported');
    else {
      const [, reason, essential] = reasons.find(([pattern]) => pattern.test(key)) ?? [];
      omissions.add(`${key}: ${value}`, reason, essential);
    }
  }
}
