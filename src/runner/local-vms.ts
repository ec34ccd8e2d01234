// The table of this host's VMs. A VM has one entry, from the beginning of its start until nothing is left of it, with
// the lock's epoch, the guest and the disks. Each entry has its own queue of steps, so that no step waits for another
// VM, and two steps of one VM never overlap.

import { type HoldfastError } from '../model/errors.ts';
import { type Room, roomOf, type Sizing, sizingOf } from '../model/ha/footprint.ts';
import type { Epoch, HostId, VmId } from '../model/ids.ts';
import type { OperationRule } from '../model/operations/conflicts.ts';
import { asksForDevices } from '../model/passthrough/counts.ts';
import { settingsOf } from '../model/passthrough/requests.ts';
import { Mutex } from '../model/primitives/mutex.ts';
import { sum } from '../model/primitives/totals.ts';
import { liveRestoreOf } from '../model/vm/snapshot.ts';
import { type GuestState, type VmSpec } from '../model/vm/vm.ts';
import type { Timer } from '../ports/clock.ts';
import { type DiskActivity, type Guest, type ServedDisk } from '../ports/guests.ts';
import { isBug } from '../ports/job-failures.ts';
import type { OpenDisks } from '../storage/api/storage.ts';
import type { IncomingVm, RunningVm } from './api.ts';
import type { RunnerContext } from './context.ts';
import type { CpuShareSync } from './devices/cpu-share-sync.ts';
import type { DeviceSync } from './devices/device-sync.ts';
import { activityOf, type GuestWatch, watchGuest } from './guest-watch.ts';
import { LifeCycle } from './life-cycle.ts';
import { ServiceWatch } from './service/service-watch.ts';
import type { StartCancellation } from './start-cancellation.ts';

interface Relay {
  readonly disk: string;
  readonly base?: ServedBase;
  close(): Promise<void>;
}

/** See `ImageBase`. */
export interface ServedBase {
  readonly served: ServedDisk;
  readonly failure: HoldfastError | null;
  attach(locked: Pick<LocalVm, 'vm' | 'name' | 'epoch'>): void;
  settle(): Promise<void>;
  activity(): DiskActivity;
  close(): Promise<void>;
}

/** The requests to all that the daemon serves as the guest's objects, or below its layers. */
export function servedActivity({ disks, relays }: LocalVm): DiskActivity {
  const all = [disks, ...[...relays.values()].map(({ base }) => base)].flatMap(
    (one) => one?.activity() ?? [],
  );
  return {
    requests: sum(all.map(({ requests }) => requests)),
    inFlight: sum(all.map(({ inFlight }) => inFlight)),
  };
}

export interface LocalVm extends GuestWatch {
  readonly vm: VmId;
  readonly name: string;
  /** 0 until the lock is taken. */
  epoch: Epoch;
  readonly life: LifeCycle;
  readonly service: ServiceWatch;
  /** The specification that the guest runs with; null until the directory shows it. Later changes are not in it. */
  spec: VmSpec | null;
  guest: Guest | null;
  /** `clean`: the guest has shut down by itself, so it has no I/O in flight. Null until it ends. */
  exit: 'clean' | 'killed' | null;
  /** `Guest.isDrained` of the guest that it had. */
  wasDrained: boolean;
  /** IP addresses that the guest agent reported last. */
  addresses: readonly string[];
  disks: OpenDisks | null;
  /** Cancels the start that created this entry; null if no start did. */
  start: StartCancellation | null;
  /** The last attempt to open the disks of an adopted guest. */
  reopening: Promise<void>;
  /** Why that attempt failed; null: it succeeded, or there was none. */
  reopenProblem: string | null;
  /** This host has lost the lock: whatever is in progress here is aborted. */
  isLost: boolean;
  /** The target of the VM's live migration; null if there is none. */
  migratingTo: HostId | null;
  /** What the guest is busy with. Only `Operations` sets it. */
  operation: OperationRule | null;
  /** The network cards of its definition that the guest has let go of, and cannot get back. */
  lackedNics: readonly string[];
  /** See path-watch.ts. */
  pathProblem: string | null;
  unsharedPath: string | null;
  /** See space-watch.ts. */
  waitsForSpace: boolean;
  isDrilled: boolean;
  /** See `RunningVm.isPoweredOff`. */
  isPoweredOff: boolean;
  /** The RBD images that this daemon serves to the guest, by the id of the move, hot-plug or live restore that has made each. */
  readonly relays: Map<string, Relay>;
  /** The guest is paused for a lock transfer, and must not be resumed before its ticket is revoked. */
  isYielded: boolean;
  /** The last deadline that the guard got while the guest ran, if that is known. It only dates a pause for people. */
  runsUntilMs: number | null;
  /** Reports the guest as paused if its last lock transfer has left it so. */
  yieldTimer: Timer | null;
  /** Settles when no hot-plug or CD-ROM change is under way. An operation waits for that. */
  hardwareChange: Promise<unknown>;
  /** Null if the guest's devices change only at a start. */
  deviceSync: DeviceSync | null;
  cpuShare: CpuShareSync | null;
  /** Called once, at the next extension of the lease. */
  onLeaseValid: (() => void) | null;
  /** Tells the store that the guest has been paused since its lease last lapsed. */
  confirmPaused: () => void;
  /** Set while a shutdown waits for the guest to exit. */
  onExit: (() => void) | null;
  /** The VM's row in the list of running VMs, cached until something in it changes. */
  row: RunningVm | null;
  /** See `LocalVms.step`. */
  readonly steps: Mutex;
}

