// File systems on loop devices that can lose their power: what the kernel has not yet written to them is gone afterwards.

import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  closeSync,
  mkdirSync,
  openSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import koffi from 'koffi';

const ioctl = koffi.load('libc.so.6').func('int ioctl(int fd, unsigned long request, void *flags)');
const FS_IOC_SHUTDOWN = 0x8004587d;
const NOLOGFLUSH = 2;

const run = (program: string, ...args: string[]) => execFileSync(program, args, { stdio: 'pipe' });

export class Drive {
  readonly #image: string;
  readonly #folder: string;
  #isImmutable = false;

  constructor(
    folder: string,
    type: 'ext4' | 'xfs' | 'btrfs',
    { image = `${folder}.img`, sizeBytes = 4 * 2 ** 30 } = {},
  ) {
    this.#folder = folder;
    this.#image = image;
    writeFileSync(this.#image, '');
    truncateSync(this.#image, sizeBytes);
    run(`mkfs.${type}`, '-q', this.#image);
    mkdirSync(folder);
    this.mount();
    rmSync(join(folder, 'lost+found'), { recursive: true, force: true });
    chmodSync(folder, 0o700);
  }

  mount(): void {
    run('mount', '-o', 'loop', this.#image, this.#folder);
    rmSync(join(this.#folder, 'filler'), { force: true });
  }

  fillUntilNextMount(): void {
    const filler = join(this.#folder, 'filler');
    for (let offset = 0, length = 2 ** 30; length >= 4096;) {
      const { status } = spawnSync('fallocate', ['-o', `${offset}`, '-l', `${length}`, filler]);
      if (status === 0) offset += length;
      else length /= 2;
    }
  }

  /** Btrfs has this call only from Linux 6.19. Before that, its loop device is made to fail all writes. */
  cutPower(): void {
    const folder = openSync(this.#folder, 'r');
    this.#isImmutable = ioctl(folder, FS_IOC_SHUTDOWN, new Uint32Array([NOLOGFLUSH])) !== 0;
    closeSync(folder);
    if (this.#isImmutable) run('chattr', '+i', this.#image);
  }

  /** False: a process that was killed still has files open. */
  unmount(): boolean {
    try {
      run('umount', this.#folder);
    } catch {
      return false;
    }
    if (this.#isImmutable) run('chattr', '-i', this.#image);
    this.#isImmutable = false;
    return true;
  }
}
