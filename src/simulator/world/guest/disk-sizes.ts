// The sizes that a simulated guest sees. Like QEMU, it learns that of an NBD export only when it connects.

import { HoldfastError } from '../../../model/errors.ts';
import type { GuestDiskSizes } from '../../../ports/guests.ts';
import type { Process } from '../process.ts';
import { NbdClient } from './nbd-client.ts';
import { numberOf, type Program, type ProgramSurroundings } from './program.ts';

const reconnectMs = 300;

export class VirtualDiskSizes {
  readonly #with: ProgramSurroundings;
  readonly #program: Program;
  readonly #grown = new Map<string, number>();

  constructor(surroundings: ProgramSurroundings, program: Program) {
    this.#with = surroundings;
    this.#program = program;
  }

  sizeOf(disk: string): number {
    const atStart = this.#nbd(disk)?.firstSizeBytes ?? this.#program.firstSizeOf(numberOf(disk));
    return this.#grown.get(disk) ?? atStart ?? 0;
  }

  /** The guest has released the disk. */
  forget(disk: string): void {
    this.#grown.delete(disk);
  }

  seenBy(daemon: Process, isRunning: () => boolean): GuestDiskSizes {
    const after = async <Result>(ms: number, work: () => Result): Promise<Result> => {
      await new Promise<void>((resolve) => this.#with.time.after(ms, resolve, daemon));
      if (!isRunning()) throw new HoldfastError('not-running', 'the guest is not running');
      return work();
    };
    return {
      sizeOf: (disk) => after(0.1, () => this.sizeOf(disk)),
      grow: (disk, sizeBytes, isServed) =>
        after(isServed ? reconnectMs : 1, () => {
          if ((this.#nbd(disk)?.sizeBytes ?? sizeBytes) < sizeBytes) {
            throw new HoldfastError('timeout', 'the guest has not reconnected');
          }
          this.#grown.set(disk, Math.max(sizeBytes, this.sizeOf(disk)));
        }),
    };
  }

  #nbd(disk: string): NbdClient | null {
    const client = this.#program.clientOf(numberOf(disk));
    return client instanceof NbdClient ? client : null;
  }
}
