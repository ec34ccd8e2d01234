// Finds out whether the host's directory takes writes, whether the daemon has file descriptors left, and whether the
// machine has a degraded bond or array, or a change or an fstab that its next boot may not survive.

import { randomBytes } from 'node:crypto';
import { open, readdir, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { isShortage } from '../../model/errors.ts';
import type { BootPart } from '../../model/monitoring/boot-parts.ts';
import {
  type DescriptorFault,
  type DirectoryFault,
  faultTexts,
  type HostFaults,
} from '../../model/monitoring/host-faults.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import { descriptorLimits } from '../../platform/linux/descriptors.ts';
import type { Log } from '../../ports/log.ts';
import type { HostConfig } from '../config.ts';
import { mountWatch } from '../drives/mount-faults.ts';
import { changedBootParts } from '../software/boot-chain.ts';
import { unlocksByTpm } from '../software/encrypted-volumes.ts';
import { BondWatch } from './bond-watch.ts';
import { isDegraded, kernelFiles, redundantArrays } from './redundancy.ts';

const checkIntervalMs = 5000;
/** Each read of an EFI variable can stop all processors for a moment. */
const bootIntervalMs = 300_000;
const mountIntervalMs = 20_000;
/** The warning comes when this share of the descriptors is in use. */
const nearLimit = 0.9;
const descriptorsPerGuest = 50;

/** Null if the directory takes a durable write, or if the daemon lacks the means to find out. */
async function directoryFault(path: string): Promise<DirectoryFault | null> {
  const file = join(path, `.trial-${randomBytes(6).toString('hex')}`);
  try {
    await withFile(open(file, 'wx', 0o600), async (handle) => {
      await unlink(file);
      await handle.writeFile(new Uint8Array(4096));
      await handle.datasync();
    });
    return null;
  } catch (error) {
    if (isShortage(error)) return null;
    const { code } = error as NodeJS.ErrnoException;
    const isFull = code === 'ENOSPC' || code === 'EDQUOT';
    return { path, state: isFull ? 'full' : code === 'EROFS' ? 'read-only' : 'failing' };
  }
}

/** Null if the process has enough descriptors, or cannot be examined. It takes none to find out that this one has none. */
export async function descriptorFault(pid: number): Promise<DescriptorFault | null> {
  const limits = descriptorLimits(pid);
  if (limits === null) return null;
  const { soft: limit, hard: hardLimit } = limits;
  const fault = { scope: 'process', limit, hardLimit, pid } as const;
  try {
    const { length } = await readdir(`/proc/${pid}/fd`);
    if (length < nearLimit * limit) return null;
    return { ...fault, isExhausted: limit - length < descriptorsPerGuest };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'EMFILE' && code !== 'ENFILE') return null;
    return { ...fault, scope: code === 'EMFILE' ? 'process' : 'machine', isExhausted: true };
  }
}

/** Only a host whose TPM unlocks a volume has a fault. Every host takes the first look, because updates compare with it. */
function bootWatch(runDir: string): () => Promise<BootPart[]> {
  let hasLooked = false;
  return async () => {
    const isAtRisk = await unlocksByTpm();
    const parts = isAtRisk || !hasLooked ? await changedBootParts(runDir) : [];
    hasLooked = true;
    return isAtRisk ? parts : [];
  };
}

const unlessEmpty = <Item>(items: Item[]): Item[] | null => (items.length > 0 ? items : null);

export function watchHostFaults(
  { name, dataDir, runDir, file }: Pick<HostConfig, 'name' | 'dataDir' | 'runDir' | 'file'>,
  log: Log,
): { readonly current: () => HostFaults | null; stop(): void } {
  let faults: HostFaults = {};
  const watch = <Key extends keyof HostFaults>(
    key: Key,
    find: () => Promise<HostFaults[Key] | null>,
    intervalMs = checkIntervalMs,
  ) => {
    let isChecking = false;
    const check = async (): Promise<void> => {
      if (isChecking) return; // on a device that hangs, each check would block another thread
      isChecking = true;
      // A check that fails has found out nothing new.
      const found = await find().catch(() => faults[key] ?? null);
      isChecking = false;
      const { [key]: before, ...others } = faults;
      faults = found === null ? others : { ...others, [key]: found };
      if (before !== undefined || found === null) return;
      for (const { text } of faultTexts(name, { [key]: found })) log.error(text);
    };
    void check();
    return setInterval(() => void check(), intervalMs).unref();
  };
  const bonds = new BondWatch();
  const bootChanges = bootWatch(runDir);
  const mounts = mountWatch(file);
  const arrays = async () => (await redundantArrays(kernelFiles())).filter(isDegraded);
  const timers = [
    watch('directory', () => directoryFault(dataDir)),
    watch('descriptors', () => descriptorFault(process.pid)),
    watch('bonds', () => bonds.look().then(unlessEmpty)),
    watch('arrays', () => arrays().then(unlessEmpty)),
    watch('mounts', () => mounts().then(unlessEmpty), mountIntervalMs),
    watch('bootChanges', () => bootChanges().then(unlessEmpty), bootIntervalMs),
  ];
  return {
    current: () => (Object.keys(faults).length === 0 ? null : faults),
    stop: () => timers.forEach(clearInterval),
  };
}