/** Whether the entry is only a remnant, while another host has the VM's lock. It must not be reported as the VM, or
 * nobody would notice if the newer guest were gone. */
export function isSuperseded({ isLost, life }: LocalVm): boolean {
  return isLost && life.is('starting', 'stopping');
}

/** Keeps an operation from reading the guest's hardware before this change has ended. */
export function changeHardware(entry: LocalVm, change: Promise<void>): Promise<void> {
  entry.hardwareChange = Promise.allSettled([entry.hardwareChange, change]).then(() => undefined);
  return change;
}

export class LocalVms {
  onRemoved: (entry: LocalVm) => void = () => {};
  readonly #context: RunnerContext;
  readonly #entries = new Map<VmId, LocalVm>();
  readonly #incoming = new Map<VmId, IncomingVm>();
  /** The last rows of VMs that have just been transferred. */
  readonly #transferred = new Map<VmId, RunningVm>();
  readonly #listeners: (() => void)[] = [];
  #isClosed = false;
  /** The rows of all VMs, cached until one changes: HA asks for them many times in each turn. */
  #rows: readonly RunningVm[] | null = null;

  constructor(context: RunnerContext) {
    this.#context = context;
  }

  get(vm: VmId): LocalVm | undefined {
    return this.#entries.get(vm);
  }

  has(vm: VmId): boolean {
    return this.#entries.has(vm);
  }

  all(): Iterable<LocalVm> {
    return this.#entries.values();
  }

  /** Whether this is still the entry of its VM. */
  isCurrent(entry: LocalVm): boolean {
    return this.#entries.get(entry.vm) === entry;
  }

  /** Creates an entry that is not in the table yet. */
  newEntry(vm: VmId, name: string, epoch: Epoch, state: GuestState): LocalVm {
    const { storage, log } = this.#context;
    const changed = () => this.changed(entry);
    const life = new LifeCycle(name, state, log, () => {
      entry.service.guestChanged();
      changed();
    });
    // The VM may be renamed while it runs.
    const named = {
      vm,
      get name() {
        return storage.vm(vm)?.name ?? name;
      },
    };
    const watch = watchGuest({
      ...this.#context,
      changed,
      vm: named,
      isRunning: () => life.is('running') && entry.guest?.stalls.current.length === 0,
      guest: () => entry.guest,
      activity: () => this.#activity(entry),
      isServing: () => entry.service.isPassing,
    });
    const entry: LocalVm = {
      vm,
      epoch,
      life,
      ...watch,
      service: this.#watchService(vm, () => entry, state === 'starting'),
      get name() {
        return named.name;
      },
      spec: null,
      guest: null,
      exit: null,
      wasDrained: true,
      addresses: [],
      disks: null,
      start: null,
      reopening: Promise.resolve(),
      reopenProblem: null,
      isLost: false,
      migratingTo: null,
      operation: null,
      lackedNics: [],
      pathProblem: null,
      unsharedPath: null,
      waitsForSpace: false,
      isDrilled: false,
      isPoweredOff: false,
      relays: new Map(),
      isYielded: false,
      runsUntilMs: null,
      yieldTimer: null,
      hardwareChange: Promise.resolve(),
      deviceSync: null,
      cpuShare: null,
      onLeaseValid: null,
      confirmPaused: () => {},
      onExit: null,
      row: null,
      steps: new Mutex(),
    };
    return entry;
  }

