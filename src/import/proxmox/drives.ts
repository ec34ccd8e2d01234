// The drives of a Proxmox VM, and where their volumes lie within a storage.

import type { LimitKey } from '../../model/disk-limits.ts';
import {
  type Content,
  type ForeignDisk,
  type ForeignVm,
  invalid,
  type Layer,
  type Location,
  type Omissions,
} from '../foreign-vm.ts';
import { isOn, properties } from './config.ts';

export const driveKey = /^(ide|sata|scsi|virtio)\d+$/;

const defaultFolders = new Map([
  ['local', '/var/lib/vz'],
  ['local-btrfs', '/var/lib/pve/local-btrfs'],
  ['local-lvm', '/dev/pve'],
  ['local-zfs', '/dev/zvol/rpool/data'],
]);
const limitNames = new Map<string, readonly [LimitKey, number]>([
  ['iops', ['iops', 1]],
  ['iops_rd', ['readIops', 1]],
  ['iops_wr', ['writeIops', 1]],
  ['bps', ['bandwidth', 1]],
  ['bps_rd', ['readBandwidth', 1]],
  ['bps_wr', ['writeBandwidth', 1]],
  ['mbps', ['bandwidth', 2 ** 20]],
  ['mbps_rd', ['readBandwidth', 2 ** 20]],
  ['mbps_wr', ['writeBandwidth', 2 ** 20]],
]);
/** Options that are read, or that concern only the old host. */
const knownOptions = new Set([
  ...['file', 'volume', 'size', 'format', 'serial', 'media', 'cache', 'aio', 'iothread', 'discard'],
  ...['replicate', 'shared', 'detect_zeroes'],
]);

export function readDrives(
  config: ReadonlyMap<string, string>,
  omissions: Omissions,
): Pick<ForeignVm, 'disks' | 'cdroms'> {
  const disks: ForeignDisk[] = [];
  const cdroms: Content[] = [];
  const labels = [...config.keys()].filter((key) => driveKey.test(key) || key === 'cdrom');
  for (const label of labels.sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))) {
    const options = properties(config.get(label), 'file');
    const volume = options.get('file') ?? options.get('volume') ?? '';
    if (/[:/](vm-\d+-)?cloudinit(\.\w+)?$/.test(volume)) {
      omissions.addEssential(
        `cloud-init drive ${label}`,
        'a guest that takes its address from it needs `cloudInit` in a VM file',
      );
    } else if (options.get('media') !== 'cdrom' && label !== 'cdrom') {
      disks.push(readDisk(config, label, omissions));
    } else if (volume === 'none') omissions.add(`CD-ROM drive ${label}`, 'it is empty');
    else if (volume === 'cdrom') omissions.add(`CD-ROM drive ${label}`, "it is the host's drive");
    else cdroms.push({ label, location: locate(label, volume).location });
  }
  return { disks, cdroms };
}

function readDisk(
  config: ReadonlyMap<string, string>,
  label: string,
  omissions: Omissions,
): ForeignDisk {
  const options = properties(config.get(label), 'file');
  const limits: Partial<Record<LimitKey, number>> = {};
  for (const [key, value] of options) {
    const [limit, factor = 1] = limitNames.get(key) ?? [];
    if (limit !== undefined) {
      if (!/^\d{1,15}(\.\d+)?$/.test(value))
        throw invalid(`${label}: expected a number, found ${key}=${value}`);
      limits[limit] = Math.round(Number(value) * factor);
    } else if (key === 'ro' || key === 'snapshot') {
      if (isOn(value))
        omissions.addEssential(`${label}: ${key}=${value}`, "the guest's writes are kept");
    } else if (key !== 'backup' && !knownOptions.has(key))
      omissions.add(`${label}: ${key}=${value}`);
  }
  const bus = label.replace(/\d+$/, '');
  const model = config.get('scsihw') ?? 'lsi';
  const scsi = model.startsWith('virtio') ? 'virtio-scsi' : `SCSI (${model})`;
  const controller = bus === 'scsi' ? scsi : bus;
  const isUnwritten = isOn(options.get('ro')) || isOn(options.get('snapshot'));
  const serial = options.get('serial');
  const isExcluded = options.has('backup') && !isOn(options.get('backup'));
  return { ...readVolume(config, label), controller, limits, serial, isUnwritten, isExcluded };
}

/** Also for `efidisk0` and `tpmstate0`. */
export function readVolume(config: ReadonlyMap<string, string>, label: string): Content {
  const options = properties(config.get(label), 'file');
  const volume = options.get('file') ?? options.get('volume') ?? '';
  const format = options.get('format') ?? formatOf(volume);
  return { label, format, sizeBytes: sizeOf(label, options.get('size')), ...locate(label, volume) };
}

const formatOf = (volume: string): string => /\.(qcow2|vmdk)$/.exec(volume)?.[1] ?? 'raw';

function sizeOf(label: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const [, number, unit = ''] = /^(\d{1,15}(?:\.\d+)?)([KMGT])?$/i.exec(text) ?? [];
  if (number === undefined)
    throw invalid(`${label}: expected a size such as 32G, found size=${text}`);
  return Math.ceil(
    Number(number) * 1024 ** (unit === '' ? 0 : 'KMGT'.indexOf(unit.toUpperCase()) + 1),
  );
}

/** The volume of a linked clone begins with that of its template. */
function locate(label: string, id: string): { location: Location; backing?: Layer[] } {
  if (id.startsWith('/')) return { location: { kind: 'path', path: id } };
  const [, storage, name = ''] = /^([a-z][\w.-]*):(.+)$/i.exec(id) ?? [];
  const steps = name.split('/');
  if (storage === undefined || steps.some((step) => ['', '.', '..'].includes(step))) {
    throw invalid(
      `${label}: expected a volume such as local-lvm:vm-100-disk-0, found ${JSON.stringify(id)}`,
    );
  }
  const at = (folder: string, volume: string): Location => ({
    kind: 'volume',
    storage,
    volume,
    ...filesOf(storage, `${folder}${volume}`),
    defaultFolder:
      defaultFolders.get(storage) ?? (folder === '' ? undefined : `/mnt/pve/${storage}`),
  });
  if (steps[0] === 'iso') return { location: at('template/', name) };
  if (!/^\d+\//.test(name)) return { location: at('', steps.at(-1) ?? name) };
  const base = steps.slice(0, 2).join('/');
  const backing =
    steps.length === 4 ? [{ location: at('images/', base), format: formatOf(base) }] : [];
  return { location: at('images/', steps.slice(-2).join('/')), backing };
}

/** On btrfs, a raw volume is a subvolume with one file. The configuration does not tell a storage's type. */
function filesOf(storage: string, file: string): { file: string; otherFile?: string } {
  if (!/^images\/.*\.raw$/.test(file)) return { file };
  const inSubvolume = file.replace(/\.raw$/, '/disk.raw');
  return storage.includes('btrfs')
    ? { file: inSubvolume, otherFile: file }
    : { file, otherFile: inSubvolume };
}
