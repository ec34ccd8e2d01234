// Admits a component's writes, and keeps the books on each until it has ended. An error that comes too late for its
// writer is kept, because the writer would otherwise never see it. docs/internals/protocols/disk.md, "A late error".

import { limits } from '../../model/limits.ts';
import type { DiskError } from '../../ports/disk.ts';
import type { Done } from '../block/block-device.ts';
import type { RegionSet } from '../block/region-set.ts';
import type { Assembly } from './assemble.ts';
import type { ReadTimeout } from './block-reads.ts';
import { componentError } from './errors.ts';
import type { Fencing } from './fencing.ts';
import type { WriteDone } from './write-path.ts';
import type { WritesUnderWay } from './writes-under-way.ts';

const { blockBytes } = limits;

interface Parts extends Pick<Assembly, 'badList' | 'syncs' | 'inFlight'> {
  readonly name: string;
  readonly fencing: Fencing;
  readonly writes: WritesUnderWay;
  readonly timeout: ReadTimeout | null;
}

export class AdmittedWrites {
  readonly #parts: Parts;
  /** By offset: errors of writes whose writer had timed out. The writer gets the error when it resends the write. */
  readonly #lateErrors = new Map<number, { readonly length: number; readonly error: DiskError }>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Returns the function that completes the write; null if `done` has been called already. */
  begin(
    token: string,
    offset: number,
    length: number,
    done: Done,
    dataBytes = length,
  ): WriteDone | null {
    const { name, fencing, badList, inFlight, writes, syncs, timeout } = this.#parts;
    const invalid = fencing.validate(token, offset, length);
    if (invalid !== null || length === 0) {
      done(invalid);
      return null;
    }
    const late = this.#lateErrors.get(offset);
    if (late?.length === length) {
      this.#lateErrors.delete(offset);
      done(componentError(late.error, name));
      return null;
    }
    const beganMs = timeout?.clock.now() ?? 0;
    const range = { offset, length };
    if (badList.hasFound)
      badList.listFound(Math.floor(offset / blockBytes), Math.ceil((offset + length) / blockBytes));
    inFlight.began();
    writes.began(range);
    syncs.writeBack.began(dataBytes);
    return (error, translate = componentError) => {
      writes.ended(range);
      inFlight.ended();
      if (error !== null) {
        // A writer that has timed out keeps its token until it opens the component again.
        const isLate = timeout !== null && timeout.clock.now() - beganMs >= timeout.writeMs;
        if (isLate || token !== fencing.token) this.#lateErrors.set(offset, { length, error });
      }
      if (error?.kind === 'failed') syncs.doubt();
      done(error === null ? null : translate(error, name));
      syncs.writeBack.ended(dataBytes);
    };
  }

  /** Forgets the late errors in these regions; by default in all. */
  forgetErrors(regions?: RegionSet): void {
    for (const offset of this.#lateErrors.keys())
      if (regions?.has(Math.floor(offset / limits.regionBytes)) !== false)
        this.#lateErrors.delete(offset);
  }
}
