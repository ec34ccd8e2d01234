// Installs one host. All refusals come before the first write.

import { existsSync, readFileSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../model/errors.ts';
import { type Drive, driveText, erasedText, readDrives, refusalsOf } from './drives/drives.ts';
import { createVolumes, erase, type Volumes } from './drives/volumes.ts';
import type { Plan } from './plan.ts';
import { installBootLoader } from './system/boot-loader.ts';
import { keepKernelArguments } from './system/kernel-arguments.ts';
import { put, writeSettings } from './system/settings.ts';
import { type Defer, run, withUndo } from './tools.ts';

/** The layers of the installer's own root that belong to a host, from the bottom up. */
const layers = ['debian', 'holdfast'].map((name) => `/run/live/medium/holdfast/${name}.squashfs`);
const root = '/target';

export const runsFromMedium = (): boolean => layers.every((layer) => existsSync(layer));

export function hasTpm(): boolean {
  const version = '/sys/class/tpm/tpm0/tpm_version_major';
  return existsSync(version) && readFileSync(version, 'utf8').trim() === '2';
}

async function assertInstallable(plan: Plan, drives: readonly Drive[]): Promise<void> {
  const refuse = (text: string) =>
    new HoldfastError('conflict', text, { hint: 'Nothing was changed.' });
  if (plan.passphrase !== null && !hasTpm())
    throw refuse('Encryption needs a TPM 2.0, and this machine has none');
  // The drives may have been swapped or mounted while the questions were open.
  const present = (await readDrives()).map((drive) => JSON.stringify(drive));
  const changed = drives.find((drive) => !present.includes(JSON.stringify(drive)));
  if (changed !== undefined) throw refuse(`${driveText(changed)} has changed since it was chosen`);
  const refusals = await refusalsOf(drives);
  if (refusals.length > 0) throw refuse(refusals.join(' '));
}

export async function install(
  plan: Plan,
  drives: readonly Drive[],
  tell: (line: string) => void,
): Promise<void> {
  tell(`Installing ${plan.name}. Checking ${drives.map(erasedText).join(' and ')}`);
  await assertInstallable(plan, drives);
  try {
    await withUndo(async (defer) => {
      tell('Erasing, and creating the volumes');
      const volumes = await createVolumes(drives, plan.passphrase, defer);
      tell('Copying the system');
      await copySystem(volumes, defer);
      tell('Configuring the system');
      await writeSettings(root, plan, volumes);
      await keepKernelArguments(root);
      if (plan.script !== null) await runScript(plan.script);
      tell('Installing the boot loader');
      await installBootLoader(root, drives, tell);
    });
  } catch (cause) {
    // Half a system must not boot, and its encrypted volume would make the next attempt refuse the drive.
    for (const drive of drives) await erase(drive).catch(() => undefined);
    throw new HoldfastError('conflict', `The installation failed: ${(cause as Error).message}`, {
      cause,
      hint: 'The chosen drives have no usable system. No other drive was changed.',
    });
  }
}

async function copySystem(volumes: Volumes, defer: Defer): Promise<void> {
  const mount = async (path: string, ...source: string[]): Promise<void> => {
    await mkdir(join(root, path), { recursive: true });
    await run('mount', ...source, join(root, path));
    defer(() => run('umount', join(root, path)));
  };
  await mount('/', volumes.root);
  for (const layer of layers) await run('unsquashfs', '-force', '-no-progress', '-d', root, layer);
  await mount('/boot/efi', volumes.esp);
  for (const path of ['/dev', '/proc', '/sys', '/run/udev']) await mount(path, '--bind', path);
}

async function runScript(script: string): Promise<void> {
  const file = '/run/installer-script';
  await put(root, file, [script]);
  await run('chroot', root, 'sh', '-e', file).catch((cause: Error) => {
    throw new Error(`in the answer file's script, ${cause.message}`, { cause });
  });
  await rm(join(root, file));
}
