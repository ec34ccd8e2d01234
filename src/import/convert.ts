// Converts the definition of a VM from libvirt, Proxmox, VMware or OVF into a request. It opens no file, so the CLI
// and the API share it. See docs/operating/import.md.

import { efivarsName, firmwareSettingsOf } from '../model/vm/firmware.ts';
import { cpusOf, maxDescriptionLength, maxTags, tagPattern } from '../model/vm/machine-settings.ts';
import { maxNics, type NicModel, nicModels, vlanTexts } from '../model/vm/nic.ts';
import { type StoredSettings, storedSettings } from '../model/vm/settings/values.ts';
import type { BootDevice } from '../model/vm/vm.ts';
import type { NeededFile, NetworkUse, Omission } from '../schema/vm/conversion.ts';
import { keptNames } from './card-names.ts';
import { cpuOf, type Destination } from './cpu.ts';
import { type ConvertedDisk, type DriveOptions, Drives } from './drives.ts';
import {
  type BootEntry,
  chooseVm,
  type DefinitionFormat,
  type ForeignNic,
  type ForeignVm,
  invalid,
  Omissions,
} from './foreign-vm.ts';
import {
  reportGuessedBootDisk,
  reportSecureBoot,
  reportWindows,
  sectorsOf,
} from './guest-changes.ts';
import { readLibvirt } from './libvirt/domain.ts';
import { type Attachment, Mapper, type Mapping } from './mappings.ts';
import { readOvf } from './ovf/envelope.ts';
import { convertDevices } from './passed-devices.ts';
import { readProxmox } from './proxmox/vm.ts';
import { guestUuid } from './smbios-uuid.ts';
import { importedName, isTransliterated } from './vm-name.ts';
import { isVmx } from './vmware/dictionary.ts';
import { readVmx } from './vmware/vmx.ts';
import { parseXmlDocuments } from './xml.ts';

export const maxDefinitionBytes = 2 ** 20;

export interface ConversionOptions extends DriveOptions {
  readonly name?: string | undefined;
  readonly nicModel?: NicModel | undefined;
  /** Chooses among several VMs. */
  readonly vm?: string | undefined;
  /** Decides between the places where a volume may be. */
  readonly exists?: (path: string) => boolean;
  readonly networks?: Mapping | undefined;
  readonly disks?: Mapping | undefined;
  readonly devices?: Mapping | undefined;
  readonly destination?: Destination | undefined;
  /** It replaces that of the definition. */
  readonly bootOrder?: readonly BootDevice[] | undefined;
  /** VMware marks a template by the name of its file. */
  readonly isTemplate?: boolean;
  /** The labels of the disks whose images state physical sectors of 4096 bytes. */
  readonly largeSectors?: readonly string[];
}

type ConvertedNic = Partial<{
  bridge: string;
  vlan: number;
  vlans: readonly string[];
  user: true;
  mac: string;
  model: NicModel;
  mtu: number;
  guestName: string;
  firewall: { readonly groups?: readonly string[] };
}> &
  NonNullable<ForeignNic['security']>;

/** A request to create a VM, without the sizes that only its files tell. */
export interface ConvertedVm extends StoredSettings {
  readonly name: string;
  readonly cpus: number;
  readonly cpuModel?: string;
  readonly cpuFlags?: readonly string[];
  readonly memoryBytes: number;
  readonly boot: 'disk';
  readonly bootOrder?: readonly BootDevice[];
  readonly disks: readonly ConvertedDisk[];
  readonly nics: readonly ConvertedNic[];
}

export interface Conversion {
  readonly format: DefinitionFormat;
  readonly vm: ConvertedVm;
  readonly files: readonly NeededFile[];
  readonly networks: readonly NetworkUse[];
  readonly omissions: readonly Omission[];
  /** Keys of the mappings that match nothing in the definition. */
  readonly unusedMappings: readonly string[];
}

