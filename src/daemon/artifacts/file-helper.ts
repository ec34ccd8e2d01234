// How this host runs the helper that reads files from backups: with the jail and the accelerator of its guests.

import { join } from 'node:path';
import type { FileHelper } from '../../backup/calls.ts';
import { toolJailOptions } from '../../qemu/jail/jailed-command.ts';
import { jailProblem } from '../../qemu/jail/jailer.ts';
import type { HostConfig } from '../config.ts';
import { jailSettings } from '../jail-settings.ts';
import { readyGuard } from './artifacts.ts';

export async function fileHelper(config: HostConfig, accelerator: string): Promise<FileHelper> {
  const guardPath = await readyGuard();
  const settings = jailSettings(config);
  const isJailed = (await jailProblem(guardPath, settings)) === null;
  return {
    host: config.name,
    guardPath,
    jailOptions: isJailed ? toolJailOptions('guestfish', settings) : null,
    hasKvm: accelerator === 'kvm',
    cacheDir: join(config.dataDir, 'libguestfs'),
  };
}
