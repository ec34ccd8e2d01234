// Reacts to what happens in a guest: heartbeats, resets, panics, I/O errors, hangs, a pause by the guard, and its exit.

import { haService } from '../model/ha/protection.ts';
import { isObjectDisk } from '../model/vm/vm.ts';
import type { Guest, GuestEvent } from '../ports/guests.ts';
import type { ChangeTracker } from './changes/tracker.ts';
import type { RunnerContext } from './context.ts';
import { CpuShareSync } from './devices/cpu-share-sync.ts';
import { DeviceSync } from './devices/device-sync.ts';
import type { Fencing } from './fencing.ts';
import type { GuestDisks } from './guest-disks.ts';
import { killUnable } from './kills.ts';
import { changeHardware, type LocalVm, type LocalVms } from './local-vms.ts';
import { stallOf } from './operations/readiness.ts';
import type { PowerOffRecorder } from './power-off-recorder.ts';
import { SizeSync } from './size-sync.ts';
import type { Teardown } from './teardown.ts';

interface Parts {
  readonly vms: LocalVms;
  readonly teardown: Teardown;
  readonly fencing: Fencing;
  readonly recorder: PowerOffRecorder;
  readonly disks: GuestDisks;
  readonly tracker: ChangeTracker;
}

const nudgeAfterMs = [3000, 15_000];

const usbChanges = {
  attached: ['vm.usbAttached', 'was attached to'],
  detached: ['vm.usbDetached', 'was detached from'],
  pulled: ['vm.usbPulled', 'was pulled out, and stays reserved for'],
} as const;

