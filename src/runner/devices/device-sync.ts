// Makes a running guest follow the parts of its VM's definition that can change without a restart: its size, its disk limits,
// its USB devices, its network cards and their rules. It compares states and does not replay requests, so it also completes a change that a
// dead daemon, a partition or a migration has interrupted.

import type { DiskLimits } from '../../model/disk-limits.ts';
import { asHoldfastError, isError } from '../../model/errors.ts';
import { type JsonValue, sameJson } from '../../model/json.ts';
import { withoutSecurity } from '../../model/network/card-security.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { withPresentSecurity } from '../../model/vm/card-state.ts';
import { limitsByDisk } from '../../model/vm/effective-limits.ts';
import { withCards } from '../../model/vm/hardware.ts';
import type { Nic } from '../../model/vm/nic.ts';
import { runnerService, startedWithKey, type VmSpec } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { GuestDevices } from '../../ports/hypervisor/guest-devices.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { RunnerContext } from '../context.ts';
import { PortRuleSync } from './port-rule-sync.ts';

const pollMs = 2000;
/** How long a request waits for the guest to release a card. Linux takes 5 s with native PCIe hot-plug. */
const releaseTimeoutMs = 10_000;
const releasePollMs = 200;

export interface SyncedGuest {
  readonly vm: Pick<VmView, 'vm' | 'name'> & { readonly epoch: VmView['lock']['epoch'] };
  readonly devices: GuestDevices;
  readonly size: { sync(view: VmView, problems: string[]): Promise<boolean> };
  readonly isOver: () => boolean;
  /** Nothing is changed while this holds. */
  readonly mustWait: () => boolean;
  /** Why QEMU would stand still if it drained a disk now, as it may for a change of limits; null if it would not. */
  readonly stall: () => string | null;
  /** Takes the cards that the guest should have, and cannot get. */
  readonly onLacking: (nics: readonly string[]) => void;
  /** Keeps a migration from beginning before the change has ended. */
  readonly track: (change: Promise<void>) => Promise<void>;
}

type Context = Pick<RunnerContext, 'clock' | 'jobs' | 'log' | 'emit'> & {
  readonly storage: Pick<RunnerContext['storage'], 'vm' | 'getMetadata' | 'setMetadata'>;
};

const has = (nics: readonly Nic[], name: string): boolean => nics.some((nic) => nic.name === name);

export class DeviceSync {
  readonly #context: Context;
  readonly #guest: SyncedGuest;
  readonly #rules: PortRuleSync;
  readonly #syncs = new Mutex();
  /** The version of the definition for which nothing is left to try. */
  #syncedVersion: number | null = null;
  /** A new storage policy changes the limits of a disk, but not the version. */
  #syncedLimits: Record<string, DiskLimits> = {};
  #departures = 0;
  #lacking: readonly string[] = [];
  /** Cards that the guest was asked to release. It may still do so when they are back in the definition. */
  readonly #leaving = new Set<string>();

