// The live migrations whose source is this host: admits orders, carries out each at most once, and remembers the recent
// outcomes.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { Migration, MigrationOrder } from '../../model/operations/migration.ts';
import type { Guest } from '../../ports/guests.ts';
import type { Migrations } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import { pendingResize } from '../disk-resize/resizer.ts';
import type { Fencing } from '../fencing.ts';
import type { LocalVms } from '../local-vms.ts';
import { type Departure, type MigratingGuest, MigrationSource } from './source.ts';
import { atMost } from './waiting.ts';

const endedKept = 100;

interface Known {
  readonly source: MigrationSource;
  readonly ended: Promise<Migration>;
}

export class OutgoingMigrations implements Migrations {
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #fencing: Fencing;
  /** By the id of the order, oldest first. */
  readonly #known = new Map<string, Known>();
  readonly #active = new Map<VmId, Known>();
  readonly #listeners: ((migration: Migration) => void)[] = [];
  #isStopping = false;

  constructor(context: RunnerContext, vms: LocalVms, fencing: Fencing) {
    this.#context = context;
    this.#vms = vms;
    this.#fencing = fencing;
    vms.onChange(() => {
      for (const { source } of this.#active.values()) source.checkGuest();
    });
  }

  async start(order: MigrationOrder): Promise<Migration> {
    const earlier = this.#known.get(order.id);
    if (earlier !== undefined) return earlier.ended;
    const onChange = (migration: Migration) => {
      if (migration.endedAt !== null) this.#active.delete(order.vm);
      for (const listener of this.#listeners) listener(migration);
    };
    const parts = { vms: this.#vms, fencing: this.#fencing, onChange };
    const source = new MigrationSource(this.#context, parts, this.#admit(order), order);
    // It runs only once it is listed, because its listeners may look for it.
    const known = { source, ended: Promise.resolve().then(() => source.run()) };
    this.#known.set(order.id, known);
    this.#active.set(order.vm, known);
    this.#forgetOld();
    return known.ended;
  }

  async cancel(vm: VmId): Promise<void> {
    const name = this.#context.storage.vm(vm)?.name ?? vm;
    const known = this.#active.get(vm);
    if (known === undefined) throw new HoldfastError('conflict', `VM ${name} is not migrating`);
    await this.#cancel(known, 'it was requested');
    const { phase, to } = known.source.state;
    if (phase === 'cancelled' || phase === 'failed') return;
    const why =
      phase === 'completed' ? `it already runs on ${to}` : `its lock has been offered to ${to}`;
    throw new HoldfastError('conflict', `The migration of VM ${name} cannot be cancelled: ${why}`);
  }

  list(): Migration[] {
    return [...this.#known.values()].map(({ source }) => source.state);
  }

  onChange(listener: (migration: Migration) => void): void {
    this.#listeners.push(listener);
  }

  /** Cancels the VM's migration, and waits for its end for a limited time. Undefined if there is none. */
  interrupt(vm: VmId, why: string): Promise<void> | undefined {
    const known = this.#active.get(vm);
    return known === undefined ? undefined : this.#cancel(known, why);
  }

  async interruptAll(why: string): Promise<void> {
    await Promise.all([...this.#active.values()].map((known) => this.#cancel(known, why)));
  }

  /** The stream ends with the daemon, and no guest is to be left with its processors stopped. */
  stop(): Promise<void> {
    this.#isStopping = true;
    return this.interruptAll(`the daemon of ${this.#context.self} is stopping`);
  }

  #cancel({ source, ended }: Known, why: string): Promise<void> {
    const { clock, timings } = this.#context;
    source.cancel(why);
    return atMost(clock, timings.leaseDurationMs, ended);
  }

  #admit({ vm, to, bandwidthBytesPerSecond = 1 }: MigrationOrder): Departure {
    const { self, storage, requireLevel } = this.#context;
    requireLevel(2, 'Live migration');
    if (this.#isStopping) throw new HoldfastError('stopped', 'The daemon is stopping');
    if (!(bandwidthBytesPerSecond > 0)) {
      throw new HoldfastError('bad-request', 'The bandwidth limit must be greater than 0');
    }
    const view = storage.vm(vm);
    const entry = this.#vms.get(vm);
    const name = view?.name ?? vm;
    const active = this.#active.get(vm)?.source.state;
    if (active !== undefined) {
      throw new HoldfastError('conflict', `VM ${name} is already migrating to ${active.to}`);
    }
    if (view === null || entry === undefined || entry.guest === null || entry.isLost) {
      throw new HoldfastError('not-running', `VM ${name} is not running on ${self}`);
    }
    if (to === self) throw new HoldfastError('bad-request', `VM ${name} already runs on ${self}`);
    const { guest, disks, life } = entry;
    if (!life.is('running') || guest.state !== 'running' || disks === null) {
      const waiting = disks === null ? 'waiting for its disks' : guest.state;
      const state = life.is('running') ? waiting : life.state;
      throw new HoldfastError('conflict', `VM ${name} is ${state} on ${self}`);
    }
    if (entry.isSavingMemory) {
      throw new HoldfastError('conflict', `The memory of VM ${name} is being saved`);
    }
    // Only then are the guest's chains known to be those of the record.
    const isAgreed = (view.spec.snapshots ?? []).every(
      ({ state }) => state === 'ready' || (state === 'removing' && !entry.isMovingDisk),
    );
    if (!isAgreed || guest.layers?.unsettled) {
      throw new HoldfastError('conflict', `A snapshot of VM ${name} is being created or removed`);
    }
    if (entry.diskWork !== undefined) {
      throw new HoldfastError('conflict', `VM ${name} cannot migrate now: ${entry.diskWork}`);
    }
    if (entry.isMovingDisk || guest.mirror?.last?.isSettled === false) {
      throw new HoldfastError('conflict', `A disk of VM ${name} is being moved, added or removed`);
    }
    // The target would have the new size from the start, and so never tell the guest.
    const resized = pendingResize(this.#context.storage, entry.vm)?.disk;
    if (entry.isResizingDisk || (resized !== undefined && !view.detached.includes(resized))) {
      throw new HoldfastError('conflict', `A disk of VM ${name} is being resized`);
    }
    if (!canMigrate(guest)) {
      throw new HoldfastError('conflict', `The guests of ${self} cannot be migrated`);
    }
    // Changes to disks take effect at once, so these come from the current record.
    const spec = { ...(this.#vms.spec(entry) ?? view.activeSpec), name, disks: view.spec.disks };
    return { entry, guest, disks, spec };
  }

  #forgetOld(): void {
    for (const [id, { source }] of this.#known) {
      if (this.#known.size <= endedKept + this.#active.size) return;
      if (source.state.endedAt !== null) this.#known.delete(id);
    }
  }
}

function canMigrate(guest: Guest): guest is MigratingGuest {
  return guest.migrate !== undefined && guest.machineState !== undefined;
}
