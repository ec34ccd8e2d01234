// The file systems in the appliance. Each call is short, so listings and downloads take turns, and a download can end
// at any time. One file system is mounted at a time, as the root, so that symbolic links resolve within it.

import { constants } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FileEntry } from '../../../model/backup/files.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { Mutex } from '../../../model/primitives/mutex.ts';
import type { Exports } from './exports.ts';
import { CommandError, type Guestfish } from './guestfish.ts';
import { isName, pathText, textOf } from './names.ts';

/** Raw names, of which the first is the file system's. */
export type Path = readonly string[];

export interface Status {
  readonly kind: 'folder' | 'file' | 'symlink' | 'special';
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly sizeBytes: number;
  readonly modifiedAt: number;
  /** What all names of a file with hard links have in common. */
  readonly inode: string | null;
}

const pieceBytes = 4 * 2 ** 20;
/** A mount is slow, so a file system that is in use stays for this long before another gets its turn. */
const turnMs = 2000;
const pauseMs = 50;
const maxFileSystems = 256;
const maxLinkBytes = 4095;
const kinds: Readonly<Record<number, Status['kind']>> = {
  [constants.S_IFDIR]: 'folder',
  [constants.S_IFREG]: 'file',
  [constants.S_IFLNK]: 'symlink',
};

const lineOf = (output: Buffer): string => output.toString('latin1').slice(0, -1);

export class GuestFiles {
  readonly fileSystems: FileEntry[] = [];
  readonly #devices = new Map<string, string>();
  readonly #fish: Guestfish;
  readonly #exports: Exports;
  #mounted: string | null = null;
  #mountedAtMs = 0;
  /** Infinity during a call. */
  #usedAtMs = 0;
  readonly #commands = new Mutex();

  constructor(fish: Guestfish, exports: Exports) {
    this.#fish = fish;
    this.#exports = exports;
  }

  /** Names them `disk0`, `disk0p1`, or `GROUP-VOLUME` on LVM. */
  async findFileSystems(): Promise<void> {
    const ask = (command: string, ...args: string[]): Promise<string> =>
      this.#fish.run(command, ...args).then(lineOf);
    const drives = (await ask('list-devices')).split('\n');
    // Their names follow the order in which they were added, but this list need not.
    drives.sort((a, b) => a.length - b.length || a.localeCompare(b));
    for (const line of (await ask('list-filesystems')).split('\n', maxFileSystems)) {
      const [, device, format = ''] = /^(\/dev\/\w[!-~]{0,255}): (\w{1,32})$/.exec(line) ?? [];
      if (device === undefined || format === 'swap' || format === 'unknown') continue;
      const [, drive = '', partition] = /^(\D+)(\d*)$/.exec(device) ?? [];
      const disk = this.#exports.disks[drives.indexOf(drive)];
      const place =
        disk === undefined ? device.slice('/dev/'.length) : disk + (partition && `p${partition}`);
      let name = place.replaceAll(/^\.|[^\w.+-]/g, '-');
      while (this.#devices.has(name)) name += '+';
      const label = textOf((await ask('vfs-label', device).catch(() => '')).slice(0, 256));
      const sizeBytes = count(await ask('blockdev-getsize64', device));
      this.#devices.set(name, device);
      this.fileSystems.push({ name, kind: 'filesystem', sizeBytes, format, label });
    }
  }

  /** Sorted by their bytes. */
  async names(folder: Path): Promise<string[]> {
    const names = (await this.#run('ls0', folder, '-')).toString('latin1').split('\0');
    return [...new Set(names.filter((name) => isName(name) && name.length < 1024))].sort();
  }

  async status(path: Path, { follow = false } = {}): Promise<Status> {
    const text = lineOf(await this.#run(follow ? 'statns' : 'lstatns', path));
    const fields = new Map(text.split('\n').map((line) => line.split(': ') as [string, string]));
    const field = (name: string): number => count(fields.get(`st_${name}`));
    return {
      kind: kinds[field('mode') & constants.S_IFMT] ?? 'special',
      mode: field('mode'),
      uid: field('uid'),
      gid: field('gid'),
      sizeBytes: field('size'),
      modifiedAt: Math.min(field('mtime_sec') * 1000, Date.UTC(9999, 0)),
      inode: field('nlink') > 1 ? `${fields.get('st_dev')} ${fields.get('st_ino')}` : null,
    };
  }

  async target(link: Path): Promise<string> {
    // ntfs-3g puts the mount point before the target of a junction.
    return lineOf(await this.#run('readlink', link))
      .replace(/^\/sysroot\/+/, '/')
      .slice(0, maxLinkBytes);
  }

  /** Yields exactly `sizeBytes`, or throws. */
  async *content(file: Path, sizeBytes: number): AsyncGenerator<Buffer, void> {
    for (let offset = 0; offset < sizeBytes; offset += pieceBytes) {
      const length = Math.min(pieceBytes, sizeBytes - offset);
      const piece = await this.#run('download-offset', file, '-', String(offset), String(length));
      if (piece.length !== length) throw unreadable(file, 'it does not have its recorded size');
      yield piece;
    }
  }

  async #run(command: string, path: Path, ...args: readonly string[]): Promise<Buffer> {
    const turnEndMs = (): number => Math.min(this.#mountedAtMs + turnMs, this.#usedAtMs + pauseMs);
    while (path[0] !== this.#mounted && performance.now() < turnEndMs()) await sleep(pauseMs);
    return this.#commands.run(async () => {
      this.#usedAtMs = Infinity;
      try {
        await this.#mount(path[0] ?? '');
        // Without the dot, a path in /dev would name a device of the appliance.
        return await this.#fish.run(command, ['/.', ...path.slice(1)].join('/'), ...args);
      } catch (error) {
        if (!(error instanceof CommandError)) throw error;
        const reason = error.message.replace(/.*: /, '');
        // oxlint-disable-next-line holdfast/no-message-matching -- guestfish's message
        if (!/^(No such file or|Not a) directory$/.test(reason)) throw unreadable(path, reason);
        throw new HoldfastError('unknown-file', `The backup has no ${pathText(path)}`);
      } finally {
        this.#usedAtMs = performance.now();
        this.#exports.assertAllRead();
      }
    });
  }

  async #mount(name: string): Promise<void> {
    if (name === this.#mounted) return;
    const device = this.#devices.get(name);
    if (device === undefined) {
      const known = [...this.#devices.keys()].map((one) => `/${one}`).join(', ');
      throw new HoldfastError('unknown-file', `The backup has no file system ${pathText([name])}`, {
        hint: known === '' ? '' : `A path begins with one of these: ${known}.`,
      });
    }
    this.#mounted = null;
    this.#mountedAtMs = performance.now();
    await this.#fish.run('umount-all');
    // The kernel still replays the journal, into the overlay.
    await this.#fish.run('mount-ro', device, '/').catch(({ message }: Error) => {
      throw unreadable([name], message);
    });
    this.#mounted = name;
    this.#mountedAtMs = performance.now();
  }
}

function count(text: string | undefined): number {
  return Math.min(Math.max(0, parseInt(text ?? '', 10) || 0), Number.MAX_SAFE_INTEGER);
}

function unreadable(path: Path, reason: string): HoldfastError {
  return new HoldfastError('files-unreadable', `Cannot read ${pathText(path)}: ${reason}`);
}