  constructor(context: Context, guest: SyncedGuest) {
    this.#context = context;
    this.#guest = guest;
    this.#rules = new PortRuleSync(context, guest.devices);
    context.jobs.start('guest-devices', {
      vm: guest.vm.vm,
      intervalMs: pollMs,
      atTick: true,
      mayFail: true,
      run: () => (guest.isOver() ? 'idle' : this.#poll()),
    });
  }

  /** Returns what the guest has not got, each as a sentence. */
  sync(waitMs = releaseTimeoutMs): Promise<string[]> {
    const problems: string[] = [];
    const done = this.#syncs.run(() => this.#guest.track(this.#sync(waitMs, problems)));
    return Promise.all([this.syncRules(), done]).then(([ofRules]) => [...ofRules, ...problems]);
  }

  onDeviceLeft(): void {
    this.#syncedVersion = null;
    this.#departures += 1;
  }

  /** Like `sync`, for its address filters and firewalls alone. */
  async syncRules(): Promise<string[]> {
    const view = this.#context.storage.vm(this.#guest.vm.vm);
    const problem = view && (await this.#rules.sync(view));
    return problem === null ? [] : [problem];
  }

  /** Like `syncRules`, even if the definition has not changed. */
  checkRules(): Promise<string[]> {
    this.#rules.forget();
    return this.syncRules();
  }

  async #poll(): Promise<void> {
    const { vm, mustWait } = this.#guest;
    await this.syncRules();
    const { version = 0, disks = [] } = this.#context.storage.vm(vm.vm)?.spec ?? {};
    const isSynced =
      version === this.#syncedVersion && sameJson(limitsByDisk(disks), this.#syncedLimits);
    if (!mustWait() && !isSynced) await this.sync(0);
  }

  async #sync(waitMs: number, problems: string[]): Promise<void> {
    const { vm, mustWait } = this.#guest;
    const view = this.#context.storage.vm(vm.vm);
    this.#syncedVersion = null;
    if (view === null || mustWait()) return;
    const departures = this.#departures;
    const areLimited = await this.#syncLimits(view, problems);
    await this.#syncUsb(view, problems);
    // No card is added before its rules.
    const hasRules = (await this.syncRules()).length === 0;
    if (hasRules) await this.#restoreNics(view);
    const areSettled = hasRules && (await this.#syncNics(view, waitMs, problems));
    const hasSize = await this.#guest.size.sync(view, problems);
    const isCurrent = departures === this.#departures;
    if (areLimited && areSettled && hasSize && isCurrent)
      this.#syncedVersion = view.spec.version ?? 0;
  }

  /** Returns whether nothing is left to try. */
  async #syncLimits({ spec }: VmView, problems: string[]): Promise<boolean> {
    const limits = limitsByDisk(spec.disks);
    const stall = this.#guest.stall();
    if (stall === null) {
      this.#syncedLimits = limits;
      return this.#guest.devices.setDiskLimits(limits);
    }
    if (!sameJson(limits, this.#syncedLimits))
      problems.push(`The running guest gets its I/O limits later: ${stall}.`);
    return false;
  }

  /** The guest's driver goes on looking for a device that it lacks. */
  async #syncUsb({ spec }: VmView, problems: string[]): Promise<void> {
    try {
      for (const pool of new Set(await this.#guest.devices.setUsb?.(spec.usb ?? []))) {
        problems.push(
          `Pool ${pool} has no free USB device on the VM's host. The guest gets one as soon as it has.`,
        );
      }
    } catch (error) {
      if (!isError(error, 'guest-failed') && !isError(error, 'path-unusable')) throw error;
      problems.push(`The running guest has not got all its USB devices: ${error.reason}.`);
    }
  }

  /** Plugs in again the cards that the guest has let go of unasked, or after their removal was withdrawn. */
  async #restoreNics({ spec, activeSpec }: VmView): Promise<void> {
    const { vm, devices, onLacking } = this.#guest;
    if (activeSpec.hardware?.spareNicPorts === undefined) return;
    const present = await devices.nics();
    const isLeft = ({ name }: Nic): boolean => has(spec.nics ?? [], name) && !has(present, name);
    const lacking: string[] = [];
    for (const nic of (activeSpec.nics ?? []).filter(isLeft)) {
      try {
        if (!this.#lacking.includes(nic.name)) await devices.addNic(nic);
        else lacking.push(nic.name);
      } catch (error) {
        if (!isError(error, 'guest-failed') && !isError(error, 'path-unusable')) throw error;
        lacking.push(nic.name);
      }
      if (lacking.includes(nic.name)) continue;
      const text = `Attached ${nic.name} to VM ${vm.name} again: its guest had let go of it`;
      this.#context.emit('vm.nicAttached', text, vm);
    }
    this.#lacking = lacking;
    onLacking(lacking);
  }

  /** Only what the record lists as pending is changed, so an outdated record never undoes a newer change. A card whose
   * settings have changed waits for the next start. Returns whether nothing is left to try. */
  async #syncNics(view: VmView, waitMs: number, problems: string[]): Promise<boolean> {
    const { devices } = this.#guest;
    const { nics: wanted = [] } = view.spec;
    const { nics: active = [], hardware } = view.activeSpec;
    if (view.activeSpec === view.spec || hardware?.spareNicPorts === undefined) return true;
    const removed = active.filter(({ name }) => !has(wanted, name));
    for (const { name } of removed) {
      await devices.removeNic(name);
      this.#leaving.add(name);
    }
    const left = await this.#released(removed, waitMs);
    for (const { name } of removed.filter((nic) => has(left, nic.name))) {
      problems.push(
        `The guest has not released ${name} within ${waitMs / 1000} s: it may be booting, or lack support for PCI hot-plug. The card is removed when it does, or at the next start.`,
      );
    }
    for (const name of this.#leaving) if (!has(left, name)) this.#leaving.delete(name);
    for (const nic of wanted.filter(({ name }) => !has(active, name))) {
      await devices.addNic(nic).catch((error: unknown) => {
        if (!isError(error, 'guest-failed') && !isError(error, 'path-unusable')) throw error;
        const why = asHoldfastError(error).reason;
        problems.push(`${nic.name} is added at the next start: ${why}.`);
      });
    }
    const isChanged = await this.#recordNics(view, await devices.nics());
    return !isChanged && this.#leaving.size === 0;
  }

  /** Waits until the guest has none of these cards, and returns the cards that it has then. */
  async #released(cards: readonly Nic[], waitMs: number): Promise<readonly Nic[]> {
    const { clock } = this.#context;
    const untilMs = clock.now() + waitMs;
    for (;;) {
      const nics = await this.#guest.devices.nics();
      if (clock.now() >= untilMs || !cards.some(({ name }) => has(nics, name))) return nics;
      await pause(clock, releasePollMs);
    }
  }

  /** Corrects the note of what the guest runs with, from which pending changes and a migration's needs follow. Returns
   * whether it was wrong. */
  async #recordNics({ activeSpec }: VmView, cards: readonly Nic[]): Promise<boolean> {
    const { storage, emit } = this.#context;
    const { vm } = this.#guest;
    const { nics: before = [] } = activeSpec;
    // The guest knows the address filters and firewalls that its cards began with, and the note later ones.
    const { nics } = withPresentSecurity({ nics: cards }, activeSpec);
    const hardwareOf = (all: readonly Nic[]) => all.map(withoutSecurity) as unknown as JsonValue;
    if (sameJson(hardwareOf(before), hardwareOf(nics))) return false;
    const expected = storage.getMetadata(runnerService, startedWithKey, [vm.vm]).values[0]?.value;
    const noted = expected as { readonly values?: Partial<VmSpec> } | undefined;
    const { nics: _, hardware, ...others } = noted?.values ?? {};
    if (expected === undefined || hardware === undefined) return true;
    const values = {
      ...others,
      hardware: withCards(hardware, nics),
      ...(nics.length === 0 ? {} : { nics }),
    };
    const value = { ...noted, values } as unknown as JsonValue;
    await storage.setMetadata(vm.vm, runnerService, startedWithKey, value, {
      heldAtEpoch: vm.epoch,
      expected,
    });
    for (const { name } of before.filter((nic) => !has(nics, nic.name))) {
      emit('vm.nicDetached', `Detached ${name} from VM ${vm.name}`, vm);
    }
    for (const { name } of nics.filter((nic) => !has(before, nic.name))) {
      emit('vm.nicAttached', `Attached ${name} to VM ${vm.name}`, vm);
    }
    return true;
  }
}
