// A simulated guest's locks on its disks at paths.

import type { PathDisk } from '../../../model/vm/path-disk.ts';
import type { GuestEvent, GuestLaunch } from '../../../ports/guests.ts';
import type { FileClient } from '../disk/file-client.ts';
import type { SharedDisk } from '../disk/shared-disk.ts';

interface Parts {
  readonly fileClient: FileClient;
  sharedDisk(path: string): SharedDisk;
  state(): string;
  tell(event: GuestEvent): void;
}

export function lockingDisks({ disks, locklessDisks = [] }: GuestLaunch): PathDisk[] {
  return disks
    .filter((disk) => 'path' in disk)
    .filter(({ name, unfenced }) => !unfenced && !locklessDisks.includes(name));
}

export class PathLocks {
  readonly client: FileClient;
  fencedDisks: readonly string[];
  readonly #sharedDisk: Parts['sharedDisk'];
  readonly #disks: readonly SharedDisk[];

  constructor({ fileClient, sharedDisk, state, tell }: Parts, launch: GuestLaunch) {
    const disks = lockingDisks(launch);
    this.client = fileClient;
    this.#sharedDisk = sharedDisk;
    this.#disks = disks.map(({ path }) => sharedDisk(path));
    this.fencedDisks = disks.flatMap((it) => (sharedDisk(it.path).lockState.fences ? it.name : []));
    fileClient.isStopped = () => state() !== 'running';
    fileClient.hasExited = () => state() === 'exited';
    fileClient.onRefused = (path) => {
      const disk = disks.find((it) => it.path === path)?.name ?? path;
      tell({ type: 'ioError', disk, detail: 'its lock was lost' });
    };
  }

  /** For a disk that is plugged in, or the target of a move. */
  add({ name, path, unfenced }: Pick<PathDisk, 'name' | 'path' | 'unfenced'>): void {
    this.fencedDisks = this.fencedDisks.filter((one) => one !== name);
    if (unfenced) return;
    const disk = this.#sharedDisk(path);
    disk.lock(this.client);
    if (disk.lockState.fences) this.fencedDisks = [...this.fencedDisks, name];
  }

  take(): void {
    for (const disk of this.#disks) disk.lock(this.client);
  }
}
