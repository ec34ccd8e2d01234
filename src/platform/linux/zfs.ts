// What Holdfast has to know about ZFS, which has pools in place of block devices.

import { readdir, readFile, statfs } from 'node:fs/promises';

const zfsMagic = 0x2fc1_2fc1;

export async function isOnZfs(folder: string): Promise<boolean> {
  return (await statfs(folder)).type === zfsMagic;
}

/** The numbers (`8:1`) of the block devices in the dataset's pool. udev keeps what blkid has found on each device, and
 * the label of a pool's member is the pool's name. `udev`: the folder of that database. */
export async function poolMembers(dataset: string, udev = '/run/udev/data'): Promise<string[]> {
  const [pool] = dataset.split('/');
  const members: string[] = [];
  for (const name of await readdir(udev).catch(() => [])) {
    if (!/^b\d+:\d+$/.test(name)) continue;
    const lines = (await readFile(`${udev}/${name}`, 'utf8').catch(() => '')).split('\n');
    if (lines.includes('E:ID_FS_TYPE=zfs_member') && lines.includes(`E:ID_FS_LABEL=${pool}`)) {
      members.push(name.slice(1));
    }
  }
  return members;
}
