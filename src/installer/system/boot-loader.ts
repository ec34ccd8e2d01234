// Installs GRUB on each drive, for the kind of firmware that has booted the installer. It uses Debian's package for that
// firmware, with the answers that make its later upgrades reach the same drives.

import { existsSync } from 'node:fs';
import { copyFile, readdir, realpath, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Drive } from '../drives/drives.ts';
import { espPartition } from '../drives/volumes.ts';
import { feed, run } from '../tools.ts';

/** The two packages exclude each other, so the root has neither. */
const packageFolder = '/usr/lib/holdfast-installer';

/** A link from a serial number that several drives share may lead to another of them after the next boot. */
async function lastingName({ path, serial, wwn, id }: Drive): Promise<string> {
  const folder = '/dev/disk/by-id';
  const names = await readdir(folder).catch(() => []);
  const ofWwn = names.filter((name) => wwn !== null && id !== serial && name.endsWith(wwn));
  for (const name of [...ofWwn, ...names])
    if (!name.includes(',') && (await realpath(join(folder, name))) === path)
      return join(folder, name);
  return path;
}

async function addPackage(root: string, name: string, answers: readonly string[]): Promise<void> {
  const selections = answers.map((answer) => `${name} ${answer}\n`).join('');
  await feed(selections, 'chroot', root, 'debconf-set-selections');
  const file = `/tmp/${name}.deb`;
  await copyFile(join(packageFolder, `${name}.deb`), join(root, file));
  await run('chroot', root, 'dpkg', '--install', file);
  await rm(join(root, file));
}

export async function installBootLoader(
  root: string,
  drives: readonly Drive[],
  tell: (line: string) => void,
): Promise<void> {
  if (existsSync('/sys/firmware/efi')) await installForUefi(root, drives, tell);
  else await installForBios(root, drives);
  await run('chroot', root, 'update-grub');
}

async function installForBios(root: string, drives: readonly Drive[]): Promise<void> {
  const names = await Promise.all(drives.map(lastingName));
  await addPackage(root, 'grub-pc', [`grub-pc/install_devices multiselect ${names.join(', ')}`]);
  for (const { path } of drives)
    await run('chroot', root, 'grub-install', '--target=i386-pc', path);
}

/** grub-install cannot make a boot entry for a mirror. The removable path boots a drive that has lost its entry. */
async function installForUefi(
  root: string,
  drives: readonly Drive[],
  tell: (line: string) => void,
): Promise<void> {
  await addPackage(root, 'grub-efi-amd64', [
    'grub2/update_nvram boolean false',
    'grub2/force_efi_extra_removable boolean true',
  ]);
  const options = ['--uefi-secure-boot', '--no-nvram', '--force-extra-removable'];
  await run('chroot', root, 'grub-install', '--target=x86_64-efi', ...options);
  // Each new entry comes first.
  for (const [index, { path }] of [...drives.entries()].reverse()) {
    const place = ['--disk', path, '--part', `${espPartition}`];
    const entry = ['--label', `Holdfast ${index + 1}`, '--loader', '\\EFI\\debian\\shimx64.efi'];
    await run('efibootmgr', '--create', ...place, ...entry).catch((error: Error) =>
      tell(`Choose ${path} in the firmware's boot order yourself, because ${error.message}`),
    );
  }
}
