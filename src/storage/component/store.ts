// Serves the components of this host, on all of its devices, to the writers of their disks over the storage network. A
// component is opened on first use, and removed when its object is deleted. Components on a device that is not used any
// more are closed. All others stay open when their disk is closed: only in memory is it known which checksums are exact
// where something was written last.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, HostId, ObjectId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { allComponents, type DiskRecord, type ObjectRecord } from '../../model/record.ts';
import type { Peer, Reply } from '../../peer/peer.ts';
import type { Clock } from '../../ports/clock.ts';
import { DiskError } from '../../ports/disk.ts';
import type { Log } from '../../ports/log.ts';
import {
  type AbandonComponent,
  type BadBlock,
  type ClearIntent,
  type CreateComponent,
  decodeRegions,
  encodeRegions,
  type FlushComponent,
  type ReadComponent,
  type TakeAnswer,
  type TakeComponent,
  type WriteComponent,
  type ZeroComponent,
} from '../block/messages.ts';
import { isLeftover, objectOf } from '../block/orphans.ts';
import type { Device, DevicePool } from '../devices/pool.ts';
import { componentsOn } from '../devices/pooled-device.ts';
import { allocate } from './allocate.ts';
import { PageCache } from './block-checksums.ts';
import { type OpenComponent, openComponent } from './component.ts';
import { componentError } from './errors.ts';
import { createComponentFiles, removeComponentFiles } from './files.ts';
import { createScrub } from './scrub.ts';
import { CopyRoom, type CopyRoomOptions } from './space-reservations.ts';
import { LongSyncs } from './sync-keepalive.ts';

/** Pause before another attempt, after something that was to be removed could not be. */
const sweepAgainMs = 60_000;

export interface ComponentStore {
  /** Removes the components of a deleted object, now and whenever one turns up. */
  objectDeleted(object: ObjectId): void;
  /** Removes those components of the object that its record can not name any more. */
  objectChanged(record: DiskRecord, previous: ObjectRecord | null): void;
  /** The objects that have a component on this host. Rejects while one of its devices is not used. */
  objects(): Promise<ReadonlySet<ObjectId>>;
  /** Stops opening components, and closes those on this device. Resolves when nothing is in flight there. */
  close(device: Device): Promise<void>;
}

