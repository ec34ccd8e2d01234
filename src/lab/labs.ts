// The registry of labs on this machine. A lab's record is written before anything else is created, and removed last, so
// whatever a killed lab left behind can be found and removed.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { valueOr } from '../model/primitives/value-or.ts';
import { detachLoops } from './infra/devices.ts';
import { inodeOf, namespacesOf, processesIn, removeNamespaces } from './infra/namespaces.ts';
import { killAll, readStat } from './infra/processes.ts';
import { run } from './program.ts';

const registry = '/run/holdfast-lab';
/** Must be short, because the paths of the guests' sockets begin with it. */
const parent = '/tmp';

export interface LabRecord {
  readonly id: string;
  readonly folder: string;
  /** `run`: the lab ends with the command that created it. `up`: it persists until `lab down`. */
  readonly kind: 'run' | 'up';
  /** The process that made the lab. */
  readonly maker: { readonly pid: number; readonly startTime: string };
  readonly scenario: string;
  readonly hosts: readonly string[];
}

export function registerLab(lab: Pick<LabRecord, 'kind' | 'scenario' | 'hosts'>): LabRecord {
  const folder = mkdtempSync(join(parent, 'hflab-')); // mode 0700
  const id = basename(folder).slice('hflab-'.length);
  const maker = { pid: process.pid, startTime: readStat(process.pid)?.startTime ?? '' };
  const record: LabRecord = { id, folder, maker, ...lab };
  mkdirSync(registry, { recursive: true, mode: 0o700 });
  writeFileSync(join(registry, `${id}.json`), JSON.stringify(record), { mode: 0o600 });
  return record;
}

export function labs(): LabRecord[] {
  const names = valueOr(() => readdirSync(registry), []); // none if no lab was made since this machine was started
  return names.flatMap((name) => {
    return valueOr(() => [JSON.parse(readFileSync(join(registry, name), 'utf8')) as LabRecord], []); // it is being written, or was removed just now
  });
}

/** Whether the command that made the lab still runs; that may be to bring it up. */
export function isCreatorRunning({ maker }: LabRecord): boolean {
  return readStat(maker.pid)?.startTime === maker.startTime;
}

/** All living processes of a lab. */
function processesOfLab(id: string): number[] {
  const inodes = namespacesOf(id).flatMap((name) => inodeOf(name) ?? []);
  return processesIn(new Set(inodes));
}

/** Ends and removes all of a lab. May be called again if it was interrupted. */
export async function remove({ id, folder }: LabRecord, timeoutMs = 10_000): Promise<void> {
  const giveUpAtMs = Date.now() + timeoutMs;
  await killAll(() => processesOfLab(id), 'the lab', giveUpAtMs);
  await removeNamespaces(id);
  const mounts = mountsBelow(folder);
  const unmount = async (those: typeof mounts): Promise<void> => {
    for (const { path } of those) await unmountUnused(path, giveUpAtMs);
  };
  // The file of a throttle is in use until the loop device on it is gone.
  await unmount(mounts.filter(({ kind }) => kind !== 'fuse'));
  await detachLoops(folder);
  await unmount(mounts.filter(({ kind }) => kind === 'fuse'));
  await rm(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
  rmSync(join(registry, `${id}.json`), { force: true });
}

/** Unmounts as soon as the mount is not in use. It may still be so for a moment, though no process of the lab is found
 * any more. If that lasts, others hold it, such as a container that was started meanwhile and got a copy of all mounts:
 * the mount goes when they do. */
async function unmountUnused(path: string, waitUntilMs: number): Promise<void> {
  for (;;) {
    try {
      return void (await run(['umount', path]));
    } catch {
      if (Date.now() > waitUntilMs) return void (await run(['umount', '--lazy', path]));
      await delay(50);
    }
  }
}

/** Mounts below a folder, the innermost first. */
function mountsBelow(folder: string): { path: string; kind: string }[] {
  return readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' '))
    .map(([, path = '', kind = '']) => ({ path, kind }))
    .filter(({ path }) => path.startsWith(`${folder}/`))
    .toReversed();
}
