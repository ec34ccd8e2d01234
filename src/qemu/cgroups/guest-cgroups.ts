// The cgroups of this host's guests. They lie in a folder that holdfast.service prepares in the daemon's own cgroup, so a
// daemon that was started in another way touches no cgroup. See docs/internals/protocols/cgroups.md.

import { readFileSync } from 'node:fs';
import { readdir, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { type VmId, vmId } from '../../model/ids.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { valueOr } from '../../model/primitives/value-or.ts';

const mount = '/sys/fs/cgroup';
/** packaging/debian/holdfast.service has this name too. */
const guestsName = 'holdfast-guests';
export const vcpusName = 'vcpus';

/** Empty if the file cannot be read. Only for files of /proc and /sys that never wait. */
export function textOf(path: string): string {
  return valueOr(() => readFileSync(path, 'utf8'), '');
}

const listsCpu = (file: string): boolean => textOf(file).split(/\s/).includes('cpu');

/** Whether the kernel offers the `cpu` controller in version 2 of cgroups. */
export const hasCpuController = (): boolean => listsCpu(join(mount, 'cgroup.controllers'));

/** The folder of the process's cgroup; null if it has none of version 2. */
export function cgroupOf(pid: number): string | null {
  const path = /^0::(.*)$/m.exec(textOf(`/proc/${pid}/cgroup`))?.[1];
  return path === undefined ? null : join(mount, path);
}

/** The folder that is prepared for the guests of this daemon; null if there is none. */
export function guestsFolderOf(daemonPid: number): string | null {
  const own = cgroupOf(daemonPid);
  const folder = own && join(own, guestsName);
  return folder && listsCpu(join(folder, 'cgroup.subtree_control')) ? folder : null;
}

export class GuestCgroups {
  readonly #folder: string;
  /** The kernel makes one change at a time, and a move takes milliseconds. So they occupy only one thread of the pool. */
  readonly changes = new Mutex();

  constructor(folder: string) {
    this.#folder = folder;
  }

  folderOf(vm: VmId): string {
    return join(this.#folder, vm);
  }

  /** Never rejects. The kernel keeps a cgroup that has processes. */
  remove(vm: VmId): Promise<void> {
    return this.changes.run(async () => {
      for (const folder of [join(this.folderOf(vm), vcpusName), this.folderOf(vm)])
        await rmdir(folder).catch(() => undefined);
    });
  }

  /** Removes the cgroups of guests that have ended while no daemon ran. Never rejects. */
  async sweep(isInUse: (vm: VmId) => boolean): Promise<void> {
    const entries = await readdir(this.#folder, { withFileTypes: true }).catch(() => []);
    for (const entry of entries) {
      if (entry.isDirectory() && !isInUse(vmId(entry.name))) await this.remove(vmId(entry.name));
    }
  }
}