export function createComponentStore(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly scrubIntervalMs: number;
  /** A writer that has no sign of an answer for so long takes a component for lost. */
  readonly timeoutMs: number;
  /** Called for a bad block that the scrub finds in a component that nobody has taken. */
  readonly onBadBlock: (object: ObjectId, text: string) => void;
  readonly pool: DevicePool;
  readonly log: Log;
  /** Distinguishes this start of the daemon from all others. */
  readonly incarnation: number;
  readonly isDeleted: (object: ObjectId) => boolean;
  /** The disk's record, as far as it is known here. */
  readonly diskOf: (object: ObjectId) => DiskRecord | null;
  /** See `CopyRoom`. */
  readonly roomForCopies: CopyRoomOptions['roomOn'];
}): ComponentStore {
  const { peer, pool, log } = options;
  const open = new Map<ComponentId, Promise<OpenComponent>>();
  const ready = new Map<ComponentId, OpenComponent>();
  /** Components that are being closed. None is opened again before its requests in flight have ended. */
  const closing = new Map<ComponentId, Promise<void>>();
  /** By component: the host that took it last. */
  const holders = new Map<ComponentId, HostId>();
  /** Components to be opened anew because a sync failed, which is to be noted in them then. */
  const doubtful = new Set<ComponentId>();
  /** Components of which a sync has failed, until one succeeds. */
  const failedSyncs = new Set<ComponentId>();
  /** By component: the number of takes under way. */
  const taking = new Map<ComponentId, number>();
  /** By object: its components on this host, found at the start or made since. */
  const here = new Map<ObjectId, Set<ComponentId>>();
  /** Bad blocks that were reported. */
  const told = new Set<string>();
  const copyRoom = new CopyRoom({
    self: peer.self,
    roomOn: options.roomForCopies,
    isNamed({ object, component }) {
      const record = options.diskOf(object);
      return record !== null && allComponents(record).some(({ id }) => id === component);
    },
  });
  const cache = new PageCache();
  const longSyncs = new LongSyncs(options.clock, options.timeoutMs);
  /** Components that are being made. */
  const making = new Map<ComponentId, Promise<unknown>>();
  let tokens = 0;
  let isClosed = false;

  const newToken = () => {
    tokens += 1;
    return `${options.incarnation}.${tokens}`;
  };

  function use(id: ComponentId): Promise<OpenComponent> {
    // A component that is opened now would not know of the writes that its closing predecessor still has in flight.
    if (isClosed) return Promise.reject(ending());
    const known = open.get(id);
    if (known !== undefined) return known;
    const opening = openNow(id).then((component) => {
      // Its device may have been given up meanwhile.
      if (open.get(id) === opening) ready.set(id, component);
      else void letGo(id, component);
      return component;
    });
    open.set(id, opening);
    // A failure is not remembered: the file may come back with its device.
    opening.catch(() => {
      if (open.get(id) === opening) open.delete(id);
    });
    return opening;
  }

  async function openNow(id: ComponentId): Promise<OpenComponent> {
    while (closing.has(id)) await closing.get(id);
    const { disk } = pool.holding(id);
    const component = await openComponent(disk, id, newToken, doubtful.has(id), cache, {
      clock: options.clock,
      ms: options.timeoutMs / 4,
    });
    doubtful.delete(id);
    return component;
  }

  /** Closes the component. The next opening waits for that, so whatever its device still does of the requests in flight
   * comes before anything that is asked of it later. */
  function letGo(id: ComponentId, component: OpenComponent): Promise<void> {
    const before = closing.get(id) ?? Promise.resolve();
    const closed = before
      .then(() => component.close())
      .catch((error: unknown) => log.debug(`component ${id} was let go: ${String(error)}`))
      .then(() => {
        if (closing.get(id) === closed) closing.delete(id);
      });
    closing.set(id, closed);
    return closed;
  }

  pool.onChange((device) => {
    if (device.problem === null) {
      sweepLater(device);
      return;
    }
    for (const id of device.components) {
      const component = ready.get(id);
      forget(id);
      if (component !== undefined) void letGo(id, component);
    }
  });

  async function take({ component, fence }: TakeComponent): ReturnType<OpenComponent['take']> {
    taking.set(component, (taking.get(component) ?? 0) + 1);
    try {
      reopenIfSpent(component);
      return await (await use(component)).take(fence);
    } finally {
      const left = (taking.get(component) ?? 1) - 1;
      if (left > 0) taking.set(component, left);
      else taking.delete(component);
    }
  }

  function reopenIfSpent(id: ComponentId): void {
    const component = ready.get(id);
    if (component?.isSpent !== true) return;
    doubtful.add(id);
    failedSyncs.add(id);
    forget(id);
    void letGo(id, component);
  }

  function forget(id: ComponentId): void {
    open.delete(id);
    ready.delete(id);
    holders.delete(id);
  }

  function noteHere(id: ComponentId): void {
    const object = objectOf(id);
    const ofObject = here.get(object) ?? new Set();
    here.set(object, ofObject.add(id));
  }

  function noteGone(id: ComponentId): void {
    copyRoom.release(id);
    const object = objectOf(id);
    const ofObject = here.get(object);
    ofObject?.delete(id);
    if (ofObject?.size === 0) here.delete(object);
  }

  async function remove(id: ComponentId): Promise<void> {
    noteGone(id);
    await making.get(id)?.catch(() => undefined);
    const component = await open.get(id)?.catch(() => null);
    forget(id);
    doubtful.delete(id);
    failedSyncs.delete(id);
    await component?.close();
    while (closing.has(id)) await closing.get(id);
    const device = pool.holding(id);
    await removeComponentFiles(device.disk, id);
    device.components.delete(id);
  }

  /** By component: the error that was logged last. */
  const troubles = new Map<string, string>();

  /** Runs the action of a request, and answers the request with its result. */
  function answer(
    reply: Reply,
    what: ComponentId,
    action: (device: Device) => Promise<[JsonValue, Uint8Array?]>,
    device: Device = pool.holding(what),
  ): void {
    if (device.problem !== null) {
      const where = pool.devices.length === 1 ? 'store' : `device ${device.name}`;
      const text = `the ${where} of ${peer.self}: ${device.problem}`;
      reply.fail(new HoldfastError('store-damaged', text));
      return;
    }
    action(device).then(
      ([body, payload]) => {
        troubles.delete(what);
        reply.ok(body, payload);
      },
      (error: unknown) => {
        const known = explain(error, what);
        // Requests are repeated while the trouble lasts, so only the first failure is a warning.
        const level = troubles.get(what) === known.message ? 'debug' : 'warn';
        troubles.set(what, known.message);
        log[level](known.message, { component: what });
        reply.fail(known);
      },
    );
  }

  /** `unreachable` makes the writer ask again, and then the next daemon answers. */
  function ending(): HoldfastError {
    return new HoldfastError('unreachable', `the daemon of ${peer.self} is stopping`);
  }

  function explain(error: unknown, what: string): HoldfastError {
    if (error instanceof DiskError && error.kind === 'missing') {
      if (!pool.isComplete())
        return new HoldfastError('unreachable', `${peer.self} is still opening its devices`);
      return new HoldfastError('not-a-voter', `${peer.self} has no component ${what}`);
    }
    return componentError(error, `component ${what} on ${peer.self}`);
  }

  /** Adds the host's name to errors about blocks, because a component does not know where it is. */
  function located(error: HoldfastError): HoldfastError {
    if (error.code !== 'bad-block' && error.code !== 'unsettled-block') return error;
    return new HoldfastError(error.code, `${peer.self}: ${error.message}`, { cause: error });
  }

  /** Returns the component if it is open and of use. Otherwise answers the request with `fenced` and returns null,
   * because only a take opens a component. */
  function taken(id: ComponentId, reply: Reply): OpenComponent | null {
    const component = ready.get(id);
    if (component === undefined || component.isSpent) {
      reply.fail(
        new HoldfastError('fenced', `component ${id} on ${peer.self} has to be taken first`),
      );
      return null;
    }
    return component;
  }

  function finishing(id: ComponentId, reply: Reply): (error: HoldfastError | null) => void {
    // Even a write that need not be durable may have to wait for a sync: that of its write-intent bit.
    const over = longSyncs.began(pool.holding(id).disk, reply.working);
    return (error) => {
      over();
      if (error === null) reply.ok(null);
      else reply.fail(error);
    };
  }

  /** Removes the components of an object that is deleted. */
  function objectDeleted(object: ObjectId): void {
    for (const id of [...(here.get(object) ?? [])]) {
      if (pool.holding(id).problem !== null) continue; // the device is looked through when it is back
      remove(id).catch((error: unknown) => {
        log.error(`could not remove a component of a deleted object: ${String(error)}`);
        sweepAgain(pool.holding(id));
      });
    }
  }

  /** Removes what should have gone from this device earlier, and did not because the daemon ended, the device was not
   * used, or this host had not heard of it. */
  async function sweepDevice(device: Device): Promise<void> {
    for (const id of await componentsOn(device.disk)) {
      if (!options.isDeleted(objectOf(id))) noteHere(id);
      else {
        await remove(id).catch((error: unknown) => {
          log.error(`the component ${id} of a deleted object stays: ${String(error)}`);
          sweepAgain(device);
        });
      }
    }
    for (const object of [...here.keys()]) {
      const record = options.diskOf(object);
      if (record !== null) tidy(record, null);
    }
  }

  function sweepLater(device: Device): void {
    sweepDevice(device).catch((error: unknown) => {
      log.error(
        `the components on the device ${device.name} are not looked through: ${String(error)}`,
      );
      sweepAgain(device);
    });
  }

  const toSweepAgain = new Set<Device>();

  /** Looks through the device again later, because one operation may fail on a device that works. */
  function sweepAgain(device: Device): void {
    if (toSweepAgain.has(device)) return;
    toSweepAgain.add(device);
    options.clock.after(sweepAgainMs, () => {
      toSweepAgain.delete(device);
      if (device.problem === null && !isClosed) sweepLater(device);
    });
  }

  async function listUsable(device: Device): Promise<ComponentId[]> {
    return device.problem === null ? componentsOn(device.disk) : [];
  }

  /** Each device has its own: one that never answers keeps no other from being scrubbed. */
  const scrubs = pool.devices.map((device) =>
    createScrub({
      clock: options.clock,
      intervalMs: options.scrubIntervalMs,
      start: options.incarnation,
      list: () => listUsable(device),
      async use(id) {
        const wasOpen = open.has(id);
        const component = await use(id);
        const isClosed = () => ready.get(id) !== component;
        const release = async () => {
          // Close the component only if nobody else has a use for it. A spent one stays open, because that may be the
          // only sign that a sync of it has failed.
          if (wasOpen || component.isTaken || component.isSpent || taking.has(id) || isClosed())
            return;
          open.delete(id);
          ready.delete(id);
          await letGo(id, component); // a take that comes now waits for that
        };
        return { component, isClosed, release };
      },
      isBusy: () => [...ready.values()].some((component) => component.isBusy),
      onBad: badBlock,
      log,
    }),
  );

  function badBlock(component: OpenComponent, offset: number): void {
    const { component: id, object } = component.meta;
    const holder = holders.get(id);
    if (component.isTaken && holder !== undefined) {
      // The reason may be a write in flight. The writer that has taken the component can tell, and knows the other
      // copies. But it may have closed the disk since.
      const body: BadBlock = { component: id, object, offset };
      peer.ask(holder, 'component.bad', body as unknown as JsonValue, options.timeoutMs).then(
        (isOpen) => isOpen === true || report(id, object, offset),
        () => report(id, object, offset),
      );
    } else report(id, object, offset);
  }

  function report(id: ComponentId, object: ObjectId, offset: number): void {
    const key = `${id}/${offset}`;
    if (told.has(key)) return;
    told.add(key);
    options.onBadBlock(
      object,
      `The block at offset ${offset} of component ${id} on ${peer.self} can not be read as it was written; it is replaced from another copy once the disk is in use`,
    );
  }

  function tidy(record: DiskRecord, previous: ObjectRecord | null): void {
    for (const id of here.get(record.id) ?? []) {
      if (!isLeftover(id, record, previous)) continue;
      log.info(`the component ${id} is no part of its disk any more and goes`);
      remove(id).catch((error: unknown) => {
        log.error(
          `the component ${id}, which is no part of its disk any more, stays: ${String(error)}`,
        );
        sweepAgain(pool.holding(id));
      });
    }
  }

  for (const device of pool.devices) {
    // A further device is looked through when it can be used.
    if (device.problem === null || device === pool.devices[0]) sweepLater(device);
  }

  peer.on('component.create', (_from, body, _payload, reply) => {
    const request = body as unknown as CreateComponent;
    const device = pool.named(request.store);
    if (device === null) {
      const text = `${peer.self} has no device ${request.store} at present`;
      reply.fail(new HoldfastError('store-damaged', text));
      return;
    }
    const make = () => {
      const made = create(request, device, reply).finally(() => making.delete(request.component));
      making.set(request.component, made);
      return made;
    };
    answer(reply, request.component, make, device);
  });

  peer.on('component.abandon', (_from, body, _payload, reply) => {
    const { component } = body as unknown as AbandonComponent;
    answer(reply, component, async ({ disk }) => {
      // A daemon that has just been started may not have listed its components yet.
      const isKnown =
        here.get(objectOf(component))?.has(component) === true ||
        pool.holding(component).components.has(component) ||
        (await componentsOn(disk)).includes(component);
      if (isKnown) await remove(component);
      else if (pool.devices.some(({ problem }) => problem !== null)) {
        const text = `${component} may be on a device of ${peer.self} that is not used at present`;
        throw new HoldfastError('store-damaged', text);
      }
      return [null];
    });
  });

  async function create(
    request: CreateComponent,
    device: Device,
    reply: Reply,
  ): Promise<[JsonValue]> {
    const { thick, mustCopyAll = false, store: _, ...meta } = request;
    const deleted = new HoldfastError('conflict', `object ${request.object} is deleted`);
    if (options.isDeleted(request.object)) throw deleted;
    // No name is given twice, so this is a late request for a component that has data by now.
    if (here.get(objectOf(meta.component))?.has(meta.component) === true) {
      throw new HoldfastError('conflict', `${peer.self} has ${meta.component} already`);
    }
    if (mustCopyAll) copyRoom.admit(request);
    noteHere(meta.component);
    const { disk } = device;
    // From now on the component is looked for on this device.
    if (device !== pool.devices[0]) device.components.add(meta.component);
    try {
      const fence = { epoch: 0 as never, open: 0 };
      await createComponentFiles(disk, { ...meta, fence }, mustCopyAll);
      if (thick) {
        await allocate(disk, `components/${meta.component}.data`, () => {
          if (options.isDeleted(request.object)) throw deleted;
          // No record names the component any more. What is written to it takes space that is counted as free.
          if (here.get(objectOf(meta.component))?.has(meta.component) !== true) {
            throw new HoldfastError('conflict', `${meta.component} is not wanted any more`);
          }
          reply.working();
        });
      }
      if (options.isDeleted(request.object)) throw deleted;
    } catch (error) {
      noteGone(meta.component);
      await removeComponentFiles(disk, meta.component).then(
        () => device.components.delete(meta.component),
        () => sweepAgain(device),
      );
      throw error;
    }
    return [null];
  }

  peer.on('component.take', (from, body, _payload, reply) => {
    const request = body as unknown as TakeComponent;
    answer(reply, request.component, async ({ disk }) => {
      // A take waits for what an older writer has in flight.
      const over = longSyncs.began(disk, () => {
        if (ready.get(request.component)?.isOnlyReading !== true) reply.working();
      });
      const { answer: taken, regions } = await take(request).finally(over);
      holders.set(request.component, from);
      log.debug(`${from} has taken ${request.component}`, { mayHaveLost: taken.mayHaveLost });
      const payload = encodeRegions(regions);
      const hasFailedSync = failedSyncs.has(request.component);
      const told: TakeAnswer = hasFailedSync ? { ...taken, hasFailedSync } : taken;
      return [told as unknown as JsonValue, payload];
    });
  });

  peer.on('component.read', (_from, body, _payload, reply) => {
    const request = body as unknown as ReadComponent;
    taken(request.component, reply)?.read(
      request.token,
      request.offset,
      request.length,
      request.adopt,
      (error, bytes) => {
        if (error === null) reply.ok(null, bytes);
        else reply.fail(located(error));
      },
    );
  });

  peer.on('component.write', (_from, body, payload, reply) => {
    const request = body as unknown as WriteComponent;
    const component = taken(request.component, reply);
    if (component === null) return;
    const { token, offset, fua, badBytes } = request;
    const done = finishing(request.component, reply);
    if (badBytes === undefined) component.write(token, offset, payload, fua, done);
    else component.writeBad(token, offset, badBytes, done);
  });

  peer.on('component.zero', (_from, body, _payload, reply) => {
    const request = body as unknown as ZeroComponent;
    const { component, token, offset, length } = request;
    const zeroed = taken(component, reply);
    if (zeroed === null) return;
    zeroed.zero(token, offset, length, request, finishing(component, reply));
  });

  peer.on('component.flush', (_from, body, _payload, reply) => {
    const request = body as unknown as FlushComponent;
    const component = taken(request.component, reply);
    if (component === null) return;
    const done = finishing(request.component, reply);
    const flushed = (error: HoldfastError | null) => {
      if (error === null) failedSyncs.delete(request.component);
      done(error);
    };
    component.flush(request.token, flushed, request.isLast);
  });

  peer.on('component.clear', (_from, body, payload) => {
    const { component, token, isSoon } = body as unknown as ClearIntent;
    ready.get(component)?.clearIntent(token, decodeRegions(payload), isSoon);
  });

  return {
    objectDeleted,
    objectChanged: tidy,
    async objects() {
      const lists = await Promise.all(pool.devices.map(async ({ disk }) => componentsOn(disk)));
      return new Set(lists.flat().map(objectOf));
    },
    async close(device) {
      isClosed = true;
      for (const scrub of scrubs) scrub.stop();
      const there = [...open].filter(([id]) => pool.holding(id) === device);
      const all = await Promise.allSettled(there.map(([, opening]) => opening));
      for (const [id] of there) forget(id);
      // All are closed at once, because their writers wait from now on until the next daemon is there.
      const opened = all.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
      await Promise.all(opened.map((component) => component.close()));
      // Components that were not opened anew after a failed sync are opened now, which notes the failure in their
      // heads: only these tell the next daemon of it.
      const untold = [...doubtful].filter((id) => pool.holding(id) === device);
      await Promise.allSettled(untold.map(async (id) => (await openNow(id)).close()));
    },
  };
}
