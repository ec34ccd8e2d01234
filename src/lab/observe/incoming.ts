// Tells when a process that was started to receive a migration, or with its processors stopped, becomes an instance of its VM. Until then its processors
// have never run, and the kernel does not show that. Either of two signs is enough: the guest prints on its console, or
// its host has recorded the activation, which it does before it starts the processors.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { readOrNull } from '../infra/processes.ts';

export function isIncoming(args: readonly string[]): boolean {
  return args.includes('-incoming') || args.includes('--incoming');
}

export function startsStopped(args: readonly string[]): boolean {
  return args.includes('-S') || args.includes('--wait-for');
}

export class IncomingGuest {
  readonly #folder: string;
  /** The console may still have the output of an earlier guest. */
  #consoleBytes = Number.POSITIVE_INFINITY;

  /** `folder`: the guest's run directory. */
  constructor(folder: string) {
    this.#folder = folder;
  }

  hasRun(): boolean {
    const before = this.#consoleBytes;
    const console = statSync(join(this.#folder, 'serial.log'), { throwIfNoEntry: false });
    this.#consoleBytes = console?.size ?? 0;
    if (this.#consoleBytes > before) return true;
    const launch = readOrNull(join(this.#folder, 'launch.json'));
    return launch !== null && !/"migration":\s*"incoming"/.test(launch);
  }
}
