// What this host has of VMs. Each VM has one entry, from the start of its guest until nothing is left of it, with the
// lock's epoch, the guest and the disks. Each VM has its own queue of steps, so that no step waits for another VM, and
// two steps of one VM never overlap.

import type { Epoch, VmId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import { type GuestState, pathDisks, type VmSpec } from '../model/vm/vm.ts';
import type { Clock } from '../ports/clock.ts';
import type { DiskActivity, Guest, GuestDriver } from '../ports/guests.ts';
import type { Log } from '../ports/log.ts';
import type { OpenDisks, Storage } from '../storage/api/storage.ts';
import type { Emit } from '../telemetry/event-log.ts';
import type { RunningVm } from './api.ts';
import { activityOf, type GuestWatch, watchGuest } from './guest-watch.ts';
import { LifeCycle } from './life-cycle.ts';

export interface LocalVm extends GuestWatch {
  readonly vm: VmId;
  readonly name: string;
  epoch: Epoch;
  readonly life: LifeCycle;
  /** The specification that the guest runs with; null until the directory shows it. Later changes are not in it. */
  spec: VmSpec | null;
  guest: Guest | null;
  /** IP addresses that the guest agent reported last. */
  addresses: readonly string[];
  disks: OpenDisks | null;
  /** The last attempt to open the disks of a guest that was found at the daemon's start. */
  opening: Promise<void>;
  /** The guest was found at the daemon's start; its disks are opened when its lease is valid. */
  reopening: boolean;
  /** Why the disks could not be opened at the last attempt; null: they could, or there was none. */
  notReopened: string | null;
  /** This host has lost the lock: whatever is in progress here ends. */
  isLost: boolean;
  /** A disk has lost acknowledged writes while the guest was being started. */
  hasLostWrites: boolean;
  /** Tells the store that the guest has been paused since its lease lapsed last. */
  stoodStill: () => void;
  onExit: (() => void) | null;
  /** The VM's row in the list of running VMs, kept until something in it changes. */
  row: RunningVm | null;
  /** The end of the VM's queue of steps. */
  steps: Promise<void>;
}

export type LocalVms = ReturnType<typeof createLocalVms>;

export function createLocalVms(options: {
  readonly storage: Storage;
  readonly guests: GuestDriver;
  readonly clock: Clock;
  readonly log: Log;
  readonly timings: Timings;
  readonly emit: Emit;
}) {
  const { storage, guests, clock, log, emit } = options;
  const entries = new Map<VmId, LocalVm>();
  const listeners: (() => void)[] = [];
  let isClosed = false;
  /** The rows of all VMs, kept until one changes: HA asks for them many times in each turn. */
  let list: readonly RunningVm[] | null = null;

  function tell(): void {
    list = null;
    for (const listener of listeners) listener();
  }

  function changed(entry: LocalVm): void {
    entry.row = null;
    tell();
  }

  /** Sets the epoch of the lock that the VM has now. Listeners hear of it with the next change of anything. */
  function setEpoch(entry: LocalVm, epoch: Epoch): void {
    entry.epoch = epoch;
    entry.row = null;
    list = null;
  }

  /** Queues a step of one VM. If the step throws, no other VM is affected: the error is logged once, and the step is
   * tried again. */
  function step(entry: LocalVm, what: string, action: () => Promise<void>, told = ''): void {
    entry.steps = entry.steps.then(action).catch((error: unknown) => {
      const text = `${entry.name}: ${what} failed, and is tried again: ${String(error)}`;
      if (text !== told) log.error(text, { vm: entry.vm });
      clock.after(options.timings.resyncRetryMs, () => {
        if (!isClosed && entries.get(entry.vm) === entry) step(entry, what, action, text);
      });
    });
  }

  /** Returns the VM's specification, which is kept here because the list of running VMs is made often: with every
   * change of any VM's state. */
  function spec(entry: LocalVm): VmSpec | null {
    entry.spec ??= storage.vm(entry.vm)?.activeSpec ?? null;
    return entry.spec;
  }

  function rowOf(entry: LocalVm): RunningVm {
    if (entry.row !== null) return entry.row;
    const { vm, name, epoch, life, heartbeat, hang } = entry;
    const known = spec(entry);
    const row: RunningVm = {
      ...{ vm, name, epoch, state: life.state, hung: hang.hangs },
      ...{ ready: heartbeat.isReady, wasHeard: heartbeat.wasHeard },
      cpus: known?.cpus ?? 1,
      memoryBytes: known?.memoryBytes ?? 0,
      ...(entry.addresses.length === 0 ? {} : { addresses: entry.addresses }),
    };
    // A row without a specification is not kept: when the directory shows the specification, nothing changes here that
    // would renew the row.
    if (known !== null) entry.row = row;
    return row;
  }

  function usedMemory(): number {
    let sum = 0;
    for (const entry of entries.values()) sum += spec(entry)?.memoryBytes ?? 0;
    return sum;
  }

  function newEntry(vm: VmId, name: string, epoch: Epoch, state: GuestState): LocalVm {
    const noted = () => changed(entry);
    const life = new LifeCycle(name, state, log, noted);
    // The VM may be renamed while it runs.
    const named = {
      vm,
      get name() {
        return storage.vm(vm)?.name ?? name;
      },
    };
    const watch = watchGuest({
      ...{ clock, emit, changed: noted, timings: options.timings, vm: named },
      isRunning: () => life.is('running'),
      activity: () => activity(entry),
    });
    const entry: LocalVm = {
      ...{ vm, epoch, life, ...watch },
      get name() {
        return named.name;
      },
      spec: null,
      guest: null,
      addresses: [],
      disks: null,
      opening: Promise.resolve(),
      reopening: false,
      notReopened: null,
      isLost: false,
      hasLostWrites: false,
      stoodStill: () => {},
      onExit: null,
      row: null,
      steps: Promise.resolve(),
    };
    return entry;
  }

  async function activity(entry: LocalVm): Promise<DiskActivity | null> {
    const { guest, disks, life } = entry;
    const known = spec(entry);
    if (guest === null || disks === null || known === null || !life.is('running')) return null;
    return activityOf(guest, disks, pathDisks(known.disks), guests);
  }

  async function end(entry: LocalVm): Promise<void> {
    await entry.guest?.kill();
    entry.guest = null;
    await closeDisks(entry);
  }

  async function closeDisks(entry: LocalVm): Promise<void> {
    await entry.opening.catch(() => undefined);
    const { disks } = entry;
    entry.disks = null;
    await disks?.close();
  }

  /** Removes the entry. It must stay until the lock and the disks are dealt with, so that nothing starts in between. */
  function forget(entry: LocalVm): void {
    entry.heartbeat.end();
    entry.hang.stop(); // that it hung goes with it: it is the last that was seen of it
    if (entries.get(entry.vm) === entry) entries.delete(entry.vm);
    changed(entry);
  }

  /** Whether only remains of the VM are left here, while another host has its lock. They must not be reported as the
   * VM, or nobody would notice if the newer guest were gone. */
  function isOthers({ isLost, life }: LocalVm): boolean {
    return isLost && life.is('starting', 'stopping');
  }

  return {
    entries,
    newEntry,
    changed,
    setEpoch,
    tell,
    step,
    spec,
    usedMemory,
    end,
    closeDisks,
    forget,
    isOthers,
    onChange: (listener: () => void) => void listeners.push(listener),
    rows(): readonly RunningVm[] {
      if (list !== null) return list;
      const all = [...entries.values()].filter((entry) => !isOthers(entry));
      const rows = all.map(rowOf);
      if (all.every((entry) => entry.row !== null)) list = rows;
      return rows;
    },
    get isClosed(): boolean {
      return isClosed;
    },
    /** Must be called when the daemon ends: from then on, failed steps are not tried again. */
    close(): void {
      isClosed = true;
    },
  };
}
