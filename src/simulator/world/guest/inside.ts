// What the parts of a simulated guest share, and how a daemon's commands reach them.

import { HoldfastError } from '../../../model/errors.ts';
import type { Guest, GuestDisk, ServedDisk } from '../../../ports/guests.ts';
import type { Process } from '../process.ts';
import type { PathLocks } from './path-locks.ts';
import type { DiskWriter, Program, ProgramSurroundings } from './program.ts';

export interface GuestInside extends ProgramSurroundings {
  readonly process: Process;
  readonly program: Program;
  readonly guest: DiskWriter & {
    readonly state: Guest['state'];
    readonly paths: PathLocks;
    readonly diskNames: readonly string[];
    attachDisk(disk: GuestDisk, layers: readonly ServedDisk[]): Promise<void>;
    /** Calls back when the guest has flushed and closed the disk. */
    releaseDisk(name: string, done: () => void): void;
  };
}

export function assertRunning({ state }: GuestInside['guest']): void {
  if (state !== 'running') throw new HoldfastError('not-running', 'the guest is not running');
}

/** Returns a function that carries out a command of the daemon after `ms`, if the guest runs by then. */
export function commandsTo({ time, guest }: GuestInside, daemon: Process) {
  return async <Result>(ms: number, work: () => Result | Promise<Result>): Promise<Result> => {
    await time.pause(ms, daemon);
    assertRunning(guest);
    return work();
  };
}
