// Finds the ids of the file or block device at a path (docs/internals/protocols/disk-identity.md). A child process asks
// the file system, for the same reason as in `pathKind`. Reading /sys and /proc asks no storage.

import { randomUUID } from 'node:crypto';
import { readdir, readFile, realpath } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  isStableName,
  kernelNamePrefix,
  machineDeviceId,
  madeUpPrefix,
  type PathIdentity,
  partitionId,
} from '../model/vm/path-identity.ts';
import { runTool } from '../platform/tool.ts';
import type { Clock } from '../ports/clock.ts';
import { isAnswered } from './path-kind.ts';

/** What `stat`, `realpath` and `findmnt` say of a path. */
export interface PathFacts {
  readonly realPath: string;
  readonly inode: string;
  readonly birth: string;
  /** The numbers of the block device that it is, such as `8:16`; `0:0` for a file. */
  readonly device: string;
  readonly fsid: string;
  readonly mount: {
    readonly fstype: string;
    readonly source: string;
    readonly options: string;
    readonly 'maj:min': string;
  };
}

const script = `set -e
stat --dereference --printf='%i %.9W %Hr:%Lr ' -- "$1"
stat --file-system --printf='%i\\0' -- "$1"
realpath --zero -- "$1"
findmnt --json --list --nofsroot --output FSTYPE,SOURCE,OPTIONS,MAJ:MIN --target "$1"`;

/** File systems that only one machine can mount at a time. */
const localType = /^(ext[234]|xfs|btrfs|zfs|f2fs|bcachefs|tmpfs|overlay|vfat|exfat|ntfs3|fuseblk)$/;

const textIn = (path: string): Promise<string> =>
  readFile(path, 'utf8').then(
    (text) => text.trim(),
    () => '',
  );

/** Resolves with null if the path cannot be examined in time. */
export async function pathIdentity(path: string, clock: Clock): Promise<PathIdentity | null> {
  const identity = factsOf(path)
    .then((facts) => identityOf(path, facts))
    .catch(() => null);
  return (await isAnswered(identity, clock)) ? identity : null;
}

async function factsOf(path: string): Promise<PathFacts> {
  const said = await runTool('sh', ['-c', script, 'sh', path]);
  const [numbers = '', realPath = '', mounts = ''] = said.split('\0');
  const [inode = '', birth = '', device = '', fsid = ''] = numbers.split(' ');
  const { filesystems } = JSON.parse(mounts) as { filesystems: PathFacts['mount'][] };
  // The last mount hides the others, such as the placeholder of an automount.
  const mount = filesystems.at(-1) as PathFacts['mount'];
  return { realPath, inode, birth, device, fsid, mount };
}

/** `root` has the folders /etc, /proc, /run and /sys. */
export async function identityOf(path: string, facts: PathFacts, root = ''): Promise<PathIdentity> {
  const { realPath, inode, birth, device, fsid, mount } = facts;
  // Hosts that were cloned from one image may have the same machine id.
  const machineIds = ['etc/machine-id', 'sys/class/dmi/id/product_uuid'];
  const machine = (await Promise.all(machineIds.map((it) => textIn(`${root}/${it}`)))).join('/');
  if (device !== '0:0') {
    const folder = await realpath(`${root}/sys/dev/block/${device}`);
    const ids = await deviceIds(folder, machine, root);
    if (ids.length > 0) return ids;
    const id = isStableName(path) ? path : await idInThisBoot(folder, device, root);
    return [machineDeviceId(machine, id)];
  }
  const { fstype, source, options } = mount;
  if (localType.test(fstype)) {
    // Only their fsid tells a file from its snapshots. That of XFS is the device's number, which a reboot can change.
    const volume = fstype === 'btrfs' || fstype === 'zfs' ? fsid : '';
    return [`local:${machine}:${volume}:${inode}:${birth}`];
  }
  // Before the colon stands a server, and hosts may name different servers of one file system.
  const exported = source.slice(source.indexOf(':/') + 1);
  if (fstype === 'nfs' || fstype === 'nfs4') {
    const server = /(?:^|,)addr=([^,]+)/.exec(options)?.[1];
    const volume = await nfsVolume(mount['maj:min'], root);
    return [`nfs:${server}:${exported}:${inode}`, ...(volume ? [`nfs:${volume}:${inode}`] : [])];
  }
  const byName = `${fstype}:${exported}:${realPath}:${inode}`;
  return fsid === '0' ? [`${madeUpPrefix}${byName}`] : [`${fstype}:${fsid}:${inode}`, byName];
}