export class GuestEvents {
  readonly #context: RunnerContext;
  readonly #parts: Parts;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    // Each change of a definition rewrites the protection state.
    context.storage.watchMetadata(haService, (changed) => {
      for (const vm of changed) parts.vms.get(vm)?.service.followDefinition();
    });
  }

  /** A request for a USB device may come, go or become optional without an event. */
  #listDevices(entry: LocalVm): void {
    const [listed, passed] = [entry.row?.passedDevices ?? [], entry.guest?.passedDevices ?? []];
    if (JSON.stringify(listed) !== JSON.stringify(passed)) this.#parts.vms.changed(entry);
  }

  /** Makes this the entry's guest, and handles its events for as long as it is. */
  attach(entry: LocalVm, guest: Guest): void {
    entry.guest = guest;
    entry.service.followDefinition();
    const { devices, cpu } = guest;
    if (guest.qemuVersion || cpu?.canShare === false) this.#parts.vms.changed(entry);
    const isOver = (): boolean => entry.guest !== guest || guest.state === 'exited';
    const isInOperation = (): boolean => entry.operation !== null;
    entry.cpuShare =
      cpu === undefined
        ? null
        : new CpuShareSync(this.#context, { vm: entry.vm, cpu, isOver, isInOperation });
    entry.deviceSync =
      devices === undefined
        ? null
        : new DeviceSync(this.#context, {
            vm: entry,
            devices,
            size: new SizeSync(this.#context, this.#parts.vms, entry, devices),
            isOver: () => isOver() || this.#parts.vms.isStopping(entry),
            mustWait: () =>
              !entry.life.is('running') ||
              entry.disks === null ||
              entry.migratingTo !== null ||
              entry.operation?.copiesMemory === true ||
              guest.stalls.silences('all'),
            stall: () => stallOf(this.#context, entry, { drains: 'osds' }),
            onLacking: (nics) => {
              if (nics.join() === entry.lackedNics.join()) return;
              entry.lackedNics = nics;
              this.#parts.vms.changed(entry);
            },
            track: (change) =>
              changeHardware(entry, change).finally(() => this.#listDevices(entry)),
          });
    guest.handle((event) => {
      if (entry.guest === guest && !this.#parts.vms.isClosed) this.#handle(entry, guest, event);
    });
  }

  #handle(entry: LocalVm, guest: Guest, event: GuestEvent): void {
    const { emit, log } = this.#context;
    const { vms, teardown, fencing } = this.#parts;
    switch (event.type) {
      case 'heartbeat':
        entry.heartbeat.beat();
        if (entry.hang.heard()) vms.changed(entry);
        return;
      case 'addresses':
        entry.addresses = event.addresses;
        vms.changed(entry);
        return;
      case 'identified':
      case 'faultsChanged':
        vms.changed(entry);
        return;
      case 'paused':
        if (guest.state !== 'paused') return; // the lease was regained meanwhile, and the guest has resumed
        entry.life.become('paused', 'its deadline passed');
        emit('vm.paused', `The guard has paused VM ${entry.name}: its deadline passed`, entry);
        fencing.queueResume(entry);
        return;
      case 'reset':
        log.info(`guest of ${entry.name} was reset`, { vm: entry.vm });
        entry.heartbeat.reset();
        if (event.isUnseen && guest.hasSentHeartbeat && !guest.hasAgentStopped)
          entry.heartbeat.expect();
        entry.hang.reset();
        entry.service.reset();
        entry.addresses = [];
        this.#suspendHangWatch(entry);
        return;
      case 'mute':
        emit('vm.silent', `The guest agent of VM ${entry.name} stopped responding`, entry);
        entry.heartbeat.agentStopped();
        // Linux closes its ports as it goes to sleep.
        for (const ms of nudgeAfterMs)
          this.#context.clock.after(ms, () => {
            if (entry.guest === guest && guest.hasAgentStopped) guest.nudge?.();
          });
        this.#suspendHangWatch(entry);
        return;
      case 'watchdog':
        entry.hang.setWatchdogExpired(true);
        return;
      case 'dumping':
        this.#reportPanic(entry, ', and may write a crash dump or reboot');
        entry.hang.expectDump(event.isAnnounced);
        vms.changed(entry);
        return;
      case 'deviceLeft':
        this.#restoreDevices(entry, guest);
        return;
      case 'panicked':
        this.#reportPanic(entry, '');
        killUnable(teardown, entry, 'halted', 'it has crashed, and cannot continue');
        return;
      case 'thawFailed': {
        const text = `The file systems of VM ${entry.name} may still be frozen: ${event.detail}`;
        emit('vm.thawFailed', text, entry, undefined, []);
        vms.changed(entry);
        return;
      }
      case 'usb': {
        const [type, verb] = usbChanges[event.change];
        emit(
          type,
          `USB device ${event.address} of pool ${event.pool} ${verb} VM ${entry.name}`,
          entry,
        );
        vms.changed(entry);
        return;
      }
      case 'ioError': {
        const why = `it stopped after an I/O error on ${event.disk}: ${event.detail}`;
        killUnable(teardown, entry, 'storage', why);
        return;
      }
      case 'writeFailed':
        this.#onFailedWrite(entry, event.disk, event.detail);
        return;
      case 'poweredOff':
        void this.#parts.tracker.storeAtEnd(guest, entry).then(() => guest.bitmaps?.endLingering());
        return;
      case 'exited':
        entry.exit ??= event.clean && event.wasKilled !== true ? 'clean' : 'killed';
        if (entry.onExit !== null) entry.onExit();
        else if (event.clean) this.#poweredItselfOff(entry, event.detail);
        else if (event.isFenced === true) fencing.ended(entry, event.detail);
        else if (event.evidence !== undefined)
          killUnable(teardown, entry, 'halted', event.evidence);
        else {
          emit('vm.exited', `The guest of VM ${entry.name} exited: ${event.detail}`, entry);
          teardown.crashed(entry);
        }
    }
  }

  /** In the built-in store the cause is an unreadable block, which no restart cures. But a disk that has moved out of the store
   * keeps QEMU's error policy, and its storage may work from another host. */
  #onFailedWrite(entry: LocalVm, name: string, detail: string): void {
    const disk = this.#context.storage.vm(entry.vm)?.spec.disks.find((one) => one.name === name);
    if (disk === undefined || isObjectDisk(disk)) return;
    killUnable(this.#parts.teardown, entry, 'storage', `a write to ${name} failed: ${detail}`);
  }

  /** Gives the guest back what its definition still has. An operation may be removing the device just now. */
  #restoreDevices(entry: LocalVm, guest: Guest): void {
    const { clock, jobs, timings } = this.#context;
    if (entry.guest !== guest || this.#parts.vms.isStopping(entry)) return;
    entry.deviceSync?.onDeviceLeft();
    if (entry.operation === null && entry.disks !== null) this.#parts.disks.followRecord(entry);
    else
      clock.after(
        timings.resyncRetryMs,
        jobs.listener('guest-devices', () => this.#restoreDevices(entry, guest)),
      );
  }

  #reportPanic(entry: LocalVm, sequel: string): void {
    if (entry.hang.isDumpExpected) return;
    this.#context.emit('vm.panicked', `The guest of VM ${entry.name} has panicked${sequel}`, entry);
  }

  /** Until the guest's next heartbeat, its silence means nothing. */
  #suspendHangWatch(entry: LocalVm): void {
    entry.hang.end();
    this.#parts.vms.changed(entry);
  }

  #poweredItselfOff(entry: LocalVm, detail: string): void {
    const { emit } = this.#context;
    const { vms, recorder } = this.#parts;
    if (entry.life.is('stopping') || !entry.life.become('stopping', detail)) return;
    vms.step(entry, 'power-off', async () => {
      emit('vm.stopped', `VM ${entry.name} powered itself off (${detail})`, entry);
      await recorder.record(entry);
    });
  }
}
