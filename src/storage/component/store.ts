// The component store holds this host's replicas, on all of its devices, and serves them to the writers of their disks
// over the storage network. This file wires its parts: the table of open components, the inventory, the protocol
// server, the sweeper and one scrub per device.

import { layoutComponents } from '../../model/disk-copies.ts';
import type { ComponentId, ObjectId } from '../../model/ids.ts';
import { type DiskRecord, type ObjectRecord } from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import type { BadBlock, ComponentMessages } from '../block/messages.ts';
import { objectOf } from '../block/orphans.ts';
import type { Device, DevicePool } from '../devices/pool.ts';
import { componentsOn } from '../devices/pooled-device.ts';
import { ComponentInventory } from './inventory.ts';
import { type BorrowedComponent, type ComponentOwner, OpenComponents } from './open-components.ts';
import { InventoryServer, type MakeRoom } from './requests/inventory-server.ts';
import { DeviceScheduler } from './scheduling/device-scheduler.ts';
import type { Scrubs } from './scrub/scrubs.ts';
import { ComponentServer } from './server.ts';
import { SpaceReservations, type SpaceReservationsOptions } from './space-reservations.ts';
import { Sweeper } from './sweeper.ts';

export interface ComponentStore {
  /** Removes the components of a deleted object, now and whenever one turns up. */
  objectDeleted(object: ObjectId): void;
  /** Removes the components of the object that its record can never name again. */
  objectChanged(record: DiskRecord, previous: ObjectRecord | null): void;
  /** The objects that have a component on this host. Rejects while one of its devices is unavailable. */
  objects(): Promise<ReadonlySet<ObjectId>>;
  has(id: ComponentId): boolean;
  /** Takes a component whose files have been put on the device. */
  add(id: ComponentId, device: Device): void;
  /** Closes and forgets a component, whose files `takeFiles` then takes away. */
  release(id: ComponentId, takeFiles: (disk: LocalDisk) => Promise<void>): Promise<void>;
  /** Stops opening components, and closes those on this device. Resolves when nothing is in flight there. */
  close(device: Device): Promise<void>;
}

interface ComponentStoreOptions extends Pick<Environment, 'peer' | 'clock' | 'log' | 'probe'> {
  /** The store starts and stops them. */
  readonly scrubs: Scrubs;
  readonly scrubIntervalMs: number;
  /** A writer considers a component lost after this long without a response or a keepalive. */
  readonly timeoutMs: number;
  /** Called for each bad block that the scrub finds in a component without a writer. `text`: what to tell users; null for
   * all but the first in a while. */
  readonly onBadBlock: (block: BadBlock, text: string | null) => void;
  readonly pool: DevicePool;
  /** Distinguishes this start of the daemon from all others. */
  readonly incarnation: number;
  readonly isDeleted: (object: ObjectId) => boolean;
  /** The last known record of the disk. */
  readonly diskOf: (object: ObjectId) => DiskRecord | null;
  readonly freeBytesForReplicas: SpaceReservationsOptions['freeBytesOn'];
  readonly makeRoom?: MakeRoom;
  /** See `Floor`. */
  readonly floor: () => number;
  /** Opens the components and serves their writers. Absent: this thread does. */
  readonly owner?: ComponentOwner | undefined;
}

export function createComponentStore(options: ComponentStoreOptions): ComponentStore {
  const { clock, pool, log, scrubs, isDeleted, diskOf } = options;
  const peer = typedPeer<ComponentMessages>(options.peer);
  const { self } = peer;
  const open = options.owner ?? serveInThisThread(options);
  const reservations = new SpaceReservations({
    self,
    freeBytesOn: options.freeBytesForReplicas,
    isOvercommitted: ({ object, thick }) =>
      thick !== true && diskOf(object)?.overcommitted === true,
    isNamed({ object, component }) {
      const record = diskOf(object);
      return record !== null && layoutComponents(record).some(({ id }) => id === component);
    },
  });
  const inventory = new ComponentInventory({ self, pool, open, reservations, isDeleted });
  const isStopped = () => open.isStopped;
  const sweeper = new Sweeper({ clock, log, pool, inventory, isDeleted, diskOf, isStopped });

  pool.onChange((device) => {
    if (device.problem === null) sweeper.scan(device);
    else open.evictDevice(device);
  });
  scrubs.start(pool, {
    clock,
    log,
    intervalMs: options.scrubIntervalMs,
    borrow: (id) => open.borrow(id),
    onBad: badBlockReporter(options, open),
  });
  for (const device of pool.devices) {
    // A data device is scanned when it becomes available.
    if (device.problem === null || device === pool.devices[0]) sweeper.scan(device);
  }
  new InventoryServer({ self, log, pool, inventory, sweeper, makeRoom: options.makeRoom }).listen(
    peer,
  );

  return {
    objectDeleted: (object) => sweeper.removeObject(object),
    objectChanged: (record, previous) => sweeper.removeOrphans(record, previous),
    async objects() {
      const devices = pool.devices.filter(({ isRemoved }) => isRemoved !== true);
      const lists = await Promise.all(devices.map(async ({ disk }) => componentsOn(disk)));
      return new Set(lists.flat().map(objectOf));
    },
    has: (id) => inventory.has(id),
    add(id, device) {
      if (device !== pool.devices[0]) device.components.add(id);
      inventory.register(id);
    },
    release: (id, takeFiles) => inventory.remove(id, takeFiles),
    close(device) {
      scrubs.stop();
      return open.shutDown(device);
    },
  };
}

function serveInThisThread(options: ComponentStoreOptions): ComponentOwner {
  const { peer, clock, pool, log, timeoutMs, incarnation, floor, probe } = options;
  const { self } = peer;
  const open = new OpenComponents({ self, clock, pool, log, timeoutMs, incarnation });
  const scheduler = new DeviceScheduler(clock, timeoutMs);
  new ComponentServer({ self, log, pool, open, scheduler, floor, probe }).listen(peer);
  return open;
}

/** Returns the handler for the scrub's findings. It passes a bad block to the component's writer, or else reports it. */
function badBlockReporter(
  options: ComponentStoreOptions,
  open: ComponentOwner,
): (component: BorrowedComponent['component'], offset: number) => void {
  const peer = typedPeer<ComponentMessages>(options.peer);
  const toldAtMs = new Map<ComponentId, number>();

  function report(component: ComponentId, object: ObjectId, offset: number): void {
    const nowMs = options.clock.now();
    const isNews = nowMs - (toldAtMs.get(component) ?? -Infinity) > options.scrubIntervalMs;
    if (isNews) toldAtMs.set(component, nowMs);
    const text = `The block at offset ${offset} of component ${component} on ${peer.self} is corrupt or unreadable, and more may be. They are repaired from another replica, if there is one`;
    options.onBadBlock({ component, object, offset }, isNews ? text : null);
  }

  return (component, offset) => {
    const { component: id, object } = component.meta;
    const writer = open.writers.get(id);
    if (!component.hasWriter || writer === undefined) return report(id, object, offset);
    // The writer knows the other replicas. But it may have closed the disk since.
    peer.ask(writer, 'component.bad', { component: id, object, offset }, options.timeoutMs).then(
      (isOpen) => isOpen === true || report(id, object, offset),
      () => report(id, object, offset),
    );
  };
}
