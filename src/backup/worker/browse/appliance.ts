// Builds the libguestfs appliance, and boots it in a jail with the disks of a backup.

import { existsSync } from 'node:fs';
import { chmod, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../../../model/errors.ts';
import { runTool, type ToolError } from '../../../platform/tool.ts';
import type { FileHelper } from '../../calls.ts';
import { Guestfish, helperFailure } from './guestfish.ts';

const guestfishPath = '/usr/bin/guestfish';
const recipes = ['lib/x86_64-linux-gnu', 'lib64', 'lib'].map(
  (lib) => `/usr/${lib}/guestfs/supermin.d`,
);
const memoryMiB = 512;
/** Bounds the overlay of each disk, which takes the replay of journals. */
const maxOverlayBytes = 2 * 2 ** 30;
export const qemuSandbox = 'on,obsolete=deny,elevateprivileges=deny,spawn=deny';

const applianceOf = ({ cacheDir }: FileHelper): string => join(cacheDir, 'appliance');

export async function buildAppliance(helper: FileHelper, signal: AbortSignal): Promise<void> {
  if (!recipes.some((path) => existsSync(path)) || !existsSync(guestfishPath)) {
    const text = `To read files from a backup, ${helper.host} needs libguestfs`;
    const hint = 'Run `apt install guestfish libguestfs-xfs` there.';
    throw new HoldfastError('files-unreadable', text, { hint });
  }
  await runSupermin(helper, signal, helperFailure);
}

/** libguestfs would do this for each uid, and needs the host's packages and kernel for it, which the jail hides.
 * No data of a guest is involved. supermin does nothing unless a package has changed. */
export async function runSupermin(
  helper: FileHelper,
  signal: AbortSignal,
  failure: (said: string) => Error,
): Promise<void> {
  const recipe = recipes.find((path) => existsSync(path));
  if (recipe === undefined) throw failure('its supermin.d is missing');
  const appliance = applianceOf(helper);
  await mkdir(helper.cacheDir, { recursive: true });
  const options = ['--build', '--if-newer', '--copy-kernel', '-f', 'ext2'];
  const places = ['--lock', join(helper.cacheDir, 'lock'), '-o', appliance, recipe];
  await runTool('supermin', [...options, ...places], {
    env: process.env,
    signal,
    timeoutMs: 0,
  }).catch(({ said }: ToolError) => {
    throw failure(said.slice(0, 500));
  });
  await writeFile(join(appliance, 'README.fixed'), '');
  await chmod(appliance, 0o755);
  for (const name of ['kernel', 'initrd', 'root']) await chmod(join(appliance, name), 0o644);
}

/** The guard's options and the environment for a program that uses libguestfs. It can write only in `home`. */
export async function applianceAccess(
  helper: FileHelper,
  home: string,
  shared: readonly string[],
): Promise<{ jail: string[]; env: NodeJS.ProcessEnv }> {
  await mkdir(join(home, 'jail'), { recursive: true });
  const shares = [applianceOf(helper), ...shared].flatMap((path) => ['--share', path]);
  const kvm = helper.hasKvm ? ['--device', '/dev/kvm'] : [];
  const jail =
    helper.jailOptions === null ? [] : [...helper.jailOptions, ...shares, ...kvm, '--home', home];
  const env = {
    PATH: '/usr/bin:/bin',
    HOME: home,
    TMPDIR: home,
    XDG_RUNTIME_DIR: home,
    LIBGUESTFS_PATH: applianceOf(helper),
    LIBGUESTFS_BACKEND: 'direct',
    LIBGUESTFS_MEMSIZE: String(memoryMiB),
    ...(!helper.hasKvm && { LIBGUESTFS_BACKEND_SETTINGS: 'force_tcg' }),
  };
  return { jail, env };
}

export async function startGuestfish(
  helper: FileHelper,
  { home, sockets }: { readonly home: string; readonly sockets: readonly string[] },
  onFailure: (error: HoldfastError) => void,
): Promise<Guestfish> {
  const { jail, env } = await applianceAccess(helper, home, sockets);
  const command = ['prlimit', `--fsize=${maxOverlayBytes}`, guestfishPath, '--no-progress-bars'];
  return new Guestfish([helper.guardPath, '--tool', ...jail, '--', ...command], env, onFailure);
}

export async function boot(fish: Guestfish, sockets: readonly string[]): Promise<void> {
  await fish.run('config', '-sandbox', qemuSandbox);
  for (const socket of sockets) {
    await fish.run(
      'add',
      '',
      'readonly:true',
      'format:raw',
      'protocol:nbd',
      `server:unix:${socket}`,
    );
  }
  await fish.run('launch');
}
