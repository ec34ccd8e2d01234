// Opens a VM's disks for its guest, hot-plugs those that it lacks, and kills the guest if one of them loses acknowledged writes.

import type { HoldfastError } from '../model/errors.ts';
import { operationRules } from '../model/operations/conflicts.ts';
import {
  chainOf,
  deviceDisks,
  isSnapshotPart,
  layersOf,
  overlaysOf,
} from '../model/snapshots/chain.ts';
import { dormantObjects } from '../model/snapshots/dependence.ts';
import { movedAt } from '../model/storage/disk-move.ts';
import { isSwap } from '../model/vm/swap.ts';
import {
  type DiskSpec,
  hardDisks,
  imagesOf,
  isObjectDisk,
  isRbdDisk,
  objectDisks,
} from '../model/vm/vm.ts';
import { type ServedDisk } from '../ports/guests.ts';
import type { OpenDisks, ParkedDisks } from '../storage/api/storage.ts';
import { hotplugAbsentDisks } from './absent-disks.ts';
import type { BackendOf } from './backends/backend.ts';
import { serveToGuest } from './backends/guest-bases.ts';
import { moveStateIn, type RunnerContext } from './context.ts';
import { killUnable } from './kills.ts';
import { changeHardware, type LocalVm, type LocalVms } from './local-vms.ts';
import type { PathFence } from './path-fence.ts';
import { closeRelays, type Teardown } from './teardown.ts';

interface Parts {
  readonly vms: LocalVms;
  readonly teardown: Teardown;
  readonly backendOf: BackendOf;
  readonly pathFence: PathFence;
}

