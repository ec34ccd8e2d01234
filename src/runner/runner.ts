// Runs VMs on this host. A start takes the lock, opens the disks and starts the guest, in this order; an end does the
// opposite in the opposite order. The runner carries the lease from the store to the guard: a guest is paused when its
// lease lapses, goes on when the lease is regained, and is ended when the lock is lost. What this host has of each VM
// is in local-vms.ts, how a VM is switched off in power-off.ts.

import { asHoldfastError, HoldfastError, isError } from '../model/errors.ts';
import type { HostKind } from '../model/host.ts';
import type { Epoch, HostId, VmId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import { restartKey } from '../model/restart.ts';
import { unmetRequirement } from '../model/vm/capabilities.ts';
import { unusableText } from '../model/vm/path-disk.ts';
import {
  type Boot,
  objectDisks,
  pathDisks,
  requirementsOf,
  runnerService,
} from '../model/vm/vm.ts';
import type { Clock } from '../ports/clock.ts';
import type { Guest, GuestDriver, GuestEvent } from '../ports/guests.ts';
import type { Log } from '../ports/log.ts';
import type { Probe } from '../ports/probe.ts';
import type { OpenDisks, Storage, VmView } from '../storage/api/storage.ts';
import type { Emit } from '../telemetry/event-log.ts';
import { createAbsentDisks } from './absent-disks.ts';
import type { PowerListener, StartOptions, VmRunner } from './api.ts';
import { createOffer } from './capabilities.ts';
import { createGuestControl, type GuestControl } from './guest-control.ts';
import { launchOf } from './launch.ts';
import { createLocalVms, type LocalVm } from './local-vms.ts';
import { createPowerOff, type PowerOff } from './power-off.ts';

export interface Runner extends VmRunner, GuestControl, Pick<PowerOff, 'keepOff' | 'onUnrecorded'> {
  /** Finds the guests that an earlier daemon left, and takes them over. */
  recover(): Promise<void>;
  /** Switches off a VM that runs here. Its protection ends in the same change of the record as its lock. */
  stopVm(vm: VmId, options: { readonly force: boolean }): Promise<void>;
  isHere(vm: VmId): boolean;
  /** Returns why no guest can boot from `boot` on this host; null: it may. */
  bootProblem(boot: Boot): Promise<string | null>;
  /** Ends all guests and starts none from now on, because this host was removed from the cluster. */
  leave(): void;
  readonly hasLeft: boolean;
  /** Lets go of the guests, because the daemon ends; they go on under their guards. */
  detach(): Promise<void>;
}

/** How long a daemon that ends waits for starts in progress. */
const startsEndWithinMs = 10_000;
/** How long a guest stays paused before it is ended because its lease lapsed. In this time the master hears that the
 * guest was paused; otherwise it would take the guest for one that ended by itself. */
const listedMs = 250;

export function createRunner(options: {
  readonly storage: Storage;
  readonly guests: GuestDriver;
  readonly clock: Clock;
  readonly log: Log;
  readonly probe: Probe;
  readonly timings: Timings;
  readonly emit: Emit;
  readonly self: HostId;
  /** A witness runs no VMs. */
  readonly kind: HostKind;
}): Runner {
  const { storage, guests, clock, log, probe, emit } = options;
  const vms = createLocalVms(options);
  const { entries, newEntry, changed, step, spec, end, forget, isOthers } = vms;
  const onListeners: PowerListener[] = [];
  const offListeners: PowerListener[] = [];
  const notify =
    (listeners: readonly PowerListener[]): PowerListener =>
    (vm, epoch) => {
      for (const listener of listeners) listener(vm, epoch);
    };
  const poweredOn = notify(onListeners);
  const powerOff = createPowerOff({ ...options, vms, onPoweredOff: notify(offListeners) });
  /** Starts in progress; none of these promises rejects. */
  const starts = new Map<VmId, Promise<unknown>>();
  /** This host was removed from the cluster. */
  let hasLeft = false;
  const absentDisks = createAbsentDisks({ storage, clock, log, emit, timings: options.timings });

  const offer = createOffer(options);
  const control = createGuestControl({
    ...{ ...options, vms, powerOff, start },
    async assertRestartable(entry, view) {
      assertMemory(view, spec(entry)?.memoryBytes ?? 0);
      await lookAround(view);
    },
    settled: async (vm) => starts.get(vm),
    release: (entry) =>
      undo(entry, entry.epoch).catch((error: unknown) => {
        step(entry, 'end for a reboot', () => undo(entry, entry.epoch));
        throw error;
      }),
  });

  function assertStartable(vm: VmId): VmView {
    const view = storage.vm(vm);
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${vm} is not known here`);
    const known = entries.get(vm);
    if (known !== undefined && isOthers(known)) {
      const text = 'what is left here of an earlier guest has not ended yet';
      throw new HoldfastError('guest-failed', `VM ${view.name}: ${text}`);
    }
    if (known !== undefined)
      throw new HoldfastError('already-running', `VM ${view.name} runs here already`);
    if (hasLeft) {
      const text = `${options.self} was removed from the cluster and runs no VMs`;
      throw new HoldfastError('no-capacity', `VM ${view.name}: ${text}`);
    }
    if (options.kind === 'witness') {
      throw new HoldfastError(
        'no-capacity',
        `VM ${view.name}: this host is a witness and runs no VMs`,
      );
    }
    assertMemory(view, 0);
    if (!view.accessible.accessible) {
      throw new HoldfastError('inaccessible', `VM ${view.name}: ${view.accessible.text}`);
    }
    return view;
  }

  /** `ownBytes`: memory that the VM uses here now, and gives back before it starts. */
  function assertMemory(view: VmView, ownBytes: number): void {
    const free = guests.capacity().memoryBytes - vms.usedMemory() + ownBytes;
    if (view.spec.memoryBytes > free) {
      throw new HoldfastError(
        'no-capacity',
        `VM ${view.name} needs ${view.spec.memoryBytes} bytes of memory, and ${Math.max(0, free)} are free here`,
      );
    }
  }

  function start(vm: VmId, wanted: StartOptions): Promise<Epoch> {
    const started = startNow(vm, wanted);
    if (starts.has(vm)) return started; // refused: another start is in progress
    const over = started.then(
      () => starts.delete(vm),
      () => starts.delete(vm),
    );
    starts.set(vm, over);
    return started;
  }

  function assertNotEnding(): void {
    if (vms.isClosed) throw new HoldfastError('stopped', 'The daemon is stopping');
  }

  async function startNow(vm: VmId, { byHa, proof, isWanted }: StartOptions): Promise<Epoch> {
    assertNotEnding();
    const view = assertStartable(vm);
    const entry = newEntry(vm, view.name, 0 as Epoch, 'starting');
    entries.set(vm, entry);
    changed(entry);
    let locked: Epoch | null = null;
    try {
      await lookAround(view); // checked before the lock, which is then not taken in vain
      assertWanted(view, isWanted);
      locked = await storage.lock(vm, {
        onlyIfProtected: byHa,
        ...(proof === undefined
          ? {}
          : { set: { service: runnerService, key: restartKey, value: { ...proof } } }),
      });
      // The definition that counts is the one at the moment the lock was taken.
      entry.spec = (storage.vm(vm) ?? view).activeSpec;
      vms.setEpoch(entry, locked);
      assertWanted(view, isWanted); // the lock may have taken long to get
      entry.disks = await openDisks(entry, false);
      await absentDisks.noteMissing({ vm, name: view.name, epoch: locked }, entry.disks.missing);
      const deadlineMs = storage.leaseDeadline(vm);
      if (deadlineMs === null) {
        throw new HoldfastError(
          'inaccessible',
          `VM ${view.name}: its lease lapsed while it was started`,
        );
      }
      probe.reached({ at: 'guest.starting', vm, epoch: locked });
      assertNotEnding();
      assertNotLost(entry);
      assertNothingLost(entry); // even a new guest can not use such a disk: it answers nobody
      // Disks and the CD-ROM drive change at once, so they are as the record has them now.
      const defined = { ...entry.spec, disks: (storage.vm(vm) ?? view).spec.disks };
      const guest = await guests.start({
        vm,
        epoch: locked,
        ...launchOf(defined, entry.disks),
        deadlineMs,
      });
      attach(entry, guest);
      // The lease may have moved, lapsed or gone while the process came up.
      const now = storage.leaseDeadline(vm);
      assertNotLost(entry);
      assertNothingLost(entry);
      if (!entry.life.become('running', `epoch ${locked}`)) {
        throw new HoldfastError(
          'guest-failed',
          `VM ${view.name}: its guest ended while it was started`,
        );
      }
      if (now === null) await pause(entry);
      else guest.extend(now);
      if (guest.state === 'paused') {
        // The deadline of its start passed before a later one could be set.
        entry.life.become('paused', 'its deadline passed');
        step(entry, 'resume', () => resume(entry));
      }
    } catch (error) {
      await undo(entry, locked).catch(() => {
        step(entry, 'end after a failed start', () => undo(entry, locked));
      });
      throw asHoldfastError(error, 'guest-failed');
    }
    probe.reached({ at: 'guest.started', vm, epoch: locked });
    attachLater(entry, entry.disks?.missing.map((one) => one.name) ?? []);
    emit('vm.started', `VM ${view.name} was started (epoch ${locked})`, entry);
    poweredOn(vm, locked);
    return locked;
  }

  function assertWanted({ name }: VmView, isWanted: StartOptions['isWanted']): void {
    if (isWanted?.() !== false) return;
    throw new HoldfastError(
      'conflict',
      `VM ${name}: who asked for its start is not heard any more`,
    );
  }

  function assertNotLost({ name, isLost }: LocalVm): void {
    if (isLost) throw new HoldfastError('lock-held', `VM ${name}: its lock was lost`);
  }

  function assertNothingLost({ name, hasLostWrites }: LocalVm): void {
    if (!hasLostWrites) return;
    const what = 'a disk of it lost acknowledged writes while it was started; start it again';
    throw new HoldfastError('guest-failed', `VM ${name}: ${what}`);
  }

  /** Throws `path-unusable` if this host lacks what the VM requires, or cannot use its boot image or one of its disks
   * at paths. Another host may be able to. */
  async function lookAround({ name, spec, needs }: VmView): Promise<void> {
    const unmet = unmetRequirement(requirementsOf(spec, needs), offer());
    if (unmet !== null) {
      throw new HoldfastError('path-unusable', `VM ${name}: ${options.self} has no ${unmet}`);
    }
    const bootProblem = await guests.bootProblem(spec.boot);
    if (bootProblem !== null) {
      const text = `VM ${name} can not be started on ${options.self}: ${bootProblem}`;
      throw new HoldfastError('path-unusable', text);
    }
    for (const disk of pathDisks(spec.disks)) {
      const problem = await guests.pathProblem(disk.path);
      if (problem === null) continue;
      throw new HoldfastError('path-unusable', unusableText(name, disk, options.self, problem));
    }
  }

  /** Ends a guest as if it had crashed, if it still hangs. Throws `conflict` if it does not. */
  async function endHung(vm: VmId, epoch: Epoch): Promise<void> {
    const entry = entries.get(vm);
    const hangs = entry?.epoch === epoch && (await entry.hang.stillHangs());
    if (entry === undefined || !hangs || vms.isClosed || !entry.life.is('running')) {
      throw new HoldfastError('conflict', `VM ${entry?.name ?? vm} does not hang here`);
    }
    probe.reached({ at: 'guest.hung', vm, epoch });
    entry.hang.stop();
    emit('vm.exited', `VM ${entry.name} is ended: its guest hangs`, entry);
    crashed(entry);
  }

  async function undo(entry: LocalVm, locked: Epoch | null): Promise<void> {
    await end(entry);
    if (locked !== null) await giveBack(entry, locked);
    forget(entry);
  }

  async function giveBack({ vm, name }: LocalVm, locked: Epoch): Promise<void> {
    await storage.unlock(vm, locked).catch((error: unknown) => {
      log.warn(`lock of ${name} is given back later: ${asHoldfastError(error).message}`, { vm });
    });
  }

  /** Returns the disks that a guest lacks which was found at the daemon's start. */
  function lackedBy({ vm, guest }: LocalVm): string[] {
    const view = storage.vm(vm);
    const has = guest?.disks ?? null;
    if (view === null || has === null) return [...(view?.detached ?? [])];
    return view.spec.disks.map((disk) => disk.name).filter((name) => !has.includes(name));
  }

  function attachLater(
    entry: LocalVm,
    absent: readonly string[],
    doubtful: readonly string[] = [],
  ): void {
    const { vm, name, epoch, guest, disks } = entry;
    if (guest === null || disks === null) return;
    const isOver = () =>
      vms.isClosed || entry.guest !== guest || entry.disks !== disks || entry.life.is('stopping');
    absentDisks.attachLater({ vm: { vm, name, epoch }, guest, disks, absent, doubtful, isOver });
  }

  async function openDisks(entry: LocalVm, guestRuns: boolean): Promise<OpenDisks> {
    return storage.openDisks(entry.vm, {
      epoch: entry.epoch,
      guestRuns,
      ...(guestRuns ? { without: lackedBy(entry) } : {}),
      onWritesLost: () => writesLost(entry),
    });
  }

  /** Ends a guest whose disk has lost acknowledged writes: the guest relies on them, so it must not go on. */
  function writesLost(entry: LocalVm): void {
    if (entry.life.is('starting')) {
      // The guest's process may be coming up. It is ended once it is there, before the lock is given back.
      entry.hasLostWrites = true;
      return;
    }
    // A reset would be faster, but it would wait for the answers that the disk must not give any more.
    const lost = 'acknowledged writes that it had not flushed are lost';
    emit('vm.exited', `VM ${entry.name} is ended: ${lost}`, entry);
    const wasEnding = isEnding(entry);
    crashed(entry);
    // Kill the guest at once: the steps of a guest that was found at the daemon's start wait until all of its disks are
    // opened. The step that `crashed` has queued ends it, too.
    if (!wasEnding) entry.guest?.kill().catch((error: unknown) => log.debug(String(error)));
  }

  function attach(entry: LocalVm, guest: Guest): void {
    entry.guest = guest;
    guest.handle((event) => onGuestEvent(entry, guest, event));
  }

  function onGuestEvent(entry: LocalVm, guest: Guest, event: GuestEvent): void {
    if (entry.guest !== guest || vms.isClosed) return;
    switch (event.type) {
      case 'heartbeat':
        entry.heartbeat.beat();
        return;
      case 'addresses':
        entry.addresses = event.addresses;
        changed(entry);
        return;
      case 'paused':
        if (guest.state !== 'paused') return; // its lease came back in that moment, and it goes on already
        entry.life.become('paused', 'its deadline passed');
        emit('vm.paused', `The guard has paused VM ${entry.name}: its deadline passed`, entry);
        step(entry, 'resume', () => resume(entry));
        return;
      case 'reset':
        log.info(`guest of ${entry.name} was reset`, { vm: entry.vm });
        entry.heartbeat.reset();
        entry.addresses = [];
        expectNothing(entry);
        return;
      case 'mute':
        emit('vm.silent', `What reports in the guest of VM ${entry.name} has ended`, entry);
        entry.heartbeat.mute();
        expectNothing(entry);
        return;
      case 'panicked':
        emit('vm.panicked', `The guest of VM ${entry.name} has panicked`, entry);
        crashed(entry);
        return;
      case 'ioError':
        emit(
          'vm.exited',
          `VM ${entry.name} stopped after an error of ${event.disk}: ${event.detail}`,
          entry,
        );
        crashed(entry);
        return;
      case 'exited':
        if (entry.onExit !== null) entry.onExit();
        else if (event.clean) switchedOff(entry, event.detail);
        else {
          emit('vm.exited', `The guest of VM ${entry.name} has ended: ${event.detail}`, entry);
          crashed(entry);
        }
    }
  }

  /** Until the guest is heard again, its silence means nothing. */
  function expectNothing(entry: LocalVm): void {
    entry.hang.end();
    changed(entry);
  }

  /** Ends a VM whose guest is of no use any more. HA will start it again, here or elsewhere, because it is protected
   * and does not run. If its user is just switching it off, it counts as off. */
  function crashed(entry: LocalVm): void {
    if (entry.life.is('stopping')) return entry.onExit?.();
    if (!entry.life.become('stopping', 'its guest is of no use any more')) return;
    step(entry, 'end after a crash', () => undo(entry, entry.epoch));
  }

  /** Ends a paused guest whose isolation response is `kill`. */
  function endLapsed(entry: LocalVm): void {
    if (vms.isClosed || entries.get(entry.vm) !== entry || !entry.life.is('paused')) return;
    const why = 'its lease lapsed, and that is its isolation response';
    emit('vm.exited', `VM ${entry.name} is ended: ${why}`, entry);
    crashed(entry);
  }

  function switchedOff(entry: LocalVm, detail: string): void {
    if (entry.life.is('stopping') || !entry.life.become('stopping', detail)) return;
    step(entry, 'end after power-off', async () => {
      emit('vm.stopped', `VM ${entry.name} has switched itself off (${detail})`, entry);
      await powerOff.endForGood(entry);
    });
  }

  /** Returns until when the VM's guest may run; null: it may not. If this host has a lease again after the lock was
   * lost, that lease is for something else. */
  function deadlineOf({ vm, isLost }: LocalVm): number | null {
    return isLost ? null : storage.leaseDeadline(vm);
  }

  /** Tells the store that the guest is paused, whoever has paused it and however late. Until then the voters keep its
   * lock for this host. */
  function tellStanding(entry: LocalVm): void {
    if (entry.guest?.state === 'paused' && deadlineOf(entry) === null) entry.stoodStill();
  }

  async function pause(entry: LocalVm): Promise<void> {
    if (entry.guest === null || deadlineOf(entry) !== null) return;
    await entry.guest.pause();
    tellStanding(entry);
    const problem = entry.notReopened;
    const why = problem === null ? 'its lease lapsed' : `its disks are not open (${problem})`;
    if (entry.life.is('running') && entry.life.become('paused', why)) {
      emit('vm.paused', `VM ${entry.name} is paused: ${why}`, entry);
    }
    // A paused guest can not switch itself off, so nobody needs to wait for that.
    if (entry.life.is('stopping')) entry.onExit?.();
    // The lease may have come back before the guest was paused.
    step(entry, 'resume', () => resume(entry));
  }

  async function resume(entry: LocalVm): Promise<void> {
    const deadlineMs = deadlineOf(entry);
    tellStanding(entry);
    if (deadlineMs === null || entry.guest === null || entry.disks === null) return;
    if (entry.guest.state !== 'paused') return;
    await entry.guest.resume(deadlineMs);
    entry.heartbeat.resumed();
    if (entry.life.is('paused') && entry.life.become('running', 'its lease is valid again')) {
      emit('vm.resumed', `VM ${entry.name} goes on: its lease is valid again`, entry);
    }
  }

  /** Waits for starts in progress. A guest that came up after the daemon has let go of the others would have no disks,
   * and nobody to go on with it. */
  function startsEnded(): Promise<void> {
    if (starts.size === 0) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = clock.after(startsEndWithinMs, resolve);
      void Promise.all(starts.values()).then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  function isEnding(entry: LocalVm): boolean {
    return vms.isClosed || entry.life.is('stopping');
  }

  /** Opens the disks of a guest that runs already. The guest may be ended meanwhile: then the disks are closed again,
   * and its lock is not given back before that. */
  async function openAgain(entry: LocalVm): Promise<void> {
    const disks = await openDisks(entry, true);
    if (isEnding(entry)) await disks.close();
    else entry.disks = disks;
  }

  /** Opens the disks of a guest that was found at the daemon's start. Its lease is valid, so they can be served
   * again. */
  async function reopen(entry: LocalVm): Promise<void> {
    if (isEnding(entry) || entry.disks !== null || entry.guest === null) return;
    try {
      entry.opening = openAgain(entry);
      await entry.opening;
    } catch (error) {
      if (isEnding(entry)) return;
      if (isError(error, 'fenced')) {
        await endLost(entry);
        // If the lock is this host's after all, nobody else could start the VM.
        return giveBack(entry, entry.epoch);
      }
      const { message } = asHoldfastError(error);
      // This is tried each second, so each problem is logged only once.
      if (entry.notReopened !== message) {
        entry.notReopened = message;
        log.warn(`disks of ${entry.name} are not open yet: ${message}`, { vm: entry.vm });
      }
      // Without a store the disks can not be opened before the next start, and nobody knows when that succeeds. Another
      // host may be able to use them.
      if (!storage.hasStore()) storage.withhold(entry.vm);
      clock.after(options.timings.resyncRetryMs, () => step(entry, 'reopen', () => reopen(entry)));
      return;
    }
    if (isEnding(entry)) return;
    entry.notReopened = null;
    entry.reopening = false;
    const absent = lackedBy(entry);
    const optional = objectDisks(storage.vm(entry.vm)?.spec.disks ?? []).filter(
      (disk) => disk.required === false,
    );
    const doubtful = optional.map((disk) => disk.name).filter((name) => !absent.includes(name));
    attachLater(entry, absent, doubtful);
    step(entry, 'resume', () => resume(entry)); // a step of its own: this one is not retried once the disks are open
    changed(entry);
  }

  function whyLost(vm: VmId): string {
    if (hasLeft) return 'this host was removed from the cluster';
    return storage.vm(vm) === null ? 'it was removed' : 'another host has its lock';
  }

  function queueEndLost(entry: LocalVm): void {
    entry.isLost = true;
    changed(entry);
    if (!entry.life.is('starting')) step(entry, 'end', () => endLost(entry));
  }

  async function endLost(entry: LocalVm): Promise<void> {
    const why = whyLost(entry.vm);
    entry.isLost = true;
    if (!entry.life.is('stopping')) {
      entry.life.become('stopping', why);
      emit('vm.lost', `VM ${entry.name} is ended here: ${why}`, entry);
    }
    changed(entry);
    await end(entry);
    forget(entry);
  }

  storage.onLease({
    extended(vm, deadlineMs) {
      const entry = entries.get(vm);
      if (entry === undefined || entry.isLost) return;
      entry.guest?.extend(deadlineMs);
      if (entry.reopening) {
        entry.reopening = false;
        step(entry, 'reopen', () => reopen(entry));
      }
    },
    lapsed(vm, stoodStill) {
      const entry = entries.get(vm);
      if (entry === undefined || entry.isLost || vms.isClosed) return;
      entry.stoodStill = () => {
        stoodStill();
        if ((storage.vm(vm)?.spec ?? spec(entry))?.isolationResponse === 'kill') {
          clock.after(listedMs, () => endLapsed(entry));
        }
      };
      // Not queued: pausing the guest must not wait for anything else.
      pause(entry).catch((error: unknown) => {
        log.error(`${entry.name} could not be paused; its guard will do it: ${String(error)}`, {
          vm,
        });
      });
    },
    regained(vm, deadlineMs) {
      const entry = entries.get(vm);
      if (entry === undefined || entry.isLost) return;
      entry.guest?.extend(deadlineMs);
      step(entry, 'resume', () => resume(entry));
    },
    lost(vm) {
      const entry = entries.get(vm);
      // If the guest has ended, how it ended still counts: its user may want it off, and HA may have tried in vain to
      // start it.
      const hasEnded = entry?.guest?.state === 'exited' && storage.vm(vm) !== null;
      if (entry !== undefined && !hasEnded) queueEndLost(entry);
    },
  });

  async function recover(): Promise<void> {
    for (const guest of await guests.recover()) {
      const state = guest.state === 'paused' ? 'paused' : 'running';
      const entry = newEntry(guest.vm, guest.name, guest.epoch, state);
      entries.set(guest.vm, entry);
      attach(entry, guest);
      // Adopt the lock also if the guest has ended. Until its end is recorded the lock must not be given back like one
      // that nobody uses.
      storage.adopt(guest.vm, guest.epoch);
      if (entry.isLost) continue; // its VM was removed
      if (guest.state === 'exited') {
        // The guest's event tells how it ended. What has to be written waits for the directory.
        continue;
      }
      entry.reopening = true;
      if (guest.wasHeard) entry.heartbeat.expect();
      if (guest.isMute) entry.heartbeat.mute();
      log.info(`found the guest of ${guest.name} (${guest.state})`, {
        vm: guest.vm,
        epoch: guest.epoch,
      });
      poweredOn(guest.vm, guest.epoch);
    }
    vms.tell();
  }

  return {
    ...control,
    offer,
    start,
    endHung,
    async stopVm(vm, wanted) {
      const entry = entries.get(vm);
      // Wait for a start in progress. HA may be making it, and in vain: the user wants the VM off all the same. Do not
      // wait for a start that has lost its lock, which may hang for good.
      if (entry === undefined || !vms.isOthers(entry)) await starts.get(vm);
      await powerOff.stopVm(vm, wanted);
    },
    keepOff: powerOff.keepOff,
    onUnrecorded: powerOff.onUnrecorded,
    recover,
    get hasLeft() {
      return hasLeft;
    },
    leave() {
      hasLeft = true;
      for (const entry of entries.values()) queueEndLost(entry);
    },
    isHere: (vm) => entries.has(vm),
    bootProblem: (boot) => guests.bootProblem(boot),
    running: vms.rows,
    capacity: () => guests.capacity(),
    onChange: vms.onChange,
    onPoweredOn: (listener) => void onListeners.push(listener),
    onPoweredOff: (listener) => void offListeners.push(listener),
    async detach() {
      vms.close();
      await startsEnded();
      for (const entry of entries.values()) entry.guest?.detach();
      const disks = [...entries.values()].flatMap((entry) => entry.disks ?? []);
      await Promise.allSettled(disks.map((one) => one.close()));
    },
  };
}
