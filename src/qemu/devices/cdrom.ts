// The CD-ROM drive, on q35's own SATA controller, for which every installer has a driver. The image's block node exists
// whenever the host serves the image; ejecting only takes it out of the drive.

import type { GuestLaunch, ServedDisk } from '../../ports/guests.ts';
import type { QmpClient, QmpObject } from '../qmp/qmp.ts';
import { blockNodes } from '../qmp/queries.ts';
import type { BootIndexes } from './boot-order.ts';
import { nbdNode } from './disks.ts';
import { blockdev, device } from './options.ts';

export type Cdrom = NonNullable<GuestLaunch['cdrom']>;

const id = 'cdrom';

function imageNode(image: ServedDisk): QmpObject {
  return { ...nbdNode(image), 'read-only': true };
}

export function cdromArguments({ cdrom, disks }: GuestLaunch, bootIndexes: BootIndexes): string[] {
  if (cdrom === undefined) return [];
  const image = disks.find((disk): disk is ServedDisk => disk.name === cdrom.disk);
  return [
    ...(image === undefined ? [] : blockdev(imageNode(image))),
    ...device('ide-cd', {
      id,
      bus: 'ide.0',
      drive: cdrom.ejected ? undefined : image?.name,
      rerror: 'report',
      bootindex: bootIndexes.get(cdrom.disk),
    }),
  ];
}

/** Opens an image that was absent at the start, unless it is open already. */
export async function addImage(qmp: QmpClient, image: ServedDisk): Promise<void> {
  if (!(await blockNodes(qmp)).has(image.name)) await qmp.execute('blockdev-add', imageNode(image));
}

/** Brings the drive into the given state, from any state that an interrupted call may have left. */
export async function updateDrive(qmp: QmpClient, { disk, ejected }: Cdrom): Promise<void> {
  const drives = (await qmp.execute('query-blockstats')) as readonly QmpObject[];
  const isLoaded = drives.find(({ qdev }) => qdev === id)?.['node-name'] !== undefined;
  const shouldBeLoaded = !ejected && (await blockNodes(qmp)).has(disk);
  if (isLoaded === shouldBeLoaded) return;
  await qmp.execute('blockdev-open-tray', { id, force: true });
  if (isLoaded) await qmp.execute('blockdev-remove-medium', { id });
  else await qmp.execute('blockdev-insert-medium', { id, 'node-name': disk });
  await qmp.execute('blockdev-close-tray', { id });
}
