// Tests QEMU's lock on a disk at a path, and decides whether that lock fences. The guard makes the test, in a child process
// for the same reason as `pathKind`. See docs/internals/protocols/image-locks.md.

import { readFile, writeFile } from 'node:fs/promises';
import { spawnDetached } from '../platform/linux/spawn.ts';
import type { Clock } from '../ports/clock.ts';
import { isAnswered } from './path-kind.ts';

export interface LockTest {
  /** `failed`: the path cannot be opened, or the test has met an error. */
  readonly state: 'free' | 'held' | 'unsupported' | 'failed' | 'unanswered';
  readonly fences: boolean;
}

/** What Linux says about this process's mounts, and its parameter `nfs.recover_lost_locks`. */
export interface MountFacts {
  readonly mountinfo: string;
  readonly mountstats: string;
  readonly recoverLostLocks: string;
}

/** With the other layouts of pNFS, a write goes to a server that does not know the lock. */
const checkedLayouts = ['not configured', 'LAYOUT_NFSV4_1_FILES'];

/** Whether the server refuses the writes of a process on this mount that has lost its lock. */
export function mountFences(id: string, facts: MountFacts): boolean {
  const line = facts.mountinfo.split('\n').find((it) => it.startsWith(`${id} `));
  const [mount = '', system = ''] = line?.split(' - ') ?? [];
  const [type, , options = ''] = system.split(' ');
  const hasServerLocks = type === 'nfs4' && options.split(',').includes('local_lock=none');
  // With the parameter set, the client takes a lost lock again, and sends the writes under the new one.
  if (!hasServerLocks || facts.recoverLostLocks.trim() !== 'N') return false;
  const heading = ` mounted on ${mount.split(' ')[4]} with fstype nfs4`;
  return facts.mountstats
    .split(/^device /m)
    .filter((section) => section.includes(heading))
    .every((section) => {
      const layout = /\bpnfs=([^,\n]+)/.exec(section)?.[1];
      return layout === undefined || checkedLayouts.includes(layout);
    });
}

/** The events of Linux AIO that must be free. Each of QEMU's event loops takes 1,024, and only when it first needs them. */
const spareAioEvents = 2 ** 20;

/** Raises `fs.aio-max-nr` if few events are left, because a QEMU that gets none falls back to threads. Rejects if it cannot. */
export async function makeAioRoom(folder = '/proc/sys/fs'): Promise<void> {
  const numberIn = async (name: string) => Number(await readFile(`${folder}/${name}`, 'utf8'));
  const used = await numberIn('aio-nr');
  if ((await numberIn('aio-max-nr')) - used >= spareAioEvents) return;
  await writeFile(`${folder}/aio-max-nr`, String(used + 2 * spareAioEvents));
}

async function fences(mountId: string | undefined): Promise<boolean> {
  const textOf = (path: string) => readFile(path, 'utf8');
  try {
    const recoverLostLocks = await textOf('/sys/module/nfs/parameters/recover_lost_locks');
    const mountinfo = await textOf('/proc/self/mountinfo');
    const mountstats = await textOf('/proc/self/mountstats');
    const facts = { mountinfo, mountstats, recoverLostLocks };
    if (mountId === undefined || !mountFences(mountId, facts)) return false;
    await makeAioRoom();
    return true;
  } catch {
    return false; // usually, the NFS client is not loaded
  }
}

export interface LockTester {
  readonly guardPath: string;
  readonly clock: Clock;
}

/** Never rejects. `--try-lock` is only for whoever may write to the disk next: it can fail another's start. */
export async function testLock(
  { guardPath, clock }: LockTester,
  path: string,
  mode: '--test-lock' | '--try-lock' = '--test-lock',
): Promise<LockTest> {
  let said = '';
  let state: LockTest['state'] = 'failed';
  try {
    const child = spawnDetached([guardPath, mode, path]);
    const output = child.output.forEach((text: string) => void (said += text));
    if (await isAnswered(output, clock)) {
      state = (/^(free|held|unsupported)$/m.exec(said)?.[1] ?? 'failed') as LockTest['state'];
    } else {
      state = 'unanswered';
      child.kill();
    }
  } catch {
    // The guard is missing. A start says so.
  }
  const mayFence = state !== 'unsupported' && state !== 'failed';
  return { state, fences: mayFence && (await fences(/^mount (\d+)$/m.exec(said)?.[1])) };
}