/** The kernel numbers the disks of one boot, and uses no number twice. Without that number, the id matches no other. */
async function idInThisBoot(folder: string, device: string, root: string): Promise<string> {
  const boot = await textIn(`${root}/proc/sys/kernel/random/boot_id`);
  const number = (await textIn(`${folder}/diskseq`)) || (await textIn(`${folder}/../diskseq`));
  return `${kernelNamePrefix}${boot && number ? `${boot}:${number}:${device}` : randomUUID()}`;
}

/** The fsid that the NFS server gives the file system. Null if it is a small number, as admins set on any server. */
async function nfsVolume(device: string, root: string): Promise<string | null> {
  const rows = (await textIn(`${root}/proc/fs/nfsfs/volumes`)).split('\n');
  const fsid = rows.map((row) => row.split(/\s+/)).find((row) => row[3] === device)?.[4];
  return fsid?.split(':').some((half) => half.length > 4) ? fsid : null;
}

/** The ids of the device whose folder in /sys this is; none if nothing tells it from another. */
async function deviceIds(folder: string, machine: string, root: string): Promise<PathIdentity> {
  const text = (name: string) => textIn(`${folder}/${name}`);
  const mapped = await text('dm/uuid');
  const [, mappedPartition] = /^part(\d+)-/.exec(mapped) ?? [];
  const partition = mappedPartition ?? (await text('partition'));
  if (partition !== '' || mapped.startsWith('mpath-')) {
    const below = mapped === '' ? dirname(folder) : await firstSlave(folder);
    const ids = below === null ? [] : await deviceIds(below, machine, root);
    return partition === '' ? ids : ids.map((id) => partitionId(id, partition));
  }
  if (mapped !== '') return [`dm:${mapped}`];
  const wwid = (await text('wwid')) || (await text('device/wwid'));
  if (wwid !== '') return [`wwid:${wwid}`];
  const array = await text('md/uuid');
  if (array !== '') return [`md:${array}`];
  const file = await text('loop/backing_file');
  // The file may be deleted, or lie in another mount namespace.
  const behind = file === '' ? null : await factsOf(file).catch(() => null);
  if (behind !== null) {
    const ids = await identityOf(file, behind, root);
    const offset = await text('loop/offset');
    return offset === '0' ? ids : ids.map((id) => partitionId(id, offset));
  }
  // A hypervisor may give the disks of all its guests the same serial number.
  const serial = (await text('serial')) || (await text('device/serial'));
  if (serial !== '') return [machineDeviceId(machine, `serial:${serial}`)];
  const mappedName = await text('dm/name');
  const names = mappedName
    ? [`/dev/mapper/${mappedName}`]
    : await udevNames(await text('dev'), root);
  return names.map((name) => machineDeviceId(machine, name));
}

/** The stable names that udev has given the device. Its slot counts only if it has no other name. */
async function udevNames(device: string, root: string): Promise<string[]> {
  const links = (await textIn(`${root}/run/udev/data/b${device}`)).matchAll(/^S:(.+)$/gm);
  const names = [...links].map(([, link]) => `/dev/${link}`).filter(isStableName);
  const own = names.filter((name) => !name.startsWith('/dev/disk/by-path/'));
  return own.length > 0 ? own : names;
}

async function firstSlave(folder: string): Promise<string | null> {
  const [name] = await readdir(`${folder}/slaves`);
  return name === undefined ? null : realpath(`${folder}/slaves/${name}`);
}
