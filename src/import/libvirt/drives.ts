// The disks and CD-ROM drives of a libvirt domain.

import type { DiskLimits, LimitKey } from '../../model/disk-limits.ts';
import {
  type Content,
  type ForeignDisk,
  type ForeignVm,
  invalid,
  type Layer,
  type Location,
  type Omissions,
  wholeNumber,
} from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';

const limitNames = new Map<string, LimitKey>([
  ['total_iops_sec', 'iops'],
  ['read_iops_sec', 'readIops'],
  ['write_iops_sec', 'writeIops'],
  ['total_bytes_sec', 'bandwidth'],
  ['read_bytes_sec', 'readBandwidth'],
  ['write_bytes_sec', 'writeBandwidth'],
]);
const knownElements = new Set([
  ...['driver', 'source', 'backingStore', 'target', 'address', 'alias', 'boot', 'serial'],
  ...['iotune', 'auth', 'blockio'],
]);
const essentialElements = new Map([
  ['readonly', 'the guest can write to the disk'],
  ['shareable', 'a disk belongs to one VM'],
  ['transient', "the guest's writes are kept"],
]);

export function readDrives(
  domain: XmlNode,
  omissions: Omissions,
): Pick<ForeignVm, 'disks' | 'cdroms'> {
  const disks: ForeignDisk[] = [];
  const cdroms: Content[] = [];
  for (const node of inLibvirtOrder(domain.all('devices/disk'))) {
    const label = node.value('target@dev');
    if (label === undefined) throw invalid('A <disk> has no <target dev>');
    const device = node.attribute('device') ?? 'disk';
    const location = locationOf(node);
    if (device === 'floppy') omissions.add(`floppy drive ${label}`);
    else if (device !== 'cdrom') disks.push(readDisk(domain, node, label, omissions));
    else if (location === null) omissions.add(`CD-ROM drive ${label}`, 'it is empty');
    else if (node.attribute('type') === 'block')
      omissions.add(`CD-ROM drive ${label}`, "it is the host's drive");
    else if (node.value('target@tray') === 'open')
      omissions.add(`CD-ROM drive ${label}`, 'its tray is open');
    else cdroms.push({ label, location });
  }
  return { disks, cdroms };
}

/** As `virsh define` sorts them: by target within a bus, and the buses as they first appear. The first disk boots. */
function inLibvirtOrder(drives: readonly XmlNode[]): XmlNode[] {
  const buses = drives.map(busOf);
  return drives
    .map((node) => ({
      node,
      bus: buses.indexOf(busOf(node)),
      letters: /^(?:xvd|ubd|[fhsv]d)([a-z]+)/.exec(node.value('target@dev') ?? '')?.[1] ?? '',
    }))
    .sort(
      (a, b) =>
        a.bus - b.bus ||
        a.letters.length - b.letters.length ||
        a.letters.localeCompare(b.letters, 'en'),
    )
    .map(({ node }) => node);
}

function busOf(node: XmlNode): string {
  const prefix = node.value('target@dev')?.slice(0, 2) ?? '';
  return (
    node.value('target@bus') ?? { vd: 'virtio', sd: 'scsi', xv: 'xen', fd: 'fdc' }[prefix] ?? 'ide'
  );
}

function readDisk(
  domain: XmlNode,
  node: XmlNode,
  label: string,
  omissions: Omissions,
): ForeignDisk {
  if (node.attribute('device') === 'lun') {
    omissions.addEssential(`${label}: SCSI passthrough`, 'it becomes a plain disk');
  }
  for (const { name } of node.children.filter((one) => !knownElements.has(one.name))) {
    const reason = essentialElements.get(name);
    omissions.add(`${label}: <${name}>`, reason, reason !== undefined);
  }
  const backing: Layer[] = [];
  for (
    let layer = node.one('backingStore');
    layer !== undefined;
    layer = layer.one('backingStore')
  ) {
    const location = locationOf(layer);
    if (location !== null) backing.push({ location, format: formatOf(layer.value('format@type')) });
  }
  const location = locationOf(node);
  if (location === null) throw invalid(`Disk ${label} has no <source>`);
  const sectorBytes = (kind: string) =>
    wholeNumber(`${label}: <blockio>`, node.value(`blockio@${kind}_block_size`));
  return {
    label,
    location,
    backing,
    serial: node.value('serial'),
    isUnwritten: (node.one('readonly') ?? node.one('transient')) !== undefined,
    // As in libvirt, which stopped probing for the same reason.
    format: formatOf(node.value('driver@type')) ?? 'raw',
    controller: controllerOf(domain, node),
    limits: limitsOf(node, label, omissions),
    logicalSectorBytes: sectorBytes('logical'),
    physicalSectorBytes: sectorBytes('physical'),
  };
}

const formatOf = (type: string | undefined): string | undefined => (type === 'vpc' ? 'vhd' : type);

function locationOf(node: XmlNode): Location | null {
  const source = node.one('source');
  if (source === undefined) return null;
  const path = source.value('@file') ?? source.value('@dev');
  const name = source.value('@name');
  if ((node.one('encryption') ?? source.one('encryption')) !== undefined) {
    return { kind: 'elsewhere', text: `the encrypted volume ${path ?? name ?? ''}` };
  }
  // The guest does not see what the whole volume holds now.
  const part = source.one('slices/slice') ?? source.one('snapshot');
  if (part !== undefined)
    return { kind: 'elsewhere', text: `a ${part.name} of ${path ?? name ?? 'a volume'}` };
  if (path !== undefined) return { kind: 'path', path };
  const [storage, volume] = [source.value('@pool'), source.value('@volume')];
  if (storage !== undefined && volume !== undefined) {
    const defaultFolder = storage === 'default' ? '/var/lib/libvirt/images' : undefined;
    return { kind: 'volume', storage, volume, file: volume, defaultFolder };
  }
  const protocol = source.value('@protocol');
  // A mapping must name `POOL/NAMESPACE`, because another namespace may have an image of the same name.
  const [, pool, image] = /^([^/]+(?:\/[^/]+)?)\/([^/]+)$/.exec(name ?? '') ?? [];
  if (protocol === 'rbd' && pool !== undefined && image !== undefined) {
    return { kind: 'volume', storage: pool, volume: image, file: image };
  }
  if (['file', 'block'].includes(node.attribute('type') ?? 'file')) return null;
  return {
    kind: 'elsewhere',
    text: `${protocol ?? node.attribute('type')} ${name ?? source.value('@dir') ?? ''}`.trim(),
  };
}

function controllerOf(domain: XmlNode, node: XmlNode): string {
  const bus = busOf(node);
  if (bus !== 'scsi') return bus;
  const index = node.value('address@controller') ?? '0';
  const controller = domain
    .all('devices/controller')
    .find((one) => one.attribute('type') === 'scsi' && (one.attribute('index') ?? '0') === index);
  const model = controller?.attribute('model') ?? 'lsilogic';
  return model.startsWith('virtio') ? 'virtio-scsi' : `SCSI (${model})`;
}

function limitsOf(node: XmlNode, label: string, omissions: Omissions): DiskLimits {
  const limits: Partial<Record<LimitKey, number>> = {};
  for (const { name, text } of node.one('iotune')?.children ?? []) {
    const key = limitNames.get(name);
    if (key === undefined) omissions.add(`${label}: <${name}>`);
    else limits[key] = wholeNumber(`${label}: <${name}>`, text);
  }
  return limits;
}
