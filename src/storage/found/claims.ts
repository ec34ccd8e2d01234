// Gives found replicas back to their disks. The record changes first, and the files follow the record: out of the former store's
// folder on this host, and into such a folder on a former host that returns. See docs/internals/protocols/found-replicas.md.

import { namedComponents } from '../../model/disk-copies.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import {
  type Component,
  type DiskRecord,
  isQuorum,
  type NamespaceRecord,
  type ObjectRecord,
} from '../../model/record.ts';
import type { Timer } from '../../ports/clock.ts';
import { syncFile } from '../../ports/disk-calls.ts';
import { objectOf } from '../block/orphans.ts';
import { withFiles } from '../component/files.ts';
import type { ComponentStore } from '../component/store.ts';
import type { Device, HostDevices } from '../devices/pool.ts';
import { componentsOn } from '../devices/pooled-device.ts';
import { classOf, devicesOf, deviceWith, nameOf } from '../devices/report.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import type { ReplicaMove } from '../disk/open-disk.ts';
import { moved } from '../disk/replica-move.ts';
import type { ServedDisks } from '../export/served-disks.ts';
import type { LockParts } from '../lock/parts.ts';
import { doubtAboutReplica, outdatedText, siblingsOf, type Witnesses } from './evidence.ts';
import { folderOf, moveComponent } from './folders.ts';
import { type Find, versionOf } from './former-stores.ts';

const pollMs = 3000;
const moveTimeoutMs = 15_000;

interface ClaimsOptions
  extends Witnesses,
    Pick<
      LockParts,
      'self' | 'clock' | 'log' | 'directory' | 'records' | 'locks' | 'holder' | 'emit'
    > {
  readonly disks: ServedDisks;
  readonly devices: HostDevices;
  readonly components: ComponentStore;
}

export class Claims {
  readonly #options: ClaimsOptions;
  /** The disks with a component that has moved, and may have left its files on this host. */
  readonly #unchecked = new Set<ObjectId>();
  #locked: { readonly vm: VmId; readonly released: Promise<unknown> } | null = null;
  #timer: Timer | null = null;
  #isRunning = false;
  #isStopped = true;

