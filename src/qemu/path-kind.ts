// Finds out whether a path is a file or a block device, in a child process. If an NFS server is down the `stat` may
// block forever, and would occupy one of this process's few file threads.

import { text } from 'node:stream/consumers';
import { spawnDetached } from '../platform/linux/spawn.ts';
import { type Clock, settlesWithin } from '../ports/clock.ts';

export type PathKind = 'file' | 'device';

export const notResponding = 'its storage is not responding';

export interface PathProblem {
  readonly problem: string;
  readonly isUnanswered?: true;
}

export const unanswered: PathProblem = { problem: notResponding, isUnanswered: true };
/** After this time the `stat` is killed, so that a path that has since been remounted can be probed again. */
const killedAfterMs = 10_000;

const typeMask = 0o170_000;
const kindOfType: Readonly<Record<number, PathKind>> = { 0o100_000: 'file', 0o060_000: 'device' };

/** A working file system answers within milliseconds. The limit passes in ten parts, so that a stall of this process, in
 * which it could read no answer, uses up only one. */
export async function isAnswered(work: Promise<unknown>, clock: Clock, ms = 3000) {
  for (let part = 0; part < 10; part += 1) {
    if (await settlesWithin(clock, ms / 10, work)) return true;
  }
  return false;
}

/** The kind of disk that lies at the path, or why a guest cannot have it as a disk. Symbolic links are followed. */
export async function pathKind(path: string, clock: Clock): Promise<PathKind | PathProblem> {
  try {
    const command = ['stat', '--dereference', '--format=%f %F', '--', path];
    const child = spawnDetached(command, { env: { ...process.env, LC_ALL: 'C' } });
    const timer = clock.after(killedAfterMs, () => child.kill());
    const said = await text(child.output).finally(() => timer.cancel());
    const [, mode, type] = /^([0-9a-f]+) (.+)$/m.exec(said) ?? [];
    if (mode === undefined) {
      const problem = reasonOf(said);
      return problem === null ? unanswered : { problem };
    }
    const kind = kindOfType[Number.parseInt(mode, 16) & typeMask];
    return kind ?? { problem: `it is a ${type}, not a regular file or block device` };
  } catch (error) {
    return { problem: String(error) };
  }
}

/** The system's error message, from the end of `stat: cannot statx 'PATH': No such file or directory`. */
function reasonOf(said: string): string | null {
  return said.trim().split(': ').at(-1) || null;
}
