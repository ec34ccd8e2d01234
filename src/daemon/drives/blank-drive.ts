// Makes sure that a drive is blank and unused before it is formatted. What cannot be found out counts as a reason to refuse.

import { open, realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { mayBeOneDrive } from '../../model/drive-identity.ts';
import { HoldfastError } from '../../model/errors.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import { printable } from '../../model/text/printable.ts';
import { runTool } from '../../platform/tool.ts';
import { findHostUses } from '../../qemu/passthrough/host-uses.ts';
import { isWithin, SystemTree } from '../../qemu/passthrough/system-tree.ts';
import { readyGuard } from '../artifacts/artifacts.ts';

/** Data that has no known signature still shows in this much of a drive's beginning and end: that of plain dm-crypt, of a partition
 * whose table is lost, or of a RAID controller. */
const edgeBytes = 16 * 2 ** 20;

/** As lsblk lists it. Its children are its partitions and its holders. */
export interface BlockDevice {
  readonly kname: string;
  readonly type: string;
  readonly size: number;
  readonly ro: boolean;
  readonly serial: string | null;
  readonly wwn: string | null;
  readonly fstype: string | null;
  readonly children?: readonly BlockDevice[];
}

interface Refusal {
  /** Follows the drive's name. */
  readonly why: string;
  readonly hint: string;
}

const anotherDrive = 'Choose another drive. `lsblk --fs` shows what each has.';

export interface BlankDrive {
  /** The kernel's name, such as `/dev/sdb`. */
  readonly node: string;
  readonly sizeBytes: number;
}

function edgesOf({ sizeBytes }: BlankDrive): { offset: number; length: number }[] {
  const length = Math.min(edgeBytes, sizeBytes);
  return [0, sizeBytes - length].map((offset) => ({ offset, length }));
}

/** The commands that make a drive blank. Each refuses one that is mounted. */
export function erasure(drive: BlankDrive): string[][] {
  const zeroing = edgesOf(drive).map(({ offset, length }) => [
    ...['blkdiscard', '--zeroout', `--offset=${offset}`, `--length=${length}`],
    drive.node,
  ]);
  return [['wipefs', '--all', drive.node], ...zeroing];
}

function notBlank(drive: BlankDrive, content: string): Refusal {
  const commands = erasure(drive).map((words) => words.join(' '));
  return {
    why: `is not blank: it has ${content}`,
    hint: `If it has the replicas of a host, mount it, and use --adopt instead of --format. If none of its data is needed, erase it with \`${commands.join(' && ')}\`.`,
  };
}

const withChildren = (device: BlockDevice): BlockDevice[] => [
  device,
  ...(device.children ?? []).flatMap(withChildren),
];

/** `drives` is lsblk's whole tree. */
export function refusalInTree(drives: readonly BlockDevice[], node: string): Refusal | null {
  const all = drives.flatMap(withChildren);
  const device = all.find(({ kname }) => kname === node);
  if (device === undefined || device.size === 0)
    return { why: 'has no medium', hint: anotherDrive };
  if (device.ro) return { why: 'is read-only', hint: anotherDrive };
  const parent = all.find(({ children }) => children?.includes(device));
  const drive = device.type === 'part' ? (parent ?? device) : device;
  const identity = (one: BlockDevice) => ({ ...one, sizeBytes: one.size });
  const twin = drives.find(
    (other) =>
      other !== drive && drive.type === 'disk' && mayBeOneDrive(identity(other), identity(drive)),
  );
  const hint = "Set up multipath, and give the drive's name in /dev/mapper.";
  if (drive.fstype === 'mpath_member' || drive.children?.some(({ type }) => type === 'mpath'))
    return { why: 'is one path of a multipath drive', hint: 'Give its name in /dev/mapper.' };
  if (twin === undefined) return null;
  return {
    why: `has the serial number, WWN and size of ${twin.kname}, and so may be one of two paths to a drive`,
    hint,
  };
}

/** A partition is also in use if its whole drive is, as by a guest. */
async function useOf(
  { kname, type }: BlockDevice,
  vmDisks: readonly string[],
): Promise<string | undefined> {
  const folder = await realpath(
    `/sys/class/block/${kname.slice('/dev/'.length).replaceAll('/', '!')}`,
  );
  const whole = type === 'part' ? dirname(folder) : folder;
  const search = {
    tree: new SystemTree(),
    guardPath: await readyGuard(),
    diskPaths: () => vmDisks,
    // A mount of another partition claims the whole drive.
    ignoresClaim: (path: string) => !isWithin(path, folder),
  };
  const uses = await findHostUses(search, [whole]);
  return uses.find(({ path }) => path === whole || isWithin(path, folder))?.detail;
}

async function refusalOfContent(drive: BlankDrive, device: BlockDevice): Promise<Refusal | null> {
  const { node } = drive;
  const found = await runTool('wipefs', ['--no-act', '--noheadings', '--output=TYPE', node]);
  const signatures = [...new Set(found.split(/\s+/).filter(Boolean))];
  if (signatures.length > 0) return notBlank(drive, `the signature of ${signatures.join(' and ')}`);
  if (device.children !== undefined) {
    const hint = `They are not on the drive any more. If they are not needed, run \`partx --delete ${node}\`.`;
    return { why: 'has partitions in the kernel', hint };
  }
  for (const { offset, length } of edgesOf(drive)) {
    const { buffer, bytesRead } = await withFile(open(node), (file) =>
      file.read(Buffer.alloc(length), 0, length, offset),
    );
    if (bytesRead < length) throw new Error(`it cannot be read at byte ${offset + bytesRead}`);
    if (!buffer.equals(Buffer.alloc(length))) return notBlank(drive, 'data of an unknown kind');
  }
  return null;
}

async function examine(node: string, vmDisks: readonly string[]): Promise<Refusal | BlankDrive> {
  const columns = 'NAME,KNAME,TYPE,SIZE,RO,SERIAL,WWN,FSTYPE';
  const listing = await runTool('lsblk', ['--json', '--bytes', '--paths', '--output', columns]);
  const { blockdevices } = JSON.parse(listing || '{"blockdevices": []}') as {
    blockdevices: BlockDevice[];
  };
  const refusal = refusalInTree(blockdevices, node);
  if (refusal !== null) return refusal;
  const device = blockdevices
    .flatMap(withChildren)
    .find(({ kname }) => kname === node) as BlockDevice;
  const use = await useOf(device, vmDisks);
  if (use !== undefined) return { why: `is not free: ${use}`, hint: anotherDrive };
  const drive = { node, sizeBytes: device.size };
  return (await refusalOfContent(drive, device)) ?? drive;
}

/** Rejects with `conflict` if the drive has anything on it, is in use, or is at one of the paths in `vmDisks`. */
export async function blankDrive(drive: string, vmDisks: readonly string[]): Promise<BlankDrive> {
  const node = await realpath(drive).catch(() => null);
  if (node === null || !(await stat(node)).isBlockDevice()) {
    const text = `${drive} ${node === null ? 'does not exist' : 'is not a block device'}`;
    throw new HoldfastError('bad-request', printable(text), {
      hint: '`lsblk --paths` lists the drives.',
    });
  }
  const found = await examine(node, vmDisks).catch((error: Error) => ({
    why: `cannot be examined: ${error.message}`,
    hint: '',
  }));
  if ('node' in found) return found;
  throw new HoldfastError('conflict', printable(`${drive} ${found.why}`), { hint: found.hint });
}
