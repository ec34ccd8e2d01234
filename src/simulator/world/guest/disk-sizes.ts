// The sizes that a simulated guest sees. Like QEMU, it learns that of an NBD export only when it connects.

import { HoldfastError } from '../../../model/errors.ts';
import { diskOffsetAt } from '../../../model/storage/overlay-layout.ts';
import type { GuestDiskSizes } from '../../../ports/guests.ts';
import { Chain } from '../layers/chain.ts';
import type { Process } from '../process.ts';
import { commandsTo, type GuestInside } from './inside.ts';
import { NbdClient } from './nbd-client.ts';
import { numberOf } from './program.ts';

const reconnectMs = 300;

export class VirtualDiskSizes {
  readonly #with: GuestInside;
  readonly #grown = new Map<string, number>();

  constructor(inside: GuestInside) {
    this.#with = inside;
  }

  sizeOf(disk: string): number {
    const client = this.#with.program.clientOf(numberOf(disk));
    const top = client instanceof Chain ? client.links.at(-1)?.client : undefined;
    // The disk may be larger than its base.
    if (top instanceof NbdClient && top.firstSizeBytes && !this.#grown.has(disk))
      this.#grown.set(disk, diskOffsetAt(top.firstSizeBytes));
    const atStart =
      this.#nbd(disk)?.firstSizeBytes ?? this.#with.program.firstSizeOf(numberOf(disk));
    return this.#grown.get(disk) ?? atStart ?? 0;
  }

  /** The guest has released the disk. */
  forget(disk: string): void {
    this.#grown.delete(disk);
  }

  seenBy(daemon: Process): GuestDiskSizes {
    const after = commandsTo(this.#with, daemon);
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
    const client = this.#with.program.clientOf(numberOf(disk));
    return client instanceof NbdClient ? client : null;
  }
}
