// Prepares the takeover of a VM whose quorum needs a far witness, while the failed host's lease runs out. It reads each of
// the VM's records through its register, which leaves this host with the promises for the next change. The start then saves
// a round trip for the lock and one for the disks, and sends patches instead of whole records.
//
// A read changes no record and ends no lock. But it gives the record a new ballot, with which an outdated one would replace
// the current one in all directories. So it obeys the same refusal as a change.

import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId, VmId } from '../../model/ids.ts';
import { type ObjectRecord, votingOf } from '../../model/record.ts';
import type { Directory } from '../directory/directory.ts';
import type { Registers } from '../register/registers.ts';

/** The first starts wait behind the reads that are in flight. */
const vmsAtOnce = 24;

/** Why this host must not change the object now; null if it may. */
type Refusal = (known: ObjectRecord) => HoldfastError | null;

export class Takeovers {
  readonly #directory: Directory;
  readonly #registers: Pick<Registers, 'change'>;
  readonly #refusal: Refusal;
  readonly #queued = new Set<VmId>();
  #running = 0;

  constructor(directory: Directory, registers: Pick<Registers, 'change'>, refusal: Refusal) {
    this.#directory = directory;
    this.#registers = registers;
    this.#refusal = refusal;
  }

  prepare(vm: VmId): void {
    this.#queued.add(vm);
    this.#advance();
  }

  /** The start has begun. */
  cancel(vm: VmId): void {
    this.#queued.delete(vm);
  }

  #advance(): void {
    for (const vm of this.#queued) {
      if (this.#running >= vmsAtOnce) return;
      this.#queued.delete(vm);
      const record = this.#directory.namespace(vm);
      if (record === null) continue;
      this.#running += 1;
      void Promise.all([record.id, ...record.disks].map((it) => this.#read(it))).then(() => {
        this.#running -= 1;
        this.#advance();
      });
    }
  }

  /** Never rejects: after a failure the start prepares for itself. */
  #read(object: ObjectId): Promise<unknown> {
    const known = this.#directory.get(object)?.record;
    if (known === undefined || this.#refusal(known) !== null) return Promise.resolve();
    return new Promise((resolve) =>
      this.#registers.change(
        { object, voting: votingOf(known), known },
        (current) => (current === null ? { refuse: unknown(object) } : { write: current }),
        { renew: true },
        resolve,
      ),
    );
  }
}

const unknown = (object: ObjectId) =>
  new HoldfastError('unknown-vm', `Object ${object} has no record`);