  constructor(options: ClaimsOptions) {
    const { peer, directory, devices, locks, holder } = options;
    this.#options = options;
    peer.serve('found.move', (move) => this.#moveAsHolder(move));
    directory.onChange((record) => this.#notice(record));
    devices.onChange(() => this.#checkAll());
    locks.onYield(async (vm) => void (this.#locked?.vm === vm && (await this.#locked.released)));
    holder.onLease({ lapsed: (vm, paused) => void (this.#locked?.vm === vm && paused()) });
  }

  start(): void {
    this.#isStopped = false;
    this.#checkAll();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #checkAll(): void {
    for (const { record } of this.#options.directory.entries()) this.#notice(record);
    void this.#run();
  }

  #notice(record: ObjectRecord): void {
    if (record.kind !== 'disk' || !namedComponents(record).some((one) => one.formerStores)) return;
    this.#unchecked.add(record.id);
    void this.#run();
  }

  async #run(): Promise<void> {
    if (this.#isRunning || this.#isStopped) return;
    const { clock, formerStores } = this.#options;
    this.#isRunning = true;
    this.#timer?.cancel();
    for (const device of formerStores.unread()) await this.#step(() => formerStores.scan(device));
    if (this.#unchecked.size > 0) await this.#step(() => this.#setAside());
    for (const find of formerStores.replicas()) await this.#step(() => this.#claim(find));
    this.#isRunning = false;
    const left = formerStores.unread().length + formerStores.replicas().length;
    if (left + this.#unchecked.size > 0 && !this.#isStopped)
      this.#timer = clock.after(pollMs, () => void this.#run());
  }

  async #step(work: () => Promise<void>): Promise<void> {
    const { formerStores, log } = this.#options;
    if (this.#isStopped) return;
    await formerStores.turns.run(work).catch((error: unknown) => {
      log.debug(`found replicas have to wait: ${asHoldfastError(error).message}`);
    });
  }

  /** No record names a former store again, so any record that lists it as one is evidence enough. */
  async #setAside(): Promise<void> {
    const { directory, devices, components, formerStores } = this.#options;
    const changed = new Set<Device>();
    for (const object of [...this.#unchecked]) {
      const record = directory.disk(object);
      for (const { id, formerStores: stores = [] } of record ? namedComponents(record) : []) {
        for (const store of stores) {
          const device = devices.named(store);
          if (device?.problem !== null || devices.holding(id) !== device) continue;
          if (!(await componentsOn(device.disk)).includes(id)) continue;
          await components.release(id, (disk) => moveComponent(disk, id, { to: folderOf(store) }));
          changed.add(device);
        }
      }
      if (directory.disk(object) === record) this.#unchecked.delete(object);
    }
    for (const device of changed) await formerStores.scan(device);
  }

  async #claim(find: Find): Promise<void> {
    const { directory, devices } = this.#options;
    const { id, store } = find;
    if (store.replicas.get(id) !== find) return; // it was discarded
    const record = directory.disk(objectOf(id));
    const vm = record && directory.namespace(record.vm);
    const named = record && namedComponents(record, ['target', 'partial']);
    const old = named?.find((one) => one.id === id);
    if (old?.formerStores?.at(-1) === store.id && devices.named(old.store) === store.device)
      return this.#putInPlace(find);
    if (!record || !vm || old?.store !== store.id) return void (find.obstacle = null);
    find.obstacle =
      this.#obstacle(old, record, vm) ??
      (await this.#move(find, record, vm).catch((error) => asHoldfastError(error).message));
  }

  #obstacle(old: Component, record: DiskRecord, vm: NamespaceRecord): string | null {
    const { self, devices, components, isReachable, reachableHosts } = this.#options;
    const works = (one: { host: HostId; store: StoreId }) => isReachable(one.host, one.store);
    if (works(old)) return `It is a copy, and ${old.host} still has the original`;
    if (!isQuorum(record, works) || !isQuorum(vm, works))
      return 'Its VM lacks a majority of voters';
    const hasFiles = components.has(old.id) && old.host !== self;
    // A host finds a component by its id alone.
    if (hasFiles || deviceWith(devices.report(), old.store) !== null)
      return `The original is still among the devices of ${self}`;
    const siblings = siblingsOf(record, old.id).filter(works);
    const isCurrent =
      record.inSync.includes(old.id) || record.upToDate?.some(({ id }) => id === old.id);
    if (isCurrent && !objectAccessibility(record, isReachable).accessible) return null;
    if (record.unreadable === undefined && siblings.some(({ host }) => host === self))
      return `${self} has another replica of its disk`;
    // The guest of a host that is only cut off may resume, so its lock is left alone.
    const { holder } = vm.lock;
    return holder === null || reachableHosts().includes(holder)
      ? null
      : `${holder} is down, and has the lock of its VM`;
  }

  /** Returns why the replica was not moved. */
  async #move(find: Find, record: DiskRecord, vm: NamespaceRecord): Promise<string | null> {
    const { self, locks, reachableHosts } = this.#options;
    const { holder } = vm.lock;
    if (holder !== null && reachableHosts().includes(holder))
      return this.#moveBy(holder, find, record);
    const doubt = await doubtAboutReplica(this.#options, find, record);
    if (doubt !== null) return doubt;
    const work = locks.lock(vm.vm, { use: 'repair' }).then(async (epoch) => {
      try {
        return await this.#moveBy(self, find, record);
      } finally {
        await locks.unlock(vm.vm, epoch);
      }
    });
    this.#locked = { vm: vm.vm, released: work.catch(() => null) };
    return work.finally(() => (this.#locked = null));
  }

  async #moveBy(holder: HostId, find: Find, record: DiskRecord): Promise<string | null> {
    const { self, peer, devices, formerStores } = this.#options;
    const { id, store, usedBytes } = find;
    // The program that has copied the files may not have synced them.
    const sizeBytes = await withFiles(store.disk, id, async ({ header, data, meta }) => {
      await Promise.all([syncFile(header), syncFile(data)]);
      return meta.sizeBytes;
    });
    const doubt = await doubtAboutReplica(this.#options, find, record);
    if (doubt !== null) return doubt;
    const device = devicesOf(devices.report()).find((one) => nameOf(one) === store.device.name);
    if (device?.id == null || device.problem !== null) return 'Its device has failed';
    const move: ReplicaMove = {
      ...{ component: id, from: store.id, to: { host: self, store: device.id } },
      ...{ epoch: record.fence.epoch, wasInSync: record.inSync.includes(id) },
      version: versionOf(find),
      deviceClass: classOf(device),
      isAllocated: usedBytes >= sizeBytes,
    };
    const isMoved = await peer.ask(holder, 'found.move', move, moveTimeoutMs);
    await (isMoved ? this.#putInPlace(find) : formerStores.markOutdated(store));
    return isMoved ? null : outdatedText;
  }

  async #moveAsHolder(move: ReplicaMove): Promise<boolean> {
    const { directory, disks, records, holder } = this.#options;
    const object = objectOf(move.component);
    const record = directory.disk(object);
    const open = record && disks.openDisk(record);
    if (open !== null) return open.moveReplica(move);
    await records.changeDisk(object, (current) => {
      // An opening that begins after this check reads the record that this change writes.
      const epoch = holder.heldEpoch(current.vm);
      const isClosed = epoch !== null && epoch >= move.epoch && !disks.mayBeOpen(object, epoch);
      const next = isClosed ? moved(current, move) : null;
      if (next === null) throw new HoldfastError('conflict', 'Its disk is being used');
      return next;
    });
    return true;
  }

  async #putInPlace({ id, store }: Find): Promise<void> {
    const { self, components, directory, emit } = this.#options;
    await moveComponent(store.device.disk, id, { from: folderOf(store.id) });
    store.replicas.delete(id);
    components.add(id, store.device);
    const record = directory.disk(objectOf(id));
    const vm = record && directory.namespace(record.vm);
    if (!record || !vm) return;
    const text = `A replica of ${vm.name}/${record.name} was found on the device ${store.device.name} of ${self}, and belongs to the disk again`;
    emit('storage.replicaFound', text, vm);
  }
}