  /** Does not notify the listeners. The entry of an incoming VM is listed only once `unreserve` is called. */
  add(entry: LocalVm): void {
    this.#entries.set(entry.vm, entry);
    if (this.#transferred.delete(entry.vm)) this.#rows = null;
  }

  /** Reserves memory for a VM that is migrating here. */
  reserve(incoming: IncomingVm): void {
    this.#incoming.set(incoming.vm, incoming);
    this.#transferred.delete(incoming.vm);
    this.notify();
  }

  unreserve(vm: VmId): void {
    if (this.#incoming.delete(vm)) this.notify();
  }

  isIncoming(vm: VmId): boolean {
    return this.#incoming.has(vm);
  }

  incoming(): readonly IncomingVm[] {
    return [...this.#incoming.values()];
  }

  /** Keeps the present row of a VM that has been transferred in the list, whatever becomes of its entry: the master must
   * not miss the VM before the target lists it. A target that is silent for as long as this lasts counts as failed. */
  keepListed(entry: LocalVm): void {
    this.#transferred.set(entry.vm, this.#rowOf(entry));
    this.unlistAfter(entry.vm, this.#context.timings.failAfterMs);
  }

  /** Ends `keepListed` after this time at the latest. */
  unlistAfter(vm: VmId, ms: number): void {
    const row = this.#transferred.get(vm);
    if (row === undefined) return;
    this.#context.clock.after(ms, () => {
      if (this.#transferred.get(vm) !== row) return;
      this.#transferred.delete(vm);
      this.notify();
    });
  }

  /** Removes the entry. It must stay until the lock and the disks are dealt with, so that nothing starts in between. */
  remove(entry: LocalVm): void {
    entry.heartbeat.end();
    entry.service.end();
    entry.hang.stop(); // not `end`: if the guest was hung, its last row must say so
    if (this.isCurrent(entry)) this.#entries.delete(entry.vm);
    this.changed(entry);
    this.onRemoved(entry);
  }

  /** Sets the epoch of the lock that was just taken. Listeners see it with the next change of anything. */
  setEpoch(entry: LocalVm, epoch: Epoch): void {
    entry.epoch = epoch;
    entry.row = null;
    this.#rows = null;
  }

  changed(entry: LocalVm): void {
    entry.row = null;
    this.notify();
  }

  notify(): void {
    this.#rows = null;
    for (const listener of this.#listeners) listener();
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Queues a step of one VM. If the step throws, no other VM is affected: the error is logged once, and the step is
   * retried. */
  step(entry: LocalVm, what: string, action: () => Promise<void>, logged = ''): void {
    const { clock, jobs, log, timings } = this.#context;
    entry.steps.run(action).catch((error: unknown) => {
      const text = `${entry.name}: ${what} failed and will be retried: ${String(error)}`;
      if (text !== logged) log.error(text, { vm: entry.vm });
      if (isBug(error)) jobs.failures.note('guest-steps', entry.vm, error);
      clock.after(timings.resyncRetryMs, () => {
        if (!this.#isClosed && this.isCurrent(entry)) this.step(entry, what, action, text);
      });
    });
  }

  /** Returns the specification that the guest runs with. It is cached, because the list of running VMs is rebuilt with
   * every change of any VM's state. */
  spec(entry: LocalVm): VmSpec | null {
    entry.spec ??= this.#context.storage.vm(entry.vm)?.activeSpec ?? null;
    return entry.spec;
  }

  /** What the guests that are here, or on their way here, leave of this host. */
  room(): Room {
    const { guests } = this.#context;
    const here = [...this.all()].map((entry) => this.#sizeOf(entry));
    const arriving = [...this.#incoming.values()].filter(({ vm }) => !this.has(vm));
    return roomOf({ ...guests.capacity(), offer: guests.capabilities() }, [...here, ...arriving]);
  }

  rows(): readonly RunningVm[] {
    if (this.#rows !== null) return this.#rows;
    const isListed = (entry: LocalVm) =>
      !isSuperseded(entry) && !this.#transferred.has(entry.vm) && !this.#incoming.has(entry.vm);
    const entries = [...this.all()].filter(isListed);
    const rows = [...entries.map((entry) => this.#rowOf(entry)), ...this.#transferred.values()];
    if (entries.every((entry) => entry.row !== null)) this.#rows = rows;
    return rows;
  }

  /** The daemon is stopping. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Must be called when the daemon stops: from then on, failed steps are not retried. */
  close(): void {
    this.#isClosed = true;
    for (const { service } of this.all()) service.end();
  }

  /** Whether the VM or the daemon is stopping. */
  isStopping(entry: LocalVm): boolean {
    return this.#isClosed || entry.life.is('stopping');
  }

  /** A daemon that has adopted a guest may not have its definition yet. Only a guest knows its present USB devices. */
  #sizeOf(entry: LocalVm): Sizing {
    const size: Sizing = this.spec(entry) ?? {
      cpus: 1,
      memoryBytes: entry.guest?.memoryBytes ?? 0,
    };
    const passed = entry.guest?.passedDevices;
    if (passed === undefined || (passed.length === 0 && !asksForDevices(size))) return size;
    return { ...size, ...settingsOf(passed) };
  }

  #rowOf(entry: LocalVm): RunningVm {
    if (entry.row !== null) return entry.row;
    const { vm, name, epoch, life, heartbeat, hang, service } = entry;
    const spec = this.spec(entry);
    const row: RunningVm = {
      vm,
      name,
      epoch,
      state: life.state,
      hung: hang.isHung,
      ...(hang.isHung && { hungBecause: hang.evidence }),
      ...(hang.isDumpExpected && { hasPanicked: true }),
      ...(hang.isDownAfterPanic && { isDownAfterPanic: true }),
      ...((entry.waitsForSpace || entry.guest?.isOutOfSpace) && { isOutOfSpace: true }),
      ...(entry.guest?.isWatchdogOff && { isWatchdogOff: true }),
      ...(entry.guest?.cpu?.canShare === false && { lacksCgroup: true }),
      ...(entry.guest?.thawProblem && { thawProblem: entry.guest.thawProblem }),
      ...(entry.lackedNics.length > 0 && { lackedNics: entry.lackedNics }),
      ...(entry.pathProblem !== null && { pathProblem: entry.pathProblem }),
      ...(entry.unsharedPath !== null && { unsharedPath: entry.unsharedPath }),
      ready: heartbeat.isReady,
      wasHeard: heartbeat.hasResponded,
      ...sizingOf(this.#sizeOf(entry)),
      ...(service.status === null ? {} : { service: service.status }),
      ...(service.failedForMs === null ? {} : { serviceFailedForMs: service.failedForMs }),
      ...(entry.addresses.length === 0 ? {} : { addresses: entry.addresses }),
      ...(entry.guest?.passedDevices?.length && { passedDevices: entry.guest.passedDevices }),
      ...(entry.guest?.endsAtDeadline === true && { endsAtDeadline: true }),
      ...(entry.guest?.qemuVersion && { qemuVersion: entry.guest.qemuVersion }),
      ...(entry.isPoweredOff && { isPoweredOff: true }),
      ...(entry.isDrilled && { isDrilled: true }),
      ...(entry.migratingTo === null ? {} : { migratingTo: entry.migratingTo }),
    };
    // A row without a specification is not cached: nothing would invalidate it when the directory shows one.
    if (spec !== null) entry.row = row;
    return row;
  }

  #watchService(vm: VmId, entry: () => LocalVm, isBooting: boolean): ServiceWatch {
    const isHeld = (): boolean => {
      const { guest, disks, isYielded } = entry();
      if (guest?.state !== 'running' || disks === null) return true;
      return guest.stalls.silences('all') || isYielded;
    };
    const isExcused = (): boolean => {
      const { guest, migratingTo, hang } = entry();
      if (migratingTo !== null || hang.isDumpExpected || guest?.stalls.silences('work'))
        return true;
      const view = this.#context.storage.vm(vm);
      return view?.accessible.accessible !== true || liveRestoreOf(view.spec) !== null;
    };
    const activity = () => this.#activity(entry());
    const changed = () => this.changed(entry());
    const options = { vm, entry, isHeld, isExcused, activity, changed };
    return new ServiceWatch(this.#context, options, isBooting);
  }

  async #activity(entry: LocalVm): Promise<DiskActivity | null> {
    const { guest, disks, life } = entry;
    const spec = this.spec(entry);
    if (guest?.stalls.silences('all')) return null;
    if (guest === null || disks === null || spec === null || !life.is('running')) return null;
    const served = { disks: disks.disks, activity: () => servedActivity(entry) };
    return activityOf(guest, served, spec.disks, this.#context, entry.hang.isDumpExpected);
  }
}
