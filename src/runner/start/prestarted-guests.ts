// Prestarted guests: the process of a VM that HA is about to restart here, launched while the failed host's lease runs out.
// Its processors are stopped and its exports are parked, so it is no instance of the VM, and may be discarded at any
// time. Only a start that has the lock uses it. See "Prestarted guests" in docs/internals/protocols/ha.md.

import {
  type Footprint,
  footprintOf,
  hasRoom,
  isOvercommitted,
  joint,
  less,
  type Room,
} from '../../model/ha/footprint.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import { packetFilterNeed } from '../../model/network/card-security.ts';
import { passthroughNeed } from '../../model/passthrough/requests.ts';
import { machineKeys, settingNeeds } from '../../model/vm/settings/values.ts';
import { objectDisks, type VmSpec } from '../../model/vm/vm.ts';
import { settlesWithin, type Timer } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import type { ParkedDisks, VmView } from '../../storage/api/storage.ts';
import type { RunnerContext } from '../context.ts';
import type { SharedParts } from '../parts.ts';
import type { Admission } from './admission.ts';
import { launchOf } from './launch.ts';

/** The guard's deadline until the start replaces it. It only stops a process that a dead daemon has left behind. */
const guardedForMs = 60_000;
/** How long a discard waits for the process. One that hangs must hold up no start, and is killed when it can be. */
const killTimeoutMs = 2000;
/** More at once would delay the first VMs of a failover, which have the highest priority. */
const launchesAtOnce = 16;

/** The process must neither read nor open a disk before it runs. So it cannot have a disk at a path or on Ceph, UEFI
 * variables, a TPM, swap or a device of the host, nor any need but those of its machine settings and its cards. */
const harmlessNeeds: readonly string[] = [
  ...settingNeeds(machineKeys).filter((need) => need !== passthroughNeed),
  packetFilterNeed,
];

function allowsPrestart({ spec, needs }: VmView): boolean {
  return (
    objectDisks(spec.disks).length === spec.disks.length &&
    spec.swapBytes === undefined &&
    needs.every((need) => harmlessNeeds.includes(need))
  );
}

interface Parts extends Pick<SharedParts, 'vms' | 'backendOf'> {
  readonly admission: Admission;
}

export class PrestartedGuest {
  readonly footprint: Footprint;
  readonly #context: RunnerContext;
  readonly #view: VmView;
  /** The epoch that the next lock will have, unless another host takes one first. */
  readonly #epoch: Epoch;
  /** Never rejects. */
  readonly launching: Promise<void>;
  #parked: ParkedDisks | null = null;
  #guest: Guest | null = null;
  #discarding: Promise<void> | null = null;

  constructor(context: RunnerContext, parts: Parts, view: VmView) {
    this.#context = context;
    this.#view = view;
    this.#epoch = (view.lock.epoch + 1) as Epoch;
    this.footprint = footprintOf([view.spec], context.guests.capabilities());
    this.launching = this.#launch(parts).catch((error: unknown) => {
      context.log.debug(`${view.name}: no prestarted guest: ${String(error)}`, { vm: view.vm });
    });
  }

  /** The parked disks, if the guest is what a start with this lock and specification would launch; otherwise null. */
  async disksFor(epoch: Epoch, spec: VmSpec): Promise<ParkedDisks | null> {
    await this.launching;
    const isSame =
      epoch === this.#epoch && JSON.stringify(spec) === JSON.stringify(this.#view.spec);
    return isSame && this.#isUsable() ? this.#parked : null;
  }

  /** Hands the guest over, for a start that has opened the parked disks; null if it is not usable any more. */
  release(): Guest | null {
    if (!this.#isUsable()) return null;
    this.#discarding = Promise.resolve();
    return this.#guest;
  }

  /** Does nothing after `release`. Never rejects. */
  discard(): Promise<void> {
    this.#discarding ??= (async () => {
      const killed = this.launching.then(() => this.#kill());
      await settlesWithin(this.#context.clock, killTimeoutMs, killed);
      await this.#parked?.close().catch((error: unknown) => this.#context.log.debug(String(error)));
    })();
    return this.#discarding;
  }

  #isDiscarded(): boolean {
    return this.#discarding !== null;
  }

  #isUsable(): boolean {
    return !this.#isDiscarded() && this.#guest?.state === 'running';
  }

  async #launch({ admission, backendOf }: Parts): Promise<void> {
    const { storage, guests, clock, log } = this.#context;
    const { vm, name, spec } = this.#view;
    await admission.assertResources(this.#view);
    if (this.#isDiscarded()) return;
    const names = spec.disks.map((disk) => disk.name);
    this.#parked = await storage.parkDisks(vm, names);
    if (this.#isDiscarded()) return this.#parked.close();
    this.#guest = await guests.start({
      ...launchOf(spec, { disks: this.#parked.disks, missing: [] }, backendOf),
      vm,
      epoch: this.#epoch,
      deadlineMs: clock.now() + guardedForMs,
      isPrestarted: true,
    });
    log.debug(`${name}: its prestarted guest is ready`, { vm });
  }

  /** Resolves after the first attempt. */
  async #kill(): Promise<void> {
    const { clock, log, timings } = this.#context;
    await this.#guest?.kill().catch((error: unknown) => {
      log.warn(`${this.#view.name}: cannot kill its prestarted guest: ${String(error)}`);
      clock.after(timings.changeTimeoutMs, () => void this.#kill());
    });
  }
}

