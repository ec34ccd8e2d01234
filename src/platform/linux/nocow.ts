// Makes Btrfs write files in place. By default it writes each block to a new place. That makes disk images slow, and
// needs space even when nothing is added: a full device takes no write at all. Files that are made in a folder with the
// attribute `C` (chattr(1)) are written in place, as on other file systems, which do not know the attribute. Holdfast's
// own checksums find what is torn then, or rots.

import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import koffi from 'koffi';

/** FS_IOC_GETFLAGS, FS_IOC_SETFLAGS and FS_NOCOW_FL of linux/fs.h */
const getFlags = 0x8008_6601;
const setFlags = 0x4008_6602;
const noCopyOnWrite = 0x0080_0000;

const ioctl = koffi
  .load('libc.so.6')
  .func('int ioctl(int fd, unsigned long request, _Inout_ uint32_t *flags)');

/** Applies to files and folders that are made in this folder from now on. */
export async function haveWrittenInPlace(folder: string): Promise<void> {
  const handle = await open(folder, constants.O_DIRECTORY);
  const call = (request: number, flags: Uint32Array) =>
    new Promise<boolean>((resolve) => {
      ioctl.async(handle.fd, request, flags, (error: Error | null, result: number) =>
        resolve(error === null && result === 0),
      );
    });
  try {
    const flags = new Uint32Array(1);
    if (!(await call(getFlags, flags))) return;
    const before = flags[0] as number;
    if ((before & noCopyOnWrite) === 0)
      await call(setFlags, Uint32Array.of(before | noCopyOnWrite));
  } finally {
    await handle.close();
  }
}