export class GuestDisks {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  /** The latest call of `hotplugLater` for each VM, which ends the retries of earlier ones. */
  readonly #latest = new WeakMap<LocalVm, object>();

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** `runningWithout`: for a guest that runs already, the disks that it was started without. */
  async open(entry: LocalVm, runningWithout?: readonly string[]): Promise<OpenDisks> {
    const disks = this.#recorded(entry);
    const absent = (runningWithout ?? []).flatMap((name) => chainOf({ disks }, name));
    return this.#context.storage.openDisks(entry.vm, {
      epoch: entry.epoch,
      guestRuns: runningWithout !== undefined,
      without: [...absent, ...dormantObjects({ disks })],
      onWritesLost: () => this.#writesLost(entry),
    });
  }

  /** See `ParkedDisks.openAll`. */
  openAllParked(entry: LocalVm, parked: ParkedDisks): Promise<OpenDisks | null> {
    return parked.openAll({ epoch: entry.epoch, onWritesLost: () => this.#writesLost(entry) });
  }

  /** Opens the disks of a guest that has migrated here, in `entry.reopening`. */
  openParked(entry: LocalVm, parked: ParkedDisks): void {
    const options = { epoch: entry.epoch, onWritesLost: () => this.#writesLost(entry) };
    entry.reopening = parked.open(options).then((disks) => {
      entry.disks = disks;
    });
    entry.reopening.catch(() => undefined); // whoever waits for it handles that
  }

  /** Hot-plugs these disks as soon as they can be opened. See `Hotplug` for `unconfirmed`. Also opens the objects
   * that only snapshots have, because their writer repairs them. */
  hotplugLater(
    entry: LocalVm,
    absent: readonly string[],
    unconfirmed: readonly string[] = [],
  ): void {
    const { vm, name, epoch, guest, disks } = entry;
    if (guest === null || disks === null) return;
    const call = {};
    this.#latest.set(entry, call);
    const isOver = () =>
      this.#parts.vms.isStopping(entry) ||
      entry.guest !== guest ||
      entry.disks !== disks ||
      this.#latest.get(entry) !== call;
    // An operation works with the machine as it was. And QEMU drains all disks for a hot-plug, so it would
    // stall until Ceph or the backup is back. The copy of a live restore takes hours, and does not touch the machine.
    const isBusy = () => entry.operation !== null && entry.operation !== operationRules.liveRestore;
    const mustWait = () =>
      isOver() ||
      isBusy() ||
      this.#waitsForCeph(entry) ||
      guest.stalls.current.some(({ kind }) => kind === 'restore');
    const dormant = dormantObjects({ disks: this.#recorded(entry) });
    const isDeleted = (disk: string) =>
      dormant.includes(disk) && !this.#recorded(entry).some((it) => it.name === disk);
    hotplugAbsentDisks(this.#context, {
      vm: { vm, name, epoch },
      guest,
      absent,
      unconfirmed,
      dormant,
      isOver,
      tryAttach: async (disk) => isDeleted(disk) || this.attach(entry, disk, mustWait),
    });
  }

  /** Sees to it that the guest gets every disk that the VM's record names now. */
  followRecord(entry: LocalVm): void {
    const absent = this.absent(entry);
    const changed = entry.guest?.hotplug?.changed ?? [];
    const disks = this.#recorded(entry);
    const optional = objectDisks(disks).filter(({ required }) => required === false);
    const unconfirmed = [...optional, ...disks.filter(({ name }) => changed.includes(name))]
      .map(({ name }) => name)
      .filter((name) => !absent.includes(name));
    this.hotplugLater(entry, absent, unconfirmed);
  }

  /** Returns the disks of the VM that its guest does not have. Swap comes only with a start, and is left out. */
  absent({ vm, guest }: LocalVm): string[] {
    const view = this.#context.storage.vm(vm);
    const attached = guest?.disks ?? null;
    if (view === null || attached === null) return [...(view?.detached ?? [])];
    const names = deviceDisks(view.spec.disks).flatMap((disk) => (isSwap(disk) ? [] : disk.name));
    return names.filter((name) => !attached.includes(name));
  }

  /** Plugs one of the VM's disks in, and returns whether the guest has it. Rejects like `Guest.attachDisk`. */
  async attach(entry: LocalVm, name: string, mustWait = () => false): Promise<boolean> {
    const { guest, disks } = entry;
    const disk = this.#recorded(entry).find((one) => one.name === name);
    if (guest === null || disks === null || disk === undefined || mustWait()) return false;
    if (isSwap(disk)) return true; // it is never hot-plugged, so there is nothing to retry
    if (isSnapshotPart(disk))
      return !isObjectDisk(disk) || 'socket' in (await disks.openLate(name));
    const { hotplug } = guest;
    if (hotplug?.changed.includes(name) === true) {
      const presence = await hotplug.presence(name);
      if (presence !== 'absent' || mustWait()) return presence === 'attached';
    }
    const chainNow = () => chainOf({ disks: this.#recorded(entry) }, name);
    const names = chainNow();
    if (!isObjectDisk(disk)) {
      if (hotplug === undefined) return false;
      const layers = names.length === 1 ? [] : await openAll(disks, names.slice(1));
      if (layers.length < names.length - 1 || mustWait() || chainNow().join() !== names.join())
        return false;
      const plug = async () => {
        if ('path' in disk) await this.#parts.pathFence.addDisk(entry, disk);
        await hotplug.plug(disk, await this.#relay(entry, disk), layers);
      };
      await changeHardware(entry, plug());
      return true;
    }
    const [opened, ...parts] = await openAll(disks, names);
    const layers = overlaysOf({ disks: this.#recorded(entry) }, name).length === 0 ? parts : [];
    if (opened === undefined || mustWait() || guest.state !== 'running') return false;
    // An operation may have come and gone meanwhile.
    if (chainNow().join() !== names.join()) return false;
    if (layers.length > 0 && guest.disks?.includes(name) === true) return true;
    const plugged =
      hotplug === undefined || disk.media !== undefined
        ? guest.attachDisk({ name, socket: opened.socket })
        : hotplug.plug(disk, opened.socket, layers);
    await changeHardware(entry, plugged);
    return true;
  }

  /** For an adopted guest: relays the disks that were hot-plugged or had layers at its launch, and have not moved since. */
  async reopenRelays(entry: LocalVm): Promise<void> {
    const { storage } = this.#context;
    const { hotplug, layers, disks } = entry.guest ?? {};
    const bases = layers?.atLaunch.filter((name) => disks?.includes(name) !== false);
    const served = [...(hotplug?.served ?? []), ...(bases ?? [])];
    const plugged = hardDisks(this.#recorded(entry)).filter(({ name }) => served.includes(name));
    const moved = movedAt(moveStateIn(storage, entry.vm), entry.epoch);
    for (const disk of plugged) {
      if (moved[disk.name] === undefined)
        await this.#relay(entry, disk, bases?.includes(disk.name));
    }
  }

  /** Returns the socket; null if the disk needs no relay. The guest must not have a client of its own for it: that is fenced. */
  async #relay(entry: LocalVm, disk: DiskSpec, wasBase = false): Promise<string | null> {
    const backend = this.#parts.backendOf(disk);
    if (backend.relay === undefined) return null;
    const { name } = disk;
    const hasLayers = layersOf({ disks: this.#recorded(entry) }, name).length > 0;
    if (isRbdDisk(disk) && (hasLayers || wasBase))
      return (await serveToGuest(this.#context, entry, disk)).served.socket;
    const id = `plugged-${name}`;
    const onError = ({ message }: HoldfastError): void => {
      if (!this.#parts.vms.isStopping(entry))
        killUnable(this.#parts.teardown, entry, 'storage', `${name} has failed: ${message}`);
    };
    if (!entry.relays.has(id)) {
      await closeRelays(entry, (_id, relayed) => relayed === name);
      await backend.relay(entry, { id, name }, onError);
    }
    return this.#context.socketPath(entry.vm, name);
  }

  #recorded({ vm }: LocalVm): readonly DiskSpec[] {
    return this.#context.storage.vm(vm)?.spec.disks ?? [];
  }

  #waitsForCeph({ vm }: LocalVm): boolean {
    const { storage, cephPools } = this.#context;
    return cephPools.problemOf(imagesOf(storage.vm(vm)?.spec.disks ?? [])) !== null;
  }

  /** The guest relies on the lost writes, so it must not continue. */
  #writesLost(entry: LocalVm): void {
    const { log } = this.#context;
    // The guest's process may be coming up. The start kills it once it is there, before the lock is released.
    if (entry.life.is('starting')) return entry.start?.cancel('writesLost');
    // A reset would be faster, but it would wait for replies that the disk must not send any more.
    const wasStopping = this.#parts.vms.isStopping(entry);
    killUnable(
      this.#parts.teardown,
      entry,
      'storage',
      'a disk lost acknowledged writes that were not flushed',
    );
    // The teardown kills the guest too, but for an adopted guest it is queued behind the opening of all its disks.
    if (!wasStopping) entry.guest?.kill().catch((error: unknown) => log.debug(String(error)));
  }
}

/** Empty if one of them cannot be opened now. */
async function openAll(disks: OpenDisks, names: readonly string[]): Promise<ServedDisk[]> {
  const served: ServedDisk[] = [];
  for (const name of names) {
    const opened = await disks.openLate(name);
    if ('reason' in opened) return [];
    served.push({ name, socket: opened.socket });
  }
  return served;
}
