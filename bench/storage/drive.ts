// The file system on which the benchmark runs, and the counters of its block device.

import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { readOrNull } from '../../src/lab/infra/processes.ts';
import { newFolder } from './options.ts';

const findArgs = ['--json', '--output=SOURCE,FSTYPE,OPTIONS,MAJ:MIN', '--target', newFolder()];
const mount: Record<'source' | 'fstype' | 'options' | 'maj:min', string> = JSON.parse(
  execFileSync('findmnt', findArgs, { encoding: 'utf8' }),
).filesystems.at(-1);
const attribute = (name: string): string | undefined =>
  readOrNull(`/sys/dev/block/${mount['maj:min']}/${name}`)?.trim();

export function describeFileSystem(): string {
  const name = attribute('uevent')?.match(/^DEVNAME=(.*)/m)?.[1] ?? '';
  const task = readOrNull(path.join('/sys/fs/ext4', name, 'journal_task'))?.trim();
  const journal = task === undefined ? '' : ` ${task === '<none>' ? 'without' : 'with'} a journal`;
  const direct = attribute('loop/dio');
  const loop =
    direct === undefined ? '' : `, a loop device ${direct === '1' ? 'with' : 'without'} direct I/O`;
  return `The file system is ${mount.fstype}${journal} on ${mount.source}${loop} (${mount.options}).`;
}

/** What the device has done, for all processes. NaN if it has no counters, as under Btrfs or ZFS. */
export interface DriveWork {
  readonly flushes: number;
  readonly writtenKiB: number;
}

/** The returned function gives the work since this call. */
export function watchDrive(): () => DriveWork {
  const read = (): DriveWork => {
    const fields = attribute('stat')?.split(/\s+/) ?? [];
    return { flushes: Number(fields[15]), writtenKiB: Number(fields[6]) / 2 };
  };
  const before = read();
  return () => {
    const { flushes, writtenKiB } = read();
    return { flushes: flushes - before.flushes, writtenKiB: writtenKiB - before.writtenKiB };
  };
}
