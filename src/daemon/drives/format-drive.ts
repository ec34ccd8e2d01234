// Formats a blank drive, lists it in /etc/fstab and mounts it. If a step fails or is interrupted, the earlier ones are taken back.

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, mkdir, readdir, readFile, realpath, rmdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { DeviceFileSystem } from '../../model/device.ts';
import { HoldfastError, ifMissing } from '../../model/errors.ts';
import { fstabLine } from '../../model/monitoring/mount-faults.ts';
import { writeFileDurably } from '../../platform/disk/durable-file.ts';
import { runTool } from '../../platform/tool.ts';
import { type BlankDrive, blankDrive, erasure } from './blank-drive.ts';
import { fstabOf, hasSystemd, listed, lookUp, mounted, uuidIn } from './mount-tables.ts';

export interface Formatting {
  readonly drive: string;
  readonly fileSystem: DeviceFileSystem;
  /** The paths of the VMs' disks, as far as they are known. */
  readonly vmDisks?: readonly string[];
  readonly signal?: AbortSignal;
}

/** The limit only ends a hang: mkfs first discards the whole drive, which can take minutes. */
const timeoutMs = 3_600_000;

const run = (program: string, ...args: string[]): Promise<string> =>
  runTool(program, args, { timeoutMs });

/** ext4 keeps no blocks for root, and stops writing after an error, as XFS does. */
const mkfsOptions: Readonly<Record<DeviceFileSystem, (uuid: string) => string[]>> = {
  ext4: (uuid) => ['-m', '0', '-e', 'remount-ro', '-U', uuid],
  xfs: (uuid) => ['-m', `uuid=${uuid}`],
};

/** The path without links, although its last folders may not exist yet. */
async function canonical(path: string): Promise<string> {
  if (existsSync(path)) return realpath(path);
  return join(await canonical(dirname(path)), path.slice(dirname(path).length));
}

async function assertFreeMountPoint(path: string): Promise<void> {
  if ((await mounted()).some(({ target }) => target === path)) {
    throw new HoldfastError('conflict', `A file system is already mounted at ${path}`, {
      hint: 'To add that one, leave out --format. Otherwise unmount it, or choose another mount point.',
    });
  }
  const [first] = await readdir(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw new HoldfastError('bad-request', `${path} cannot be a mount point: ${error.message}`);
  });
  if (first === undefined) return;
  throw new HoldfastError('conflict', `${path} is not empty: it contains ${first}`, {
    hint: 'Choose a mount point that is empty, or does not exist yet.',
  });
}

/** The lines of fstab, in Latin-1 so that every byte is kept. That of a former drive at this mount point becomes a comment. */
async function linesToKeep(text: string, mountPoint: string, root: string): Promise<string[]> {
  const lines = text === '' ? [] : text.replace(/\n$/, '').split('\n');
  const former = (await listed(root)).filter(({ target }) => target === mountPoint);
  for (const entry of former) {
    const uuid = uuidIn(entry);
    const isOwn = (line: string): boolean => line.trim().split(/\s+/)[0] === entry.source;
    const isGone = uuid !== null && (await lookUp('findfs', `UUID=${uuid}`)) === null;
    if (!isGone || lines.filter(isOwn).length !== 1) {
      throw new HoldfastError(
        'conflict',
        `/etc/fstab already mounts ${entry.source} at ${mountPoint}`,
        {
          hint: 'Delete that line, or choose another mount point.',
        },
      );
    }
    const index = lines.findIndex(isOwn);
    lines[index] = `# ${lines[index]}`;
  }
  return lines;
}

async function writeFstab(text: string, root: string): Promise<void> {
  const file = await canonical(fstabOf(root));
  const { mode } = await stat(file).catch(() => ({ mode: 0o644 }));
  await writeFileDurably(file, Buffer.from(text, 'latin1'), mode);
  await chmod(file, mode); // whatever the umask is
}

/** systemd mounts a drive by its link in /dev/disk/by-uuid, which udev makes. */
async function announce(node: string, root: string): Promise<void> {
  if (existsSync(join(root, 'run/udev/control'))) await run('udevadm', 'trigger', '--settle', node);
}

