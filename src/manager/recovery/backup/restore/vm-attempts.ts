// The attempts to restore one VM of a cluster. The next attempt begins only when the directory shows that the last one has left
// nothing. See docs/internals/protocols/cluster-restore.md.

import { asHoldfastError, type ErrorCode, HoldfastError } from '../../../../model/errors.ts';
import type { HostId, VmId } from '../../../../model/ids.ts';
import type { Control } from '../../../../model/operations/control.ts';
import { pause } from '../../../../ports/clock.ts';
import type { RestoreTaskResult } from '../../../../schema/backup/results.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { isOnline } from '../../../services/vm/views.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { Delegation } from './delegation.ts';
import type { HostSlots, Slot } from './host-slots.ts';
import type { Order } from './new-vm.ts';

const maxAttempts = 3;
/** For the hosts to notice a failure, and for devices to report the space that a failed restore has freed. */
const retryMs = 8000;
/** For the removal of a VM whose creator has gone. */
const cleanupMs = 180_000;

/** Another host, or a later moment, may do better. */
const passing: readonly ErrorCode[] = [
  ...(['outcome-unknown', 'timeout', 'unreachable', 'stopped', 'rate-limited'] as const),
  ...(['inaccessible', 'disk-error', 'fenced', 'conflict', 'policy-unsatisfiable'] as const),
  ...(['repository-unusable', 'wrong-key', 'storage-unavailable', 'storage-refused'] as const),
];

export interface SharedByAttempts {
  readonly context: ManagerContext;
  readonly delegation: Delegation;
  readonly slots: HostSlots;
  readonly control: Control;
  readonly user: string | null;
}

export interface WantedVm {
  readonly order: Order;
  readonly rank: number;
  /** The ready VM that is this one, if the cluster has it. */
  present(): VmId | null;
  /** Lets the next VM begin. */
  passTurn(): void;
  /** `percent` is null while the VM waits. */
  report(text: string, percent: number | null): void;
}

/** `result` is null if the host has not lived to report it. Without `host`, another request has restored the VM. */
export type Restored =
  | { readonly vm: VmId; readonly host?: undefined }
  | {
      readonly vm: VmId;
      readonly host: HostId;
      readonly task: string;
      readonly result: RestoreTaskResult | null;
    };

export class VmAttempts {
  readonly #shared: SharedByAttempts;
  readonly #wanted: WantedVm;
  readonly #avoids = new Set<HostId>();
  #slot: Slot | null = null;
  #isAlone = false;
  #failures = 0;
  #task = '';
  /** By the last attempt that has got so far. */
  #created: { readonly vm: VmId; readonly host: HostId } | null = null;

  constructor(shared: SharedByAttempts, wanted: WantedVm) {
    this.#shared = shared;
    this.#wanted = wanted;
  }

  async run(): Promise<Restored> {
    const { slots, control } = this.#shared;
    try {
      for (let failure: HoldfastError | null = null; ;) {
        await this.#untilNameIsSettled();
        const found = this.#found();
        if (found !== null) return found;
        if (failure !== null) throw failure;
        const wish = { rank: this.#wanted.rank, avoids: this.#avoids, isAlone: this.#isAlone };
        this.#slot = await slots.take(wish, this.#slot);
        if (this.#unfinished() !== undefined || this.#found() !== null) continue;
        try {
          return await this.#attempt(this.#slot.host);
        } catch (cause) {
          control.assertWanted();
          failure = await this.#finalOf(asHoldfastError(cause), this.#slot);
        }
      }
    } finally {
      slots.release(this.#slot);
    }
  }

  async #attempt(host: HostId): Promise<Restored> {
    const { delegation, control, user } = this.#shared;
    const wanted = this.#wanted;
    const { order } = wanted;
    const result = await delegation.run({
      ...{ host, order, user, control },
      onCreated: (vm) => {
        this.#created = { vm, host };
        // The next VM is placed, and counted against its quota, with this one in view. A live one waits for the start.
        if (!order.isLive) wanted.passTurn();
      },
      onState: ({ id, progress: { percent } }) => {
        this.#task = id;
        wanted.report(`on ${host}`, percent ?? 0);
      },
    });
    return { vm: result.vm as VmId, host, task: this.#task, result };
  }

  /** Returns the error if it is final, and otherwise prepares the next attempt. The slot is kept meanwhile. */
  async #finalOf(error: HoldfastError, slot: Slot): Promise<HoldfastError | null> {
    const { context, slots } = this.#shared;
    const { code, details } = error;
    const lacksSpace = code === 'disk-full' || code === 'no-capacity';
    const mayPass =
      details?.kind === 'being-created' ||
      (passing.includes(code) && details?.kind !== 'cancelled-by-user');
    if (!lacksSpace && !mayPass) return error;
    this.#wanted.report('waits', null);
    if (mayPass) {
      this.#avoids.add(slot.host);
      slots.doubt(slot.host);
      if (++this.#failures >= maxAttempts) return error;
      // Another host may see more of a split network, and can be asked at once.
      if (code === 'policy-unsatisfiable') return null;
      this.#wanted.passTurn();
    } else if (!slot.wasShared) {
      if (code === 'disk-full') await pause(context.clock, retryMs);
      return error;
    } else {
      // A full device stops all restores that write to it, although some of them would fit.
      this.#isAlone = true;
      const wish = { rank: this.#wanted.rank, avoids: this.#avoids, isAlone: true };
      this.#slot = await slots.take(wish, slot);
    }
    await pause(context.clock, retryMs);
    return null;
  }

  #found(): Restored | null {
    const created = this.#created;
    if (created !== null && this.#shared.context.storage.vm(created.vm)?.lifecycle === 'ready')
      return { ...created, task: this.#task, result: null };
    const vm = this.#wanted.present();
    return vm === null ? null : { vm };
  }

  #unfinished(): VmView | undefined {
    return this.#shared.context.storage
      .vmsNamed(this.#wanted.order.copy.request.name)
      .find(({ lifecycle }) => lifecycle !== 'ready');
  }

  /** An unfinished VM of this name, of an earlier attempt or another request, becomes ready or is removed. */
  async #untilNameIsSettled(): Promise<void> {
    const { context, control } = this.#shared;
    const { clock, ha, tasks } = context;
    let workedAtMs = clock.now();
    for (let other = this.#unfinished(); other !== undefined; other = this.#unfinished()) {
      const { name, lifecycle, lock, accessible } = other;
      const creator = ha.hosts().find(({ host }) => host === lock.holder);
      const isAtWork = lifecycle === 'creating' && accessible.accessible;
      if (isAtWork && creator !== undefined && isOnline(creator)) workedAtMs = clock.now();
      if (clock.now() - workedAtMs > cleanupMs) {
        const why = accessible.accessible ? '' : `: ${accessible.text}`;
        const text = `An unfinished VM ${name} is in the way, and could not be removed yet${why}`;
        throw new HoldfastError('conflict', text);
      }
      this.#wanted.passTurn();
      this.#wanted.report('waits for an unfinished VM of its name', null);
      await tasks.pause();
      control.assertWanted();
    }
  }
}
