// Finds the data devices that the next boot would not mount, or could not do without. The rules are those of
// systemd-fstab-generator(8).

import { readFile, realpath } from 'node:fs/promises';
import type { MountFault } from '../../model/monitoring/mount-faults.ts';
import { runTool } from '../../platform/tool.ts';
import { readConfig } from '../config.ts';
import {
  fstabOf,
  hasSystemd,
  listed,
  lookUp,
  type Mount,
  mounted,
  uuidIn,
} from './mount-tables.ts';

interface Folders {
  readonly dataDir: string;
  readonly devices: readonly { readonly path: string }[];
}

const kernelName = /^\/dev\/(?:(?:sd|vd|xvd)[a-z]+\d*|nvme\d+n\d+(?:p\d+)?|dm-\d+)$/;

function roleAtBoot({ options }: Mount): 'required' | 'wanted' | 'unlisted' {
  const all = (options ?? '').split(',');
  const has = (option: string): boolean => all.includes(option);
  const hasLast = (option: string, opposite: string): boolean =>
    all.lastIndexOf(option) > all.lastIndexOf(opposite);
  if (has('x-systemd.automount')) return 'wanted';
  if (has('x-systemd.required-by=local-fs.target')) return 'required';
  if (all.some((option) => /^x-systemd\.(wanted|required)-by=/.test(option))) return 'wanted';
  if (hasLast('noauto', 'auto')) return 'unlisted';
  return hasLast('nofail', 'fail') || has('_netdev') ? 'wanted' : 'required';
}

/** fstab is not the place for ZFS, for a loop device that a boot would not find, or for a container's bind mount. */
function belongsInFstab({ source, fstype, fsroot }: Mount): boolean {
  return /^\/dev\/(?!loop)/.test(source) && (fsroot === '/' || fstype === 'btrfs');
}

/** `line` is the one that fstab has for the mount point, and `now` what is mounted there. */
export function judgeMount(
  line: Mount | undefined,
  now: Mount | undefined,
  uuid: string | null,
): MountFault['kind'] | null {
  const role = line === undefined ? 'unlisted' : roleAtBoot(line);
  if (line === undefined || role === 'unlisted')
    return now !== undefined && belongsInFstab(now) ? 'unlisted' : null;
  const isOther = uuid !== null && (uuidIn(line) ?? uuid) !== uuid;
  if (role === 'required' && !isOther) return 'required';
  return isOther || kernelName.test(line.source) ? 'misnamed' : null;
}

/** A unit in /run is generated or transient, and does not outlast a boot. */
async function hasMountUnit(mountPoint: string, root: string): Promise<boolean> {
  if (!hasSystemd(root)) return false;
  const file = await runTool('systemctl', ['show', '--value', '-pFragmentPath', mountPoint]);
  return /^\/(?!run\/)/.test(file);
}

/** A device on the root or on the file system of the data directory has no fault, because the host needs those anyway. */
export async function mountFaults(folders: Folders, root = '/'): Promise<MountFault[]> {
  if (folders.devices.length === 0) return [];
  const [mounts, lines] = [await mounted(), await listed(root)];
  const mountPointOf = async (path: string): Promise<string> => {
    const place = `${await realpath(path).catch(() => path)}/`;
    return [...mounts, ...lines]
      .map(({ target }) => target)
      .filter((target) => place.startsWith(`${target}/`))
      .reduce((longest, target) => (target.length > longest.length ? target : longest), '/');
  };
  const seen = new Set(['/', await mountPointOf(folders.dataDir)]);
  const faults: MountFault[] = [];
  for (const { path } of folders.devices) {
    const mountPoint = await mountPointOf(path);
    if (seen.has(mountPoint)) continue;
    seen.add(mountPoint);
    const isHere = ({ target }: Mount): boolean => target === mountPoint;
    const [line, now] = [lines.find(isHere), mounts.findLast(isHere)];
    const uuid = now === undefined ? null : await uuidAt(mountPoint);
    const kind = judgeMount(line, now, uuid);
    if (kind === null || (kind === 'unlisted' && (await hasMountUnit(mountPoint, root)))) continue;
    faults.push({ mountPoint, kind, uuid, fileSystem: now?.fstype ?? 'auto' });
  }
  return faults;
}

async function uuidAt(mountPoint: string): Promise<string | null> {
  const options = ['--noheadings', '--list', '--output=UUID', '--mountpoint', mountPoint];
  const uuids = await lookUp('findmnt', ...options).catch(() => null);
  return uuids?.trim().split('\n').at(-1) || null;
}

/** Starts programs only after a change of the configuration, of fstab or of the mounts. */
export function mountWatch(configFile: string): () => Promise<MountFault[]> {
  let last = { texts: '', faults: [] as MountFault[] };
  return async () => {
    const files = [configFile, fstabOf('/'), '/proc/self/mountinfo'];
    const read = files.map((file) => readFile(file, 'utf8').catch(() => ''));
    const texts = (await Promise.all(read)).join('\0');
    // A mount unit may have been written for a device that was unlisted.
    if (texts !== last.texts || last.faults.some(({ kind }) => kind === 'unlisted'))
      last = { texts, faults: await mountFaults(await readConfig(configFile)) };
    return last.faults;
  };
}