const fstabText = (root: string): Promise<string> =>
  readFile(fstabOf(root), 'latin1').catch(ifMissing(''));

/** `undo` also has to work after a `make` that has failed halfway. */
interface Step {
  readonly make: () => Promise<unknown>;
  readonly undo: () => Promise<unknown>;
}

function stepsFor(
  drive: BlankDrive,
  fileSystem: DeviceFileSystem,
  mountPoint: string,
  root: string,
): Step[] {
  const { node } = drive;
  const uuid = randomUUID();
  const line = Buffer.from(fstabLine({ uuid, mountPoint, fileSystem })).toString('latin1');
  const reload = async () => hasSystemd(root) && run('systemctl', 'daemon-reload');
  let firstFolder: string | undefined;
  let before: string | undefined;
  const format: Step = {
    async make() {
      await run(`mkfs.${fileSystem}`, '-q', ...mkfsOptions[fileSystem](uuid), node);
      await announce(node, root);
    },
    async undo() {
      const found = await run('wipefs', '--no-act', '--noheadings', '--output=UUID,TYPE', node);
      // mkfs may have failed because another program has taken the drive since it was examined.
      if (found.split('\n').some((one) => one !== '' && !one.startsWith(uuid)))
        throw new Error(`another program has written to ${node}`);
      for (const [program = '', ...args] of erasure(drive)) await run(program, ...args);
    },
  };
  const folder: Step = {
    make: async () => (firstFolder = await mkdir(mountPoint, { recursive: true })),
    async undo() {
      for (let path = mountPoint; firstFolder && path.startsWith(firstFolder); path = dirname(path))
        await rmdir(path);
    },
  };
  const list: Step = {
    async make() {
      before = await fstabText(root);
      const lines = await linesToKeep(before, mountPoint, root);
      await writeFstab(`${[...lines, line].join('\n')}\n`, root);
      await reload();
    },
    async undo() {
      if (before === undefined || !(await fstabText(root)).includes(uuid)) return;
      await writeFstab(before, root);
      await reload();
    },
  };
  const mount: Step = {
    // Through systemd, to see the line work as it will at boot.
    make: () =>
      hasSystemd(root)
        ? run('systemctl', 'start', mountPoint)
        : run('mount', '--types', fileSystem, '--source', node, '--target', mountPoint),
    async undo() {
      if (hasSystemd(root)) await run('systemctl', 'stop', mountPoint);
      else if ((await mounted()).some(({ target }) => target === mountPoint))
        await run('umount', mountPoint);
    },
  };
  return [folder, format, list, mount];
}

/** Calls `use` when the new file system is mounted at `path`. If that rejects, the drive is blank again. */
export async function withFormattedDrive<Result>(
  { drive, fileSystem, vmDisks = [], signal }: Formatting,
  path: string,
  use: () => Promise<Result>,
  root = '/',
): Promise<Result> {
  if (process.getuid?.() !== 0)
    throw new HoldfastError('bad-request', 'Only root can format a drive', {
      hint: 'Run the command as root.',
    });
  const mountPoint = await canonical(path);
  await assertFreeMountPoint(mountPoint);
  await linesToKeep(await fstabText(root), mountPoint, root);
  const blank = await blankDrive(drive, vmDisks);
  const begun: Step[] = [];
  try {
    for (const step of stepsFor(blank, fileSystem, mountPoint, root)) {
      signal?.throwIfAborted();
      begun.unshift(step);
      await step.make();
    }
    signal?.throwIfAborted();
    return await use();
  } catch (cause) {
    const text = `Cannot add ${drive}: ${(cause as Error).message.replace(/\.$/, '')}`;
    try {
      for (const { undo } of begun) await undo();
    } catch (error) {
      throw new HoldfastError(
        'conflict',
        `${text}. Taking it back has failed too: ${(error as Error).message}`,
        {
          cause,
          hint: `See what is left with \`lsblk --fs ${blank.node}\`, and look for ${mountPoint} in /etc/fstab.`,
        },
      );
    }
    signal?.throwIfAborted();
    throw new HoldfastError('conflict', text, {
      cause,
      hint: 'The drive is blank, and /etc/fstab is as it was.',
    });
  }
}