/** Throws `bad-request`. */
export function convertDefinition(text: string, options: ConversionOptions = {}): Conversion {
  const omissions = new Omissions();
  const [format, foreign] = readDefinition(
    text.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n'),
    omissions,
    options.vm,
  );
  if (format !== 'ovf' && format !== 'libvirt') chooseVm([foreign], options.vm, omissions);
  const [networkMapper, diskMapper] = [
    new Mapper(options.networks),
    new Mapper(options.disks, options.exists),
  ];
  const drives = new Drives(foreign, diskMapper, options, omissions);
  const { pools } = options.destination ?? {};
  const passed = convertDevices(foreign.devices ?? [], options.devices, pools, omissions);
  const nics = foreign.nics.filter(({ label }) => !passed.replacedNics.includes(label));
  const cards = cardsOf(nics, networkMapper, omissions);
  const networks = cards.map(({ nic: { label, network }, attachment }, index) => ({
    nic: `nic${index}` as const,
    label,
    network,
    attached: attachment !== undefined,
  }));
  const names = new Map([
    ...drives.names,
    ...networks.map(({ label, nic }) => [label, nic] as const),
  ]);
  const guestNames = keptNames(
    foreign,
    cards.map(({ nic }) => nic),
    omissions,
  );
  const { uefi, secureBoot, tpm } = foreign;
  const disks = foreign.disks
    .filter(({ label }) => drives.names.has(label))
    .map((disk) =>
      options.largeSectors?.includes(disk.label) ? { ...disk, physicalSectorBytes: 4096 } : disk,
    );
  if (options.bootOrder === undefined) reportGuessedBootDisk(foreign, disks, omissions);
  if (foreign.os === 'windows') reportWindows(disks, omissions);
  if (secureBoot && !drives.files.some(({ disk }) => disk === efivarsName))
    reportSecureBoot(omissions);
  const vm: ConvertedVm = {
    name: options.name ?? nameOf(foreign, omissions),
    ...labelsFor(foreign, omissions),
    ...((foreign.template === true || options.isTemplate === true) && { template: true }),
    ...(foreign.removalLock === true && { removalLock: true }),
    ...machineOf(foreign, omissions),
    ...cpuOf(foreign, options.destination, omissions),
    ...sectorsOf(disks, omissions),
    ...passed.settings,
    ...firmwareSettingsOf({ firmware: uefi ? 'uefi' : 'bios', secureBoot, tpm }),
    boot: 'disk',
    ...(options.bootOrder
      ? { bootOrder: options.bootOrder }
      : bootOrderOf(foreign.bootOrder, names, omissions)),
    disks: drives.disks,
    nics: cards.map(({ nic, attachment }, index) =>
      nicOf({ ...nic, guestName: guestNames[index] }, attachment, options.nicModel, omissions),
    ),
  };
  if (foreign.os === 'other' && cards.some(({ nic }, at) => nic.model !== vm.nics[at]?.model))
    omissions.addEssential(
      'names of the cards in BSD',
      'they change with the model, as from vmx0 to em0',
    );
  const unusedMappings = [...networkMapper.unused, ...diskMapper.unused, ...passed.unusedMappings];
  return { format, vm, files: drives.files, networks, omissions: omissions.list, unusedMappings };
}

function isFilteredTrunk(nic: ForeignNic, attachment: Attachment | undefined): boolean {
  if (attachment === undefined || 'user' in attachment || !attachment.vlans) return false;
  return (
    nic.security?.filter !== undefined || (attachment.firewall ?? nic.firewall ?? 'none') !== 'none'
  );
}

function cardsOf(nics: readonly ForeignNic[], mapper: Mapper, omissions: Omissions) {
  const cards = nics.flatMap((nic) => {
    const attachment = mapper.attachment(nic);
    if (attachment === null) {
      omissions.add(`network card ${nic.label}`, 'not chosen for the import');
      return [];
    }
    if (isFilteredTrunk(nic, attachment)) {
      omissions.addEssential(
        `${nic.label}: trunk with a firewall or an address filter`,
        'the card is left out; add ,vlans=none or ,firewall=none to its mapping',
      );
      return [];
    }
    // The mapping of its network is meant for the cards that were on that network without a restriction.
    const restriction = nic.isDisconnected === true ? 'disconnected' : nic.restriction;
    if (restriction === undefined || mapper.names(nic)) return [{ nic, attachment }];
    omissions.addEssential(
      `${nic.label}: ${restriction}`,
      `the card is left out; to connect it, map ${nic.label} itself to a network`,
    );
    return [];
  });
  if (cards.length > maxNics) {
    throw invalid(
      `The VM has ${cards.length} network cards; the most is ${maxNics}`,
      'Map some of them to none.',
    );
  }
  return cards;
}

function readDefinition(
  text: string,
  omissions: Omissions,
  wanted: string | undefined,
): [DefinitionFormat, ForeignVm] {
  const kinds =
    "libvirt's domain XML, a Proxmox VM configuration, a VMware .vmx or an OVF descriptor";
  if (text.trimStart().startsWith('<')) {
    const roots = parseXmlDocuments(text);
    const [first, second] = roots;
    if (first?.name === 'Envelope' && !second) return ['ovf', readOvf(first, omissions, wanted)];
    // libvirt keeps the state of a running domain in such a wrapper.
    const domains = roots.map((root) => (root.name === 'domstatus' && root.one('domain')) || root);
    if (first && domains.every(({ name }) => name === 'domain'))
      return ['libvirt', readLibvirt(domains, omissions, wanted)];
    throw invalid(
      `Expected ${kinds}, found XML with the root ${roots.map(({ name }) => `<${name}>`).join(' and ')}`,
    );
  }
  if (isVmx(text)) return ['vmx', readVmx(text, omissions)];
  if (/^[ \t]*((ide|sata|scsi|virtio|net)\d+|ostype|smbios1|rootfs):/m.test(text)) {
    return ['proxmox', readProxmox(text, omissions)];
  }
  throw invalid(`Expected ${kinds}`);
}

function nameOf({ name }: ForeignVm, omissions: Omissions): string {
  const valid = importedName(name);
  if (valid !== name) omissions.add(`name ${JSON.stringify(name)}`, `replaced by ${valid}`);
  return valid;
}

