// Reports a user's power-off to the master. In the product this is part of the change that releases the lock, on the
// VM's own object, so no restart can overlook it. A file is a separate object. So the agent reports to its master and
// retries until the state is written; the master keeps it in memory at once and then writes it. Reports that are
// unwritten when a host stops are lost.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { ProtectionState } from '../../model/ha/protection.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import { noPayload } from '../../peer/frame.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { StrategyMessages } from './messages.ts';
import type { PeriodicTasks } from './periodic-tasks.ts';
import type { States } from './protection-file.ts';
import type { Shared } from './shared.ts';

const retryMs = 1000;
/** Longer than a change of a record takes with all its retries. */
const timeoutMs = 10_000;

interface PowerOffOptions {
  readonly self: HostId;
  readonly peer: Peer;
  readonly master: () => HostId | null;
  readonly write: (vm: VmId, state: ProtectionState) => Promise<void>;
  readonly onNoted: (vms: readonly VmId[]) => void;
  readonly tasks: PeriodicTasks;
  readonly shared: Shared;
}

export class PowerOffReports {
  readonly #options: PowerOffOptions;
  readonly #peer: TypedPeer<StrategyMessages>;
  /** On an agent: power-offs that are not confirmed as written. */
  readonly #pending = new Map<VmId, { readonly state: ProtectionState; inFlight: boolean }>();
  /** On a master: power-offs that were reported and could not be written yet. */
  readonly #noted = new Map<VmId, ProtectionState>();

  constructor(options: PowerOffOptions) {
    this.#options = options;
    this.#peer = typedPeer<StrategyMessages>(options.peer);
    const { tasks, shared } = options;
    this.#peer.on('strategy.switchedOff', (_from, { vm, state }, _payload, reply) => {
      this.#note(vm, state).then(
        () => reply.ok(null),
        (error: unknown) => reply.fail(asHoldfastError(error)),
      );
    });
    tasks.every(retryMs, () => {
      for (const vm of this.#pending.keys()) this.#report(vm);
    });
    tasks.atEnd(() => {
      shared.counters.protectionUpdatesLost += this.#pending.size;
    });
  }

  noted(): States {
    return this.#noted;
  }

  switchedOff(vm: VmId, state: ProtectionState): void {
    this.#pending.set(vm, { state, inFlight: false });
    this.#report(vm);
  }

  poweredOn(vm: VmId, epoch: Epoch): void {
    if ((this.#pending.get(vm)?.state.epoch ?? epoch) < epoch) this.#pending.delete(vm);
  }

  abdicated(): void {
    this.#noted.clear(); // the agents report to the next master
  }

  #report(vm: VmId): void {
    const { master } = this.#options;
    const pending = this.#pending.get(vm);
    const to = master();
    if (pending === undefined || pending.inFlight || to === null) return;
    pending.inFlight = true;
    const body = { vm, state: pending.state };
    this.#peer.request(to, 'strategy.switchedOff', body, noPayload, timeoutMs, (error) => {
      pending.inFlight = false;
      const isDone = error === null || error.code === 'conflict'; // the file has a newer entry
      if (isDone && this.#pending.get(vm) === pending) this.#pending.delete(vm);
    });
  }

  async #note(vm: VmId, state: ProtectionState): Promise<void> {
    const { self, master, write, onNoted } = this.#options;
    if (master() !== self) throw new HoldfastError('no-master', `${self} is not the master`);
    this.#noted.set(vm, state);
    onNoted([vm]);
    try {
      await write(vm, state);
    } catch (error) {
      if (asHoldfastError(error).code !== 'conflict') throw error; // it remains noted
    }
    if (this.#noted.get(vm) === state) this.#noted.delete(vm);
  }
}
