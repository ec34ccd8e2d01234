// Checks the file system of each device: its type, its free space, how long it takes to make a write durable, and its
// line in /etc/fstab.

import { randomBytes } from 'node:crypto';
import { open, stat, statfs, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { limits, timings } from '../../model/limits.ts';
import { emptyFirst } from '../../model/monitoring/host-faults.ts';
import { mountDiagnosis } from '../../model/monitoring/mount-faults.ts';
import { qualificationLimits } from '../../model/qualification/steps.ts';
import { roundSize } from '../../model/quantities.ts';
import { within } from '../../platform/time-limit.ts';
import { mountFaults } from '../drives/mount-faults.ts';
import { type Finding, findingsOf, formatMs, median, type Subject } from './finding.ts';

interface FileSystem {
  readonly name: string;
  readonly support: 'supported' | 'untested' | 'volatile' | 'unsupported';
}

/** By the magic numbers of statfs(2). */
const fileSystems = new Map<number, FileSystem>([
  [0xef53, { name: 'ext4', support: 'supported' }],
  [0x5846_5342, { name: 'XFS', support: 'supported' }],
  [0x9123_683e, { name: 'Btrfs', support: 'supported' }],
  [0x2fc1_2fc1, { name: 'ZFS', support: 'untested' }],
  [0x794c_7630, { name: 'overlayfs', support: 'untested' }],
  [0x0102_1994, { name: 'tmpfs', support: 'volatile' }],
  [0x8584_58f6, { name: 'ramfs', support: 'volatile' }],
  [0x6969, { name: 'NFS', support: 'unsupported' }],
  [0x6573_5546, { name: 'FUSE', support: 'unsupported' }],
  [0xff53_4d42, { name: 'CIFS', support: 'unsupported' }],
  [0xfe53_4d42, { name: 'SMB', support: 'unsupported' }],
  [0x00c3_6400, { name: 'CephFS', support: 'unsupported' }],
  [0x0102_1997, { name: '9p', support: 'unsupported' }],
  [0x0116_1970, { name: 'GFS2', support: 'unsupported' }],
  [0x7461_636f, { name: 'OCFS2', support: 'unsupported' }],
]);

const samples = 20;
const sampleForMs = 2000;
const hungAfterMs = 10_000;

export interface Space {
  readonly type: number;
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export async function checkStorage({ config, dir }: Subject): Promise<Finding[]> {
  const paths =
    config === null ? [dir] : [config.dataDir, ...config.devices.map(({ path }) => path)];
  const timeoutMs = (config?.timings ?? timings).componentTimeoutMs;
  const nearFullAtPercent = config?.capacity.nearFullAtPercent ?? limits.nearFullAtPercent;
  const check = async (path: string): Promise<Finding[]> => {
    const folder = config === null ? await nearestExisting(path) : path;
    const { type, bsize, blocks, bavail } = await statfs(folder);
    const space = { type: type >>> 0, totalBytes: bsize * blocks, freeBytes: bsize * bavail };
    const sync = await timeSyncs(folder).then(
      (durationsMs) => judgeSyncs(path, durationsMs, timeoutMs),
      (error: NodeJS.ErrnoException) =>
        cannotWrite(path, error, path === config?.dataDir ? config.name : null),
    );
    return [judgeFileSystem(path, space, nearFullAtPercent), sync];
  };
  const findings = await Promise.all(paths.map((path) => withinLimit(path, check(path))));
  return findings.flat();
}

export async function checkFstab({ config }: Subject, root = '/'): Promise<Finding[]> {
  if (config === null || config.devices.length === 0) return [];
  const { ok, warning } = findingsOf('fstab');
  const findings = (await mountFaults(config, root)).map((fault) => {
    const { state, fix } = mountDiagnosis(fault);
    return warning(`The drive at ${fault.mountPoint} ${state}`, `${fix}.`, `fstab-${fault.kind}`);
  });
  return findings.length > 0 ? findings : [ok('No data device has a missing or dangerous line')];
}

export function judgeFileSystem(path: string, space: Space, nearFullAtPercent: number): Finding {
  const { ok, warning, failed } = findingsOf('file-system');
  const { type, totalBytes, freeBytes } = space;
  const { name, support } = fileSystems.get(type) ?? {
    name: `a file system of type 0x${type.toString(16)}`,
    support: 'untested',
  };
  const where = `${path} is on ${name}`;
  const fix = 'Use a local disk with ext4 or XFS.';
  if (support === 'unsupported')
    return failed(`${where}, which cannot hold replicas`, fix, 'unfit-file-system');
  if (support === 'volatile')
    return failed(`${where}; a reboot loses everything`, fix, 'unfit-file-system');
  const free = `${roundSize(freeBytes)} of ${roundSize(totalBytes)} free`;
  if (100 * (totalBytes - freeBytes) >= nearFullAtPercent * totalBytes) {
    const more = 'Free some space, or add a disk with `holdfast host add-device`.';
    return warning(`${where} and nearly full: ${free}`, more, 'nearly-full');
  }
  if (support === 'untested')
    return warning(`${where}, which is not tested; ${free}`, fix, 'untested-file-system');
  return ok(`${where}, ${free}`);
}

export function judgeSyncs(
  path: string,
  durationsMs: readonly number[],
  timeoutMs: number,
): Finding {
  const { ok, warning, failed } = findingsOf('fsync');
  const [medianMs, longestMs] = [median(durationsMs), Math.max(...durationsMs)];
  const text = `${path}: median ${formatMs(medianMs)}, longest ${formatMs(longestMs)}`;
  const fix = 'Look for other load with `iostat -x 1`, or use an SSD with power-loss protection.';
  if (longestMs >= timeoutMs) {
    return failed(
      `${text}; a replica that takes ${formatMs(timeoutMs)} can be evicted`,
      fix,
      'slow-flushes',
    );
  }
  if (medianMs > qualificationLimits.slowFlushMs)
    return warning(`${text}; every flush of a guest waits for this`, fix, 'slow-flushes');
  return ok(text);
}

/** `host`: the one whose store is there, if any. */
export function cannotWrite(
  path: string,
  { code, message }: NodeJS.ErrnoException,
  host: string | null,
): Finding {
  const { skipped, failed } = findingsOf('fsync');
  if (code === 'EACCES') return skipped(`This user cannot write to ${path}`, 'Run as root.');
  if (code === 'ENOSPC' || code === 'EDQUOT') {
    return failed(
      `Cannot write to ${path}: it is full`,
      'Free space on its file system.',
      'device-unusable',
    );
  }
  const caution = host === null ? '' : ` ${emptyFirst(host).hint}`;
  if (code === 'EROFS') {
    const repair = 'Look for disk errors in `dmesg`, repair the file system and mount it writable.';
    return failed(`Cannot write to ${path}: it is read-only`, repair + caution, 'device-unusable');
  }
  const fix = 'Check that the file system is writable and has space, and `dmesg` for disk errors.';
  return failed(`Cannot write to ${path}: ${message}`, fix + caution, 'device-unusable');
}

/** Overwrites one block of a file that has no name, so nothing is left behind. */
async function timeSyncs(folder: string): Promise<number[]> {
  const path = join(folder, `.holdfast-doctor.${randomBytes(6).toString('hex')}`);
  await using file = await open(path, 'wx', 0o600);
  await unlink(path);
  const durationsMs: number[] = [];
  const endMs = performance.now() + sampleForMs;
  do {
    const beganMs = performance.now();
    await file.write(randomBytes(limits.blockBytes), 0, limits.blockBytes, 0);
    await file.datasync();
    durationsMs.push(performance.now() - beganMs);
  } while (durationsMs.length < samples && performance.now() < endMs);
  return durationsMs;
}

async function nearestExisting(path: string): Promise<string> {
  const exists = (await stat(path).catch(() => null)) !== null;
  return exists || path === dirname(path) ? path : nearestExisting(dirname(path));
}

/** One hung or missing device must not hide the other findings. */
async function withinLimit(path: string, work: Promise<Finding[]>): Promise<Finding[]> {
  const hung = new Error(`no answer within ${hungAfterMs / 1000} s`);
  try {
    return await within(hungAfterMs, work, hung);
  } catch (error) {
    const text = `Cannot use ${path}: ${(error as Error).message}`;
    const fix = 'Check that its disk is mounted, and `dmesg` for disk errors.';
    return [findingsOf('file-system').failed(text, fix, 'device-unusable')];
  }
}