/** The prestarted guests that no start has taken. They reserve no memory: they yield it to any real guest. */
export class PrestartedGuests {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  /** An entry stays until its guest and its exports are gone. */
  readonly #all = new Map<VmId, { readonly prestarted: PrestartedGuest; readonly expiry: Timer }>();
  /** Orders that wait for their launch, with the time at which each expires. */
  readonly #queued = new Map<VmId, number>();
  #launchCount = 0;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** See `VmRunner.prestartedGuests`. */
  prepare(vm: VmId, forMs: number): void {
    this.#queued.set(vm, this.#context.clock.now() + forMs);
    this.#launchQueued();
  }

  #launchQueued(): void {
    for (const [vm, expiresAtMs] of this.#queued) {
      if (this.#launchCount >= launchesAtOnce) return;
      this.#queued.delete(vm);
      this.#launch(vm, expiresAtMs - this.#context.clock.now());
    }
  }

  #launch(vm: VmId, forMs: number): void {
    if (forMs <= 0 || this.#all.has(vm) || this.#parts.vms.isClosed) return;
    const view = this.#admitted(vm);
    if (view === null || !allowsPrestart(view)) return;
    if (!hasRoom(this.#room(), footprintOf([view.spec], this.#context.guests.capabilities())))
      return;
    const prestarted = new PrestartedGuest(this.#context, this.#parts, view);
    const expiry = this.#context.clock.after(forMs, () => void this.discard(vm));
    this.#all.set(vm, { prestarted, expiry });
    this.#launchCount += 1;
    void prestarted.launching.then(() => {
      this.#launchCount -= 1;
      this.#launchQueued();
    });
  }

  /** The caller must release or discard it. */
  take(vm: VmId): PrestartedGuest | null {
    this.#queued.clear(); // from now on the starts need the processors
    const known = this.#all.get(vm);
    known?.expiry.cancel();
    this.#all.delete(vm);
    return known?.prestarted ?? null;
  }

  async discard(vm: VmId): Promise<void> {
    this.#queued.delete(vm);
    const known = this.#all.get(vm);
    if (known === undefined) return;
    known.expiry.cancel();
    await known.prestarted.discard();
    if (this.#all.get(vm) === known) this.#all.delete(vm);
  }

  async discardAll(): Promise<void> {
    this.#queued.clear();
    await Promise.all([...this.#all.keys()].map((vm) => this.discard(vm)));
  }

  /** Call it before a guest of this VM is launched, once its memory is reserved. */
  async makeWayFor(vm: VmId): Promise<void> {
    await this.discard(vm);
    for (const other of [...this.#all.keys()].reverse()) {
      if (!isOvercommitted(this.#room())) return;
      await this.discard(other);
    }
  }

  #admitted(vm: VmId): VmView | null {
    try {
      return this.#parts.admission.admit(vm);
    } catch (error) {
      this.#context.log.debug(`no prestarted guest: ${String(error)}`, { vm });
      return null;
    }
  }

  #room(): Room {
    const footprints = [...this.#all.values()].map(({ prestarted }) => prestarted.footprint);
    return less(this.#parts.vms.room(), joint(footprints));
  }
}
