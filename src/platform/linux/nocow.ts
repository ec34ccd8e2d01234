// Disables copy-on-write on Btrfs. Copy-on-write makes disk images slow, and needs free space even for an overwrite, so
// a full device accepts no write at all. Files created in a folder with the attribute `C` (chattr(1)) are written in
// place; other file systems ignore the attribute. Holdfast's own checksums then detect torn writes and bit rot.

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
export async function disableCopyOnWrite(folder: string): Promise<void> {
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
