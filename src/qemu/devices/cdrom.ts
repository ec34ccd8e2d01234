// The CD-ROM drives, on q35's own SATA controller, for which every installer has a driver. The image's block node exists
// whenever the host serves the image; ejecting only takes it out of the drive.

import { type CdromName, cdromNames } from '../../model/vm/vm.ts';
import type { GuestLaunch, ServedDisk } from '../../ports/guests.ts';
import type { QmpClient, QmpObject } from '../qmp/qmp.ts';
import { blockNodes } from '../qmp/queries.ts';
import type { BootIndexes } from './boot-order.ts';
import { nbdNode } from './disks.ts';
import { blockdev, device } from './options.ts';

export type Drive = NonNullable<GuestLaunch['cdrom']> & { readonly id: CdromName };
type WithDrives = { readonly [Id in CdromName]?: GuestLaunch['cdrom'] };

export function drivesOf(machine: WithDrives | null): Drive[] {
  return cdromNames.flatMap((id) => {
    const drive = machine?.[id];
    return drive === undefined ? [] : [{ ...drive, id }];
  });
}

export function isInDrive(machine: WithDrives | null, disk: string): boolean {
  return drivesOf(machine).some((drive) => drive.disk === disk);
}

function imageNode(image: ServedDisk): QmpObject {
  return { ...nbdNode(image), 'read-only': true };
}

export function cdromArguments(launch: GuestLaunch, bootIndexes: BootIndexes): string[] {
  return drivesOf(launch).flatMap((drive) => driveArguments(drive, launch, bootIndexes));
}

function driveArguments(cdrom: Drive, { disks }: GuestLaunch, bootIndexes: BootIndexes): string[] {
  const image = disks.find((disk): disk is ServedDisk => disk.name === cdrom.disk);
  return [
    ...(image === undefined ? [] : blockdev(imageNode(image))),
    ...device('ide-cd', {
      id: cdrom.id,
      bus: `ide.${cdromNames.indexOf(cdrom.id)}`,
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

export async function closeImage(qmp: QmpClient, drive: Drive): Promise<void> {
  await updateDrive(qmp, { ...drive, ejected: true });
  if ((await blockNodes(qmp)).has(drive.disk))
    await qmp.execute('blockdev-del', { 'node-name': drive.disk });
}

/** Brings the drive into the given state, from any state that an interrupted call may have left. */
export async function updateDrive(qmp: QmpClient, { id, disk, ejected }: Drive): Promise<void> {
  const drives = (await qmp.execute('query-blockstats')) as readonly QmpObject[];
  const isLoaded = drives.find(({ qdev }) => qdev === id)?.['node-name'] !== undefined;
  const shouldBeLoaded = !ejected && (await blockNodes(qmp)).has(disk);
  if (isLoaded === shouldBeLoaded) return;
  await qmp.execute('blockdev-open-tray', { id, force: true });
  if (isLoaded) await qmp.execute('blockdev-remove-medium', { id });
  else await qmp.execute('blockdev-insert-medium', { id, 'node-name': disk });
  await qmp.execute('blockdev-close-tray', { id });
}
