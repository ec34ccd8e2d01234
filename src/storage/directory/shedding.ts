// Decides when a store sheds its mixed ids: those that releases before 0.8.0 kept of every removed object, millions at a site
// with standby VMs. See docs/internals/protocols/register.md, "Mixed ids".

import { objectId } from '../../model/ids.ts';
import type { DirectoryParts } from './parts.ts';

/** A smaller set costs a start less than 5 MiB and 50 ms, and is kept: it also keeps a removed VM from being listed. */
export const maxMixedIds = 50_000;
/** Among the ids of removed VMs, it says that some store has shed. */
const notice = objectId('mixed-ids-are-shed');

type SheddingOptions = Pick<DirectoryParts, 'self' | 'log' | 'registers' | 'sync' | 'members'>;

export class Shedding {
  readonly #options: SheddingOptions;
  /** The first look sheds nothing: changes that have named a voter without the mark must have ended. */
  #hasLooked = false;
  #isBusy = false;

  constructor(options: SheddingOptions) {
    this.#options = options;
  }

  /** To be called once in each `tombstoneInterval`. */
  look(): void {
    const { self, log, registers, sync, members } = this.#options;
    const { vms, mixed } = registers.forgotten;
    const isFirstLook = !this.#hasLooked;
    this.#hasLooked = true;
    if (mixed.isShed) return this.#tellOthers();
    if (isFirstLook || this.#isBusy || (mixed.size <= maxMixedIds && !vms.has(notice))) return;
    if (!members().every((host) => host === self || sync.isCaughtUp(host))) return;
    const count = mixed.size;
    this.#isBusy = true;
    registers
      .shedMixedIds()
      .then(
        () => {
          log.info(`dropped the ids of ${count} removed objects`);
          this.#tellOthers();
        },
        (error: unknown) => log.debug(`the ids of removed objects stay for now: ${String(error)}`),
      )
      .finally(() => {
        this.#isBusy = false;
      });
  }

  #tellOthers(): void {
    // If the entry is lost, the first look after the next start repeats it.
    this.#options.registers.addForgotten('vms', [notice], () => {});
  }
}