function labelsFor(
  { name, tags = [], description: own = '' }: ForeignVm,
  omissions: Omissions,
): StoredSettings {
  // People search for the name that they know.
  const description = isTransliterated(name) ? `${name}\n${own}`.trim() : own;
  const kept = tags.filter((tag) => new RegExp(tagPattern).test(tag)).slice(0, maxTags);
  for (const tag of tags)
    if (!kept.includes(tag)) omissions.add(`tag ${tag}`, 'invalid, or one too many');
  if (description.length > maxDescriptionLength) {
    omissions.add(
      'the end of the description',
      `at most ${maxDescriptionLength} characters are kept`,
    );
  }
  const start = description.slice(0, maxDescriptionLength).replace(/\p{Cs}|(?![\n\t])\p{Cc}/gu, '');
  return storedSettings({ tags: kept, description: start });
}

function machineOf(vm: ForeignVm, omissions: Omissions) {
  const { cpus, os = 'linux', balloon, watchdog } = vm;
  const uuid = guestUuid(vm);
  const fits = cpusOf(vm.topology) === cpus && Number.isInteger(vm.topology?.sockets);
  if (vm.topology !== undefined && !fits)
    omissions.add('CPU topology', `it does not match the ${cpus} vCPUs in use`);
  if (vm.memoryBytes % 2 ** 20 !== 0) omissions.add('memory size', 'rounded up to a whole MiB');
  return {
    cpus,
    memoryBytes: Math.ceil(vm.memoryBytes / 2 ** 20) * 2 ** 20,
    ...storedSettings({
      os,
      balloon,
      watchdog,
      ...(uuid && { uuid }),
      ...(fits && cpus > 1 && vm.topology && { topology: vm.topology }),
    }),
  };
}

/** Without an entry that the VM still has, the default order applies. */
function bootOrderOf(
  entries: readonly BootEntry[],
  names: ReadonlyMap<string, BootDevice>,
  omissions: Omissions,
): Pick<ConvertedVm, 'bootOrder'> {
  const present = new Set<string>(names.values());
  const first = { disk: 'disk0', cdrom: 'cdrom', net: 'nic0' };
  const order = entries.flatMap((entry): BootDevice | [] => {
    if (typeof entry !== 'string') return names.get(entry.label) ?? [];
    return present.has(first[entry]) ? entry : [];
  });
  if (order.length === 0) return {};
  const bootOrder = [...new Set(order)];
  if (present.has(first.disk) && !bootOrder.some((device) => device.startsWith('disk'))) {
    omissions.addEssential(
      'booting from a disk',
      `the boot order has only ${bootOrder.join(', ')}; change it with \`vm set --boot-order\``,
    );
  }
  return { bootOrder };
}

function nicOf(
  nic: ForeignNic,
  attachment: Attachment | undefined,
  wantedModel: NicModel | undefined,
  omissions: Omissions,
): ConvertedNic {
  const { label, mtu, guestName } = nic;
  const isUser = attachment !== undefined && 'user' in attachment;
  for (const text of isUser ? vlanTexts(nic) : [])
    omissions.add(`${label}: ${text}`, 'user networking has none');
  if (nic.security && isUser) omissions.add(`${label}: address filter`, 'user networking has none');
  // A guest without virtio drivers has one for Intel's card.
  const model = wantedModel ?? nicModels.find((one) => one === nic.model) ?? 'e1000e';
  if (model !== nic.model) omissions.add(`${label}: model ${nic.model}`, `replaced by ${model}`);
  const mac = nic.mac?.toLowerCase().replace(/[:.-]/g, '');
  if (mac === undefined)
    omissions.add(`${label}: MAC address`, 'the definition has none, so the card gets a new one');
  else if (!/^[0-9a-f]{12}$/.test(mac))
    throw invalid(`${label}: ${JSON.stringify(nic.mac)} is not a MAC address`);
  return {
    ...(attachment && 'bridge' in attachment
      ? withFirewall(nic, attachment, omissions)
      : attachment),
    ...(mac && { mac: mac.replace(/(..)(?!$)/g, '$1:') }),
    model,
    ...(mtu === undefined ? {} : { mtu }),
    ...(guestName && { guestName }),
    ...(!isUser && nic.security),
  };
}

/** A card whose rules are unknown admits nothing, until the user says what it may admit. */
function withFirewall(
  nic: ForeignNic,
  { firewall: group, ...network }: Extract<Attachment, { bridge: string }>,
  omissions: Omissions,
): ConvertedNic {
  if (group === 'none' || (group ?? nic.firewall) === undefined) return network;
  if (group !== undefined) return { ...network, firewall: { groups: [group] } };
  omissions.addEssential(
    `${nic.label}: rules of ${nic.firewall}`,
    'the card drops all incoming connections; add ,firewall=GROUP or ,firewall=none to its mapping, or use `vm set --nic`',
  );
  return { ...network, firewall: {} };
}
