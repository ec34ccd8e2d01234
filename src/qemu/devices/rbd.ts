// Disks that are RBD images, which QEMU opens with librbd. For each it gets two files: a complete ceph.conf, so that it
// reads no other, and the key, as a secret object. They are removed as soon as QEMU has opened the images.

import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { clientOptions } from '../../model/storage/client-options.ts';
import type { GuestLaunch, RbdGuestDisk } from '../../ports/guests.ts';
import { withReservedSpace } from '../reserved-space.ts';
import type { RunFiles } from '../run-files.ts';
import { blockdev, optionValue } from './options.ts';

export function rbdDisksOf({ disks }: Pick<GuestLaunch, 'disks'>): RbdGuestDisk[] {
  return disks.filter((disk) => 'image' in disk);
}

/** The names of a disk's files in `RunFiles.cephFolder`. */
export function cephFileNames({ name }: RbdGuestDisk): { conf: string; key: string } {
  return { conf: `${name}.conf`, key: `${name}.key` };
}

export async function writeCephFiles(launch: GuestLaunch, files: RunFiles): Promise<void> {
  const write = (name: string, text: string): Promise<void> =>
    withReservedSpace(dirname(files.dir), async () => {
      await mkdir(files.cephFolder, { recursive: true, mode: 0o700 });
      await writeFile(join(files.cephFolder, name), text, { mode: 0o600 });
    });
  for (const disk of rbdDisksOf(launch)) {
    // No timeout for requests: like those of a served disk, they wait for as long as the storage is away.
    const lines = Object.entries(clientOptions(disk.ceph)).map(
      ([key, value]) => `${key} = ${value}\n`,
    );
    await write(cephFileNames(disk).conf, `[global]\n${lines.join('')}`);
    await write(cephFileNames(disk).key, disk.ceph.key());
  }
}

export function removeCephFiles(files: RunFiles): Promise<void> {
  return rm(files.cephFolder, { recursive: true, force: true });
}

/** `cache.direct` turns librbd's cache off, so that no write is held back in a guest that is paused or migrates. */
export function rbdArguments(disk: RbdGuestDisk, folder: string): string[] {
  const { name, image, ceph } = disk;
  const { conf, key } = cephFileNames(disk);
  const secret = `key-${name}`;
  return [
    ...[
      '-object',
      optionValue('secret', { id: secret, file: join(folder, key), format: 'base64' }),
    ],
    ...blockdev({
      driver: 'rbd',
      'node-name': name,
      pool: ceph.pool,
      ...(ceph.namespace && { namespace: ceph.namespace }),
      image,
      conf: join(folder, conf),
      user: ceph.user,
      'key-secret': secret,
      cache: { direct: true },
      discard: 'unmap',
    }),
  ];
}

/** Why the guest's process could not open this image, or null. `said` is the end of its log. */
export function rbdRefusal({ name }: RbdGuestDisk, said: string): string | null {
  const line = said.split('\n').findLast((one) => one.includes(`"node-name":"${name}"`)) ?? '';
  const complaint =
    /\}: ([^}]*)$/.exec(line)?.[1] ??
    said.split(`process-guest: cannot open the image of ${name}: `)[1];
  if (complaint === undefined) return null;
  if (complaint.includes('Unknown driver')) {
    return 'QEMU has no rbd driver; install the package qemu-block-extra';
  }
  const isDenied = /error connecting: (Permission denied|Operation not permitted)/.test(complaint);
  return isDenied ? 'Ceph refuses the key' : complaint;
}
