// The disks of the VMs that this host runs. They are opened under the VM's lock and served as NBD exports; requests
// wait while the VM's lease is not valid.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { EventType } from '../../model/events.ts';
import type { Epoch, HostId, ObjectId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { DiskRecord, NamespaceRecord } from '../../model/record.ts';
import { diskName } from '../../model/vm/vm.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Probe } from '../../ports/probe.ts';
import type { Streams } from '../../ports/streams.ts';
import type { OpenDisks, OpenDisksOptions } from '../api/storage.ts';
import type { BadBlock } from '../block/messages.ts';
import { objectAccessibility, type StoreReachable } from '../directory/accessibility.ts';
import type { Directory } from '../directory/directory.ts';
import type { Records } from '../directory/records.ts';
import { openDisk as openUnder } from '../disk/disk.ts';
import type { Refusals } from '../disk/failing-replicas.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';
import type { LeaseHolder } from '../lock/holder.ts';
import type { Gate } from '../mirror/mirror.ts';
import type { ObjectResync } from '../objects/resync-progress.ts';
import type { UnfitDevices } from '../placement/device-backoff.ts';
import { type NbdServer, serveNbd } from './nbd/server.ts';

export interface ServedDisks {
  open(record: NamespaceRecord, wanted: OpenDisksOptions): Promise<OpenDisks>;
  /** What this host is bringing up to date now. */
  resyncs(): ObjectResync[];
  /** Opens the disks of a VM that is switched off, leaving out those that can not be opened. */
  openForRepair(record: NamespaceRecord, epoch: Epoch): Promise<RepairedDisks>;
  openDisks(): readonly ObjectId[];
  /** Null: the disk is not open here. */
  openDisk(record: DiskRecord): OpenDisk | null;
  /** Ends all service, also of a VM with some disks open and others still being opened: these may never open. */
  stop(): Promise<void>;
}

export interface RepairedDisks {
  readonly disks: readonly OpenDisk[];
  close(): Promise<void>;
}

interface Served {
  readonly name: string;
  readonly disk: OpenDisk;
  readonly server: NbdServer;
}

type HowOpened = Pick<OpenDisksOptions, 'epoch' | 'guestRuns' | 'onWritesLost'> & {
  /** Whether the disk is not wanted any more. */
  readonly isOver?: () => boolean;
};

export function createServedDisks(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly log: Log;
  readonly probe: Probe;
  readonly timings: Timings;
  readonly streams: Streams;
  readonly directory: Directory;
  readonly records: Records;
  readonly holder: LeaseHolder;
  readonly heartbeats: Heartbeats;
  readonly isReachable: StoreReachable;
  readonly socketPath: (vm: VmId, disk: string) => string;
  readonly emit: (
    type: EventType,
    text: string,
    vm: { readonly vm: VmId; readonly name: string },
  ) => void;
  readonly unfit: UnfitDevices;
  readonly refusals: Refusals;
}): ServedDisks {
  const { peer, clock, log, timings, directory, records, holder, heartbeats } = options;
  const beganAtMs = clock.now();
  const served = new Map<VmId, readonly Served[]>();
  /** Disks that are open for repair, with no guest. */
  const repaired = new Map<VmId, readonly OpenDisk[]>();
  const waiting = new Map<VmId, (() => void)[]>();
  /** How to close the disks of each VM, served or still being opened. */
  const ends = new Set<() => Promise<void>>();

  function letThrough(vm: VmId): void {
    if (waiting.size === 0) return; // the usual case, and this runs with every extension
    const requests = waiting.get(vm);
    waiting.delete(vm);
    for (const proceed of requests ?? []) proceed();
  }

  holder.onLease({
    extended: letThrough,
    regained: letThrough,
    lapsed: () => {},
    lost: (vm) => waiting.delete(vm),
  });

  function gateOf(vm: VmId): Gate {
    const gate: Gate = {
      isOpen: () => holder.deadline(vm) !== null,
      pass(proceed) {
        if (gate.isOpen()) return proceed();
        const requests = waiting.get(vm) ?? [];
        requests.push(() => gate.pass(proceed));
        waiting.set(vm, requests);
      },
    };
    return gate;
  }

  /** This daemon has just started: that it has not heard of the host yet says nothing about the host. */
  function isAwaited(host: HostId): boolean {
    return heartbeats.heard(host) === null && clock.now() - beganAtMs < timings.componentTimeoutMs;
  }

  /** The host's daemon may just be restarting. */
  function wasHeard(host: HostId): boolean {
    const heardAtMs = heartbeats.heard(host)?.lastHeardAtMs ?? Number.NEGATIVE_INFINITY;
    return clock.now() - heardAtMs < timings.componentTimeoutMs;
  }

  function open(record: NamespaceRecord, object: ObjectId, how: HowOpened): Promise<OpenDisk> {
    const { vm } = record;
    const { epoch, guestRuns, onWritesLost, isOver = () => false } = how;
    return openUnder({
      object,
      name: `${record.name}/${diskName(record, object)}`,
      epoch,
      guestRuns,
      onWritesLost,
      // An opening that ends after its disks were closed may find its own VM started again: then the lock is not lost.
      onFenced: () => void (isOver() || holder.lost(vm, epoch)),
      onEvent: (type, text) => options.emit(`storage.${type}`, text, record),
      onUnfit: (store, begunAtMs) => options.unfit.note(store, begunAtMs),
      refusals: options.refusals,
      gate: gateOf(vm),
      change: (id, change) => records.changeDisk(id, change),
      isReachable: (host) => heartbeats.isReachable(host) || isAwaited(host),
      mayReturn: wasHeard,
      peer,
      clock,
      timings,
      log,
      probe: options.probe,
    });
  }

  async function serve(
    record: NamespaceRecord,
    object: ObjectId,
    wanted: OpenDisksOptions & HowOpened,
  ): Promise<Served> {
    const { vm } = record;
    const name = diskName(record, object);
    const disk = await open(record, object, wanted);
    try {
      const server = await serveNbd({
        streams: options.streams,
        path: wanted.only?.socket ?? options.socketPath(vm, name),
        exportName: name,
        device: disk,
        readOnly: wanted.only?.readOnly ?? false,
        log: log.child('nbd'),
      });
      return { name, disk, server };
    } catch (error) {
      await disk.close();
      throw error;
    }
  }

  function openDisksOf(vm: VmId): readonly OpenDisk[] {
    return served.get(vm)?.map(({ disk }) => disk) ?? repaired.get(vm) ?? [];
  }

  function openDisk({ vm, id }: DiskRecord): OpenDisk | null {
    return openDisksOf(vm).find((disk) => disk.object === id) ?? null;
  }

  peer.on('component.bad', (_from, body, _payload, reply) => {
    const { component, object, offset } = body as unknown as BadBlock;
    const all = [...served.keys(), ...repaired.keys()].flatMap(openDisksOf);
    const open = all.filter((disk) => disk.object === object);
    for (const disk of open) disk.verify(component, offset);
    reply.ok(open.length > 0);
  });

  /** The user may have said so since the disks were opened. */
  function isOptional(record: NamespaceRecord, object: ObjectId): boolean {
    const { optional } = directory.namespace(record.vm) ?? record;
    return optional?.includes(object) === true;
  }

  /** Whether the disk's VM can go on without it. A guest that was found at the daemon's start may have waited for a
   * required disk for so long that the disk counts as gone. It goes on waiting, but its other disks must be open: else
   * nobody would repair them. */
  function canDoWithout(record: NamespaceRecord, object: ObjectId, guestRuns: boolean): boolean {
    if (isOptional(record, object)) return true;
    return guestRuns && clock.now() - beganAtMs >= timings.repairDelayMs;
  }

  /** Opens and serves a disk. If its VM can do without the disk, returns the reason why it can not be opened; being
   * fenced is an error all the same. */
  async function attempt(
    record: NamespaceRecord,
    object: ObjectId,
    wanted: OpenDisksOptions & HowOpened,
  ): Promise<Served | { readonly reason: string }> {
    if (wanted.only !== undefined || !canDoWithout(record, object, wanted.guestRuns)) {
      return serve(record, object, wanted);
    }
    const disk = directory.disk(object);
    if (disk === null) return { reason: 'its record is not known here' };
    // An attempt that can not succeed would delay the start of the VM by some seconds.
    const accessible = objectAccessibility(disk, options.isReachable);
    if (!accessible.accessible) return { reason: accessible.text };
    try {
      return await serve(record, object, wanted);
    } catch (error) {
      if (isError(error, 'fenced')) throw error;
      return { reason: asHoldfastError(error).message };
    }
  }

  return {
    async open(record, wanted) {
      const { vm } = record;
      const opened: Served[] = [];
      const missing: { name: string; reason: string }[] = [];
      /** Disks that are being opened: one attempt at a time, because a second one would fence the first. */
      const opening = new Set<ObjectId>();
      let isClosed = false;
      const isOver = () => isClosed;
      const openedAtMs = clock.now();
      /** Disks that are not open yet and that the guest may wait for. After `repairDelay` those that it does not require
       * do not count: a disk that is gone must not keep a guest that hangs from being ended. */
      const awaited = () => {
        const isRecent = clock.now() - openedAtMs < timings.repairDelayMs;
        return [...opening].filter((one) => isRecent || !isOptional(record, one)).length;
      };
      /** Requests to an open disk that is not required stop counting, too, once it has answered nothing for that
       * long. */
      const underWay = requestsUnderWay(clock, timings.repairDelayMs, ({ disk }) =>
        isOptional(record, disk.object),
      );
      let areWritesLost = false;
      const onWritesLost = () => {
        if (!areWritesLost) wanted.onWritesLost();
        areWritesLost = true;
      };
      const close = async (unless?: Promise<unknown>) => {
        isClosed = true;
        ends.delete(close);
        if (served.get(vm) === opened) served.delete(vm);
        for (const { server, disk } of opened.splice(0)) {
          await server.close();
          if (unless !== undefined) await Promise.race([flushed(disk), unless]);
          await disk.close();
        }
      };
      ends.add(close);
      try {
        for (const object of record.disks) {
          const { only } = wanted;
          const name = diskName(record, object);
          if (only !== undefined && name !== only.disk) continue;
          if (wanted.without?.includes(name)) continue;
          const served = await attempt(record, object, { ...wanted, onWritesLost, isOver });
          if ('server' in served) {
            if (!(await keep(served))) throw new HoldfastError('stopped', 'The daemon is stopping');
          } else {
            missing.push({ name, reason: served.reason });
            if (wanted.guestRuns) openLater(object, name);
          }
        }
      } catch (error) {
        await close();
        throw error;
      }
      served.set(vm, opened);
      return {
        get disks() {
          return opened.map(({ name, server }) => ({ name, socket: server.path }));
        },
        missing,
        openLate,
        activity: () => ({
          requests: sumOf(opened, ({ server }) => server.requests),
          inFlight: sumOf(opened, underWay) + awaited(),
        }),
        close,
      };

      async function openLate(
        name: string,
      ): Promise<{ readonly socket: string } | { readonly reason: string }> {
        const there = opened.find((one) => one.name === name);
        if (there !== undefined) return { socket: there.server.path };
        const object = record.disks.find((one) => diskName(record, one) === name);
        if (object === undefined) return { reason: 'the VM has no such disk' };
        if (opening.has(object)) return { reason: 'it is being opened' };
        opening.add(object);
        try {
          // Writes that the disk has acknowledged before were not acknowledged to this guest.
          const late = { ...wanted, guestRuns: false, onWritesLost, isOver };
          const one = await attempt(record, object, late);
          if (!('server' in one)) return one;
          if (await keep(one)) return { socket: one.server.path };
          return { reason: 'its VM is being stopped' };
        } finally {
          opening.delete(object);
        }
      }

      async function keep(one: Served): Promise<boolean> {
        if (isClosed) {
          await one.server.close();
          await one.disk.close();
        } else opened.push(one);
        return !isClosed;
      }

      /** Goes on trying to open a disk that the guest waits for, until it is open or the guest has ended. */
      function openLater(object: ObjectId, name: string): void {
        opening.add(object);
        clock.after(timings.resyncRetryMs, () => {
          if (isClosed) return;
          attempt(record, object, { ...wanted, onWritesLost, isOver }).then(
            async (served) => {
              if (!('server' in served)) {
                if (!isClosed) openLater(object, name);
                return;
              }
              await keep(served);
              opening.delete(object);
            },
            (error: unknown) => {
              log.warn(`${record.name}/${name}: ${String(error)}`, { vm });
              if (!isClosed && !isError(error, 'fenced')) openLater(object, name);
            },
          );
        });
      }
    },
    async openForRepair(record, epoch) {
      const { vm } = record;
      const disks: OpenDisk[] = [];
      const close = async () => {
        if (repaired.get(vm) === disks) repaired.delete(vm);
        for (const disk of disks.splice(0)) await disk.close();
      };
      try {
        for (const object of record.disks) {
          const how = { epoch, guestRuns: false, onWritesLost: () => {} };
          const opened = await open(record, object, how).catch((error: unknown) => {
            // A disk that is lost must not keep the others from being repaired.
            if (isError(error, 'fenced')) throw error;
            return null;
          });
          if (opened !== null) disks.push(opened);
        }
      } catch (error) {
        await close();
        throw error;
      }
      repaired.set(vm, disks);
      return { disks, close };
    },
    openDisk,
    async stop() {
      await Promise.all([...ends].map((end) => end()));
    },
    openDisks: () =>
      [...served.keys(), ...repaired.keys()].flatMap((vm) =>
        openDisksOf(vm).map(({ object }) => object),
      ),
    resyncs: () =>
      [...served.keys(), ...repaired.keys()].flatMap((vm) =>
        openDisksOf(vm).flatMap((disk) => {
          const resync = disk.resync();
          return resync === null ? [] : [{ object: disk.object, ...resync }];
        }),
      ),
  };
}

/** Returns a function that counts a disk's requests in flight. If the VM `canDoWithout` the disk, they count only until
 * they have been under way for `limitMs`. */
function requestsUnderWay(
  clock: Clock,
  limitMs: number,
  canDoWithout: (one: Served) => boolean,
): (one: Served) => number {
  const last = new Map<Served, { readonly requests: number; readonly sinceMs: number }>();
  return (one) => {
    const { requests, inFlight } = one.server;
    const before = last.get(one);
    const isSame = inFlight > 0 && before?.requests === requests;
    const sinceMs = isSame ? before.sinceMs : clock.now();
    last.set(one, { requests, sinceMs });
    return canDoWithout(one) && clock.now() - sinceMs >= limitMs ? 0 : inFlight;
  };
}

function sumOf(disks: readonly Served[], count: (one: Served) => number): number {
  return disks.reduce((sum, one) => sum + count(one), 0);
}

/** Resolves when all writes are durable; never if the flush fails. */
function flushed(disk: OpenDisk): Promise<void> {
  return new Promise((resolve) => disk.flush((error) => void (error ?? resolve())));
}
