// Follows a block device down to its physical drives, through partitions, the device mapper, md RAID and the members of a
// Btrfs file system, and reads their models and serial numbers from sysfs and from udev's database.

import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import type { Drive, DriveModel } from '../../model/monitoring/host-system.ts';

export interface KernelFolders {
  readonly sys: string;
  readonly udev: string;
}

const kernelFolders: KernelFolders = { sys: '/sys', udev: '/run/udev/data' };
const maxDrives = 32;
const maxTextLength = 64;
/** SCSI's page "Unit Serial Number" begins with the device's type, the page's code and its length. */
const vpdHeaderBytes = 4;

/** `numbers`: such as `8:1`. A device without hardware, such as a loop device, has no drive. */
export async function drivesBelow(
  numbers: readonly string[],
  { sys, udev } = kernelFolders,
): Promise<Drive[]> {
  const pending = numbers.map((one) => `${sys}/dev/block/${one}`);
  const seen = new Set<string>();
  const drives = new Map<string, Drive>();
  for (const link of pending) {
    const place = await realpath(link).catch(() => null);
    if (place === null || seen.has(place)) continue;
    seen.add(place);
    pending.push(...(await btrfsMembers(basename(place), sys)));
    if (await exists(`${place}/partition`)) pending.push(dirname(place));
    else if (await exists(`${place}/device`)) {
      const drive = await driveAt(place, udev);
      // The paths to a multipath drive are disks with one serial number.
      drives.set(drive.serial === null ? drive.name : `${drive.model} ${drive.serial}`, drive);
    } else pending.push(...(await entriesOf(`${place}/slaves`)));
  }
  return [...drives.values()].slice(0, maxDrives);
}

/** The devices of the Btrfs file system that has this one. */
export async function btrfsMembers(name: string, sys: string): Promise<string[]> {
  for (const fileSystem of await entriesOf(`${sys}/fs/btrfs`)) {
    const members = await entriesOf(`${fileSystem}/devices`);
    if (members.some((member) => basename(member) === name)) return members;
  }
  return [];
}

async function propertiesOf(place: string, udev: string): Promise<(key: string) => string> {
  const lines = (await textIn(`${udev}/b${(await textIn(`${place}/dev`)).trim()}`)).split('\n');
  return (key) =>
    (lines.find((line) => line.startsWith(`E:${key}=`)) ?? '')
      .slice(`E:${key}=`.length)
      .replace(/\\x([\da-f]{2})/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
}

/** What may be shared of a drive. */
export async function driveModelOf(
  { name, model }: Drive,
  { sys, udev } = kernelFolders,
): Promise<DriveModel> {
  const place = `${sys}/class/block/${name}`;
  // sysfs has only four characters of a SATA drive's revision.
  const firmware =
    firmwareText((await propertiesOf(place, udev))('ID_REVISION')) ??
    firmwareText(await textIn(`${place}/device/firmware_rev`)) ??
    firmwareText(await textIn(`${place}/device/rev`));
  return { model, firmware, writeCache: firmwareText(await textIn(`${place}/queue/write_cache`)) };
}

async function driveAt(place: string, udev: string): Promise<Drive> {
  const property = await propertiesOf(place, udev);
  // sysfs cuts the model of a SATA drive to 16 characters, and udev gives the WWN of a SAS drive as its serial number.
  const model =
    firmwareText(property('ID_MODEL_ENC')) ?? firmwareText(await textIn(`${place}/device/model`));
  const serial =
    firmwareText(await textIn(`${place}/device/serial`)) ?? // NVMe
    firmwareText((await textIn(`${place}/device/vpd_pg80`)).slice(vpdHeaderBytes)) ?? // SATA, SAS
    firmwareText(property('ID_SERIAL_SHORT')) ??
    firmwareText(await textIn(`${place}/serial`)); // virtio, which asks the device
  return { name: basename(place), model, serial };
}

/** The firmware chooses these bytes, and pads them with spaces or zeros. The standards allow only printable ASCII. */
export function firmwareText(text: string): string | null {
  return (
    text
      .replace(/[^!-~]+/g, ' ')
      .trim()
      .slice(0, maxTextLength) || null
  );
}

async function entriesOf(folder: string): Promise<string[]> {
  const names: string[] = await readdir(folder).catch(() => []);
  return names.sort().map((name) => `${folder}/${name}`);
}

const exists = async (path: string) => (await stat(path).catch(() => null)) !== null;
const textIn = (path: string): Promise<string> => readFile(path, 'latin1').catch(() => '');
