// The live migrations whose source is this host: admits orders, carries out each at most once, and remembers the recent
// outcomes.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import {
  type Migration,
  type MigrationOrder,
  type MigrationReason,
  withoutBandwidthLimit,
} from '../../model/ha/migration.ts';
import type { VmId } from '../../model/ids.ts';
import type { Rank } from '../../model/operations/conflicts.ts';
import { Control } from '../../model/operations/control.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import type { Migrations } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import type { Operation, RunningGuest } from '../operations/held.ts';
import type { SharedParts } from '../parts.ts';
import type { StartParts } from '../start/parts.ts';
import { type Departure, type MigratingGuest, MigrationSource, ordered } from './source.ts';

const endedKept = 100;

const rankOf: Readonly<Record<MigrationReason, Rank>> = {
  user: 'user',
  maintenance: 'evacuation',
  shutdown: 'evacuation',
  network: 'evacuation',
  rule: 'scheduled',
  failback: 'scheduled',
  balance: 'scheduled',
};

type Parts = Pick<SharedParts, 'tracker' | 'vms' | 'operations' | 'fencing'> &
  Pick<StartParts, 'admission'>;

interface Known {
  state: Migration;
  /** Null while it waits for the VM, and when it has ended. */
  source: MigrationSource | null;
  isUrgent: boolean;
  control: Control;
  readonly ended: Promise<Migration>;
}

export class OutgoingMigrations implements Migrations {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  /** By the id of the order, oldest first. */
  readonly #known = new Map<string, Known>();
  readonly #active = new Map<VmId, Known>();
  readonly #listeners: ((migration: Migration) => void)[] = [];
  #isStopping = false;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    parts.vms.onChange(() => {
      for (const { source } of this.#active.values()) source?.checkGuest();
    });
  }

  async start(order: MigrationOrder): Promise<Migration> {
    const earlier = this.#known.get(order.id);
    if (earlier !== undefined) return earlier.ended;
    const state = ordered(this.#context, order, this.#check(order));
    const onWait = (waitReason: string | null, waitTask?: string): void => {
      if (waitReason === null) return;
      this.#update(known, { ...state, waitReason, ...(waitTask !== undefined && { waitTask }) });
    };
    const known: Known = {
      state,
      source: null,
      isUrgent: false,
      control: new Control({ rank: rankOf[order.reason], task: order.id, onWait }),
      // It runs only once it is listed, because its listeners may look for it.
      ended: Promise.resolve().then(() => this.#run(known, order)),
    };
    this.#known.set(order.id, known);
    this.#active.set(order.vm, known);
    this.#forgetOld();
    return known.ended;
  }

  async cancel(vm: VmId): Promise<void> {
    const name = this.#context.storage.vm(vm)?.name ?? vm;
    const known = this.#active.get(vm);
    if (known === undefined) throw new HoldfastError('conflict', `VM ${name} is not migrating`);
    known.control.cancel('it was requested');
    await settlesWithin(this.#context.clock, this.#context.timings.leaseDurationMs, known.ended);
    const { phase, to } = known.state;
    if (phase === 'cancelled' || phase === 'failed') return;
    const why =
      phase === 'completed' ? `it already runs on ${to}` : `its lock has been offered to ${to}`;
    throw new HoldfastError('conflict', `The migration of VM ${name} cannot be cancelled: ${why}`);
  }

  hasten(id: string): void {
    const known = this.#known.get(id);
    if (known === undefined || known.state.endedAt !== null) return;
    known.isUrgent = true;
    known.source?.liftBandwidthLimit();
    const why = `the VM is cut off from its network on ${this.#context.self}`;
    this.#parts.operations.makeWayForMigration(known.state.vm, why);
  }

  list(): Migration[] {
    return [...this.#known.values()].map(({ state }) => state);
  }

  onChange(listener: (migration: Migration) => void): void {
    this.#listeners.push(listener);
  }

  stop(): void {
    this.#isStopping = true;
  }

  /** Never rejects. */
  async #run(known: Known, order: MigrationOrder): Promise<Migration> {
    const { state, control } = known;
    const parts = { ...this.#parts, onChange: (next: Migration) => this.#update(known, next) };
    try {
      return await this.#parts.operations.run(order.vm, 'migration', control, (operation) => {
        const now = known.isUrgent ? withoutBandwidthLimit(order) : order;
        const source = new MigrationSource(this.#context, parts, this.#departure(operation), now);
        known.source = source;
        operation.onCancel(({ message }) => source.cancel(message));
        return source.run();
      });
    } catch (thrown) {
      const { code, message: error } = asHoldfastError(thrown);
      const phase = code === 'stopped' ? 'cancelled' : 'failed';
      this.#update(known, { ...state, phase, error, endedAt: this.#context.clock.wallTime() });
      return known.state;
    } finally {
      // Both refer to the guest and its disks.
      known.source = null;
      known.control = new Control();
    }
  }

  #update(known: Known, state: Migration): void {
    known.state = state;
    if (state.endedAt !== null) this.#active.delete(state.vm);
    for (const listener of this.#listeners) listener(state);
  }

  /** Returns the VM's name. */
  #check({ vm, to, bandwidthBytesPerSecond = 1 }: MigrationOrder): string {
    const { self, storage } = this.#context;
    if (this.#isStopping) throw new HoldfastError('stopped', 'The daemon is stopping');
    if (!(bandwidthBytesPerSecond > 0)) {
      throw new HoldfastError('bad-request', 'The bandwidth limit must be greater than 0');
    }
    const view = storage.vm(vm);
    const entry = this.#parts.vms.get(vm);
    const name = view?.name ?? vm;
    const active = this.#active.get(vm)?.state;
    if (active !== undefined) {
      throw new HoldfastError('conflict', `VM ${name} is already migrating to ${active.to}`);
    }
    if (view === null || entry === undefined || entry.guest === null || entry.isLost) {
      throw new HoldfastError('not-running', `VM ${name} is not running on ${self}`);
    }
    if (to === self) throw new HoldfastError('bad-request', `VM ${name} already runs on ${self}`);
    return name;
  }

  #departure({ vm, name, running }: Operation): Departure {
    const { self, storage } = this.#context;
    const { entry, guest, disks } = running as RunningGuest;
    const view = storage.vm(vm);
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${name} was removed`);
    if (!canMigrate(guest)) {
      throw new HoldfastError('conflict', `The guests of ${self} cannot be migrated`);
    }
    // Changes to disks take effect at once, so these come from the current record.
    const spec = {
      ...(this.#parts.vms.spec(entry) ?? view.activeSpec),
      name,
      disks: view.spec.disks,
    };
    return { entry, guest, disks, spec };
  }

  #forgetOld(): void {
    for (const [id, { state }] of this.#known) {
      if (this.#known.size <= endedKept + this.#active.size) return;
      if (state.endedAt !== null) this.#known.delete(id);
    }
  }
}

function canMigrate(guest: Guest): guest is MigratingGuest {
  return guest.migrate !== undefined && guest.machineState !== undefined;
}
