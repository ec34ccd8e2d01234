// Finds what runs code that an update has replaced on the disk: the boot loader, the kernel, the daemon, and guests.

import { readdir, readFile, stat } from 'node:fs/promises';
import { type VmId, vmId } from '../../model/ids.ts';
import { bootChangeText } from '../../model/monitoring/boot-parts.ts';
import { changedBootParts } from './boot-chain.ts';
import { bootedAtMs } from './boot-time.ts';

const read = (path: string): Promise<string> => readFile(path, 'latin1').catch(() => '');

export async function rebootReason(runDir: string): Promise<string | null> {
  const parts = await changedBootParts(runDir);
  if (parts.length > 0) return bootChangeText(parts);
  if (await stat('/run/reboot-required').catch(() => null)) return 'a package asks for it';
  if (await hasNewKernel()) return 'its kernel or initramfs has changed';
  const file = await replacedFile('self');
  return file === null ? null : `the daemon uses the old ${file}`;
}

/** Debian does not create /run/reboot-required by itself, and an update may keep the kernel's version. */
async function hasNewKernel(): Promise<boolean> {
  const bootedAt = await bootedAtMs();
  for (const name of await readdir('/boot').catch(() => [])) {
    if (!/^(vmlinuz|initrd\.img)-/.test(name)) continue;
    const file = await stat(`/boot/${name}`).catch(() => null);
    if (file !== null && file.ctimeMs > bootedAt) return true;
  }
  return false;
}

/** A guest's guard, QEMU and swtpm all name its run directory. */
export async function oldGuests(runDir: string): Promise<VmId[]> {
  const found = new Set<VmId>();
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const [, rest = ''] = (await read(`/proc/${pid}/cmdline`)).split(`${runDir}/`);
    const [id] = /^[0-9a-f]{32}/.exec(rest) ?? [];
    if (id !== undefined && (await replacedFile(pid)) !== null) found.add(vmId(id));
  }
  return [...found];
}

/** A program or library of the process that no longer has its name. Memory that never was a file does not count. */
async function replacedFile(pid: string): Promise<string | null> {
  const mapped = /^\S+ r-xp \S+ \S+ \d+ +(\/(?!memfd:|dev\/|SYSV).*) \(deleted\)$/m;
  return mapped.exec(await read(`/proc/${pid}/maps`))?.[1] ?? null;
}
