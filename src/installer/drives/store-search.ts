// Searches a drive for a Holdfast store, through partitions, md RAID and LVM. What cannot be looked into may hold one.
//
// The search works on a copy-on-write snapshot whose changes stay in memory. So it can assemble arrays and replay
// journals, and sees what the machine would see at its next boot, without a write to the drive.

import { mkdtemp, open, rm, rmdir, truncate, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { identityFile } from '../../ports/device.ts';
import { storeFolder } from '../../storage/devices/open.ts';
import { type Defer, run, whenSettled, withUndo } from '../tools.ts';

export type Finding =
  { readonly isStore: true } | { readonly isStore: false; readonly obstacle: string };

const MiB = 2 ** 20;
const maxDepth = 8;
/** Formats, by blkid's names, on which no host keeps a store. */
const foreignTypes = /^(swap|swsuspend|ntfs|ReFS|BitLocker|VMFS.*|ceph_bluestore|iso9660|udf)$/;
/** The snapshot has the same UUID as the drive. The top of a Btrfs has all its subvolumes. */
const mountOptions: Readonly<Record<string, string>> = { xfs: ',nouuid', btrfs: ',subvolid=5' };
const extendedPartition = /^(5|f|85)$/;

const unknown = (obstacle: string): Finding => ({ isStore: false, obstacle });

/** Null if the drive certainly has no store. */
export function searchDrive(drive: string): Promise<Finding | null> {
  return withUndo(async (defer) => {
    const folder = await mkdtemp('/run/holdfast-search-');
    defer(() => rm(folder, { recursive: true }));
    const changes = join(folder, 'changes');
    await writeFile(changes, '');
    await truncate(changes, 4096 * MiB);
    const sectors = (await run('blockdev', '--getsz', drive)).trim();
    const table = `0 ${sectors} snapshot ${drive} ${await attachLoop(defer, changes)} N 8`;
    const name = basename(folder);
    await run('dmsetup', 'create', name, '--table', table);
    defer(() => whenSettled('dmsetup', 'remove', '--retry', name));
    return searchVolume(`/dev/mapper/${name}`, 0);
  }).catch((error: Error) => unknown(error.message));
}

async function attachLoop(defer: Defer, ...args: string[]): Promise<string> {
  const loop = (await run('losetup', '--find', '--show', ...args)).trim();
  defer(() => whenSettled('losetup', '--detach', loop));
  return loop;
}

/** A store that was seen says more than one that may be there. */
async function worstOf(searches: (() => Promise<Finding | null>)[]): Promise<Finding | null> {
  let worst: Finding | null = null;
  for (const search of searches) {
    const found = await search().catch((error: Error) => unknown(error.message));
    if (found?.isStore) return found;
    worst ??= found;
  }
  return worst;
}

async function searchVolume(device: string, depth: number): Promise<Finding | null> {
  if (depth > maxDepth) return unknown('its volumes are nested too deeply');
  const tags = await signaturesOf(device);
  const type = tags.get('TYPE');
  const searchContent = async (): Promise<Finding | null> => {
    if (type === undefined || foreignTypes.test(type)) return null;
    if (type === 'crypto_LUKS') return unknown('it has an encrypted volume');
    if (type === 'zfs_member') return unknown('it is part of a ZFS pool');
    if (type === 'linux_raid_member') return searchArray(device, depth + 1);
    if (type === 'LVM2_member') return searchVolumeGroup(device, depth + 1);
    if (tags.get('USAGE') === 'filesystem') return searchFileSystem(device, type);
    return unknown(`the installer cannot look into ${type}`);
  };
  const searchTable = async () => (tags.has('PTTYPE') ? searchPartitions(device, depth + 1) : null);
  return worstOf([searchContent, searchTable]);
}

async function signaturesOf(device: string): Promise<Map<string, string>> {
  // blkid has the same status for a blank device and for one that it cannot read.
  const sizeBytes = Number(await run('blockdev', '--getsize64', device));
  const file = await open(device);
  try {
    for (const position of [0, Math.max(0, sizeBytes - MiB)])
      await file.read(Buffer.alloc(MiB), 0, MiB, position);
  } finally {
    await file.close();
  }
  const lines = await run('blkid', '--probe', '--output', 'export', device).catch(
    (error: Error) => {
      if ((error.cause as { code?: unknown }).code !== 2) throw error;
      return '';
    },
  );
  return new Map(lines.split('\n').map((line) => line.split('=', 2) as [string, string]));
}

interface PartitionTable {
  readonly sectorsize: number;
  readonly partitions?: readonly { start: number; size: number; type: string }[];
}

async function searchPartitions(device: string, depth: number): Promise<Finding | null> {
  const listing = await run('sfdisk', '--json', device);
  const table = (JSON.parse(listing) as { partitiontable: PartitionTable }).partitiontable;
  const { sectorsize, partitions = [] } = table;
  const search = ({ start, size }: { start: number; size: number }) =>
    withUndo(async (defer) => {
      const range = [`--offset=${start * sectorsize}`, `--sizelimit=${size * sectorsize}`];
      const loop = await attachLoop(defer, ...range, `--sector-size=${sectorsize}`, device);
      return searchVolume(loop, depth);
    });
  // The first partition of a hybrid image begins at 0, and so contains the table again.
  const inner = partitions.filter(({ start, type }) => start > 0 && !extendedPartition.test(type));
  return worstOf(inner.map((partition) => () => search(partition)));
}

/** One member of a mirror has all of the data. Other arrays do not start. */
function searchArray(member: string, depth: number): Promise<Finding | null> {
  return withUndo(async (defer) => {
    const array = `/dev/md${100 + depth}`;
    const assembly = run('mdadm', '--assemble', '--config=none', '--run', array, member);
    if (!(await assembly.then(() => true).catch(() => false))) {
      // It may be left half assembled.
      await whenSettled('mdadm', '--stop', array).catch(() => undefined);
      return unknown('it is part of an md array that does not start from this drive alone');
    }
    defer(() => whenSettled('mdadm', '--stop', array));
    return searchVolume(array, depth);
  });
}

function searchVolumeGroup(member: string, depth: number): Promise<Finding | null> {
  const settings = 'global/thin_check_executable="" backup/backup=0 activation/monitoring=0';
  const own = ['--devices', member, '--config', settings];
  const report = async (program: string, columns: string): Promise<string[][]> => {
    const lines = await run(program, ...own, '--noheadings', '--separator=,', '-o', columns);
    return lines.split('\n').flatMap((line) => (line.trim() ? [line.trim().split(',')] : []));
  };
  return withUndo(async (defer) => {
    const [[size = '', group = '', missing = ''] = []] = await report(
      'pvs',
      'pv_size,vg_name,vg_missing_pv_count',
    );
    if (size === '' || group === '' || missing !== '0')
      return unknown('it is an LVM volume whose group is not on this drive alone');
    defer(() => whenSettled('vgchange', ...own, '--activate', 'n'));
    await run('vgchange', ...own, '--activate', 'y', '--ignoreactivationskip');
    const volumes = await report('lvs', 'lv_dm_path,segtype');
    const paths = volumes.flatMap(([path = '', type]) => (type === 'thin-pool' ? [] : path));
    return worstOf([...new Set(paths)].map((path) => () => searchVolume(path, depth)));
  });
}

/** A main device has the folder of the votes, and a data device its label. */
function searchFileSystem(device: string, type: string): Promise<Finding | null> {
  return withUndo(async (defer) => {
    const folder = await mkdtemp('/run/holdfast-mount-');
    defer(() => rmdir(folder));
    const options = `ro,nodev,nosuid,noexec${mountOptions[type] ?? ''}`;
    const mounting = run('mount', '--types', type, '--options', options, device, folder);
    if (!(await mounting.then(() => true).catch(() => false)))
      return unknown(`its ${type} file system cannot be mounted`);
    defer(() => run('umount', folder));
    const marks = ['(', '-name', identityFile, '-o', '-path', `*/store/${storeFolder}`, ')'];
    // The store may also have a file system of its own.
    const isTop = ['-o', '-path', join(folder, storeFolder)];
    const found = await run('find', folder, '(', ...marks, ...isTop, ')', '-print', '-quit');
    return found === '' ? null : { isStore: true };
  });
}
