// The NBD exports of one VM, from its start until its disks are closed. A disk that the VM can run without may be
// opened later: on request, or by retrying for a guest that is blocked on it.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { overlaysOf } from '../../model/snapshots/chain.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import { diskName, objectDisks, specOf, withSpec } from '../../model/vm/vm.ts';
import type { OpenDisks } from '../api/disks.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import type { DiskExport, DiskOpener, DiskOpenerOptions, OpenRequest } from './disk-opener.ts';
import { VmChains } from './vm-chains.ts';

type VmExportsOptions = Pick<DiskOpenerOptions, 'clock' | 'timings' | 'log' | 'dataPlane'>;

export class VmExports {
  readonly exports: DiskExport[] = [];
  readonly missing: { name: string; reason: string }[] = [];
  readonly chains: VmChains;
  private readonly options: VmExportsOptions;
  private readonly opener: DiskOpener;
  private readonly record: NamespaceRecord;
  private readonly request: OpenRequest;
  private readonly startedAtMs: number;
  /** Disks that are being opened. There is one attempt at a time, because a second one would fence the first. */
  private readonly opening = new Set<ObjectId>();
  /** Each export's request count at the last call of `activity`, and since when it has been stuck there. */
  private readonly lastActivity = new Map<DiskExport, { requests: number; sinceMs: number }>();
  /** The calls of `openLate` that are under way, by the name of the disk. */
  private readonly late = new Map<string, ReturnType<OpenDisks['openLate']>>();
  private readonly closing = new Set<ObjectId>();
  private isClosed = false;

  constructor(
    options: VmExportsOptions,
    opener: DiskOpener,
    record: NamespaceRecord,
    wanted: OpenRequest,
  ) {
    this.options = options;
    this.opener = opener;
    this.record = record;
    this.startedAtMs = options.clock.now();
    this.chains = new VmChains(options, this.exports, () => opener.current(record));
    let areWritesLost = false;
    this.request = {
      ...wanted,
      isCancelled: () => this.isClosed,
      onWritesLost() {
        if (!areWritesLost) wanted.onWritesLost();
        areWritesLost = true;
      },
    };
  }

  /** Opens the requested disks one after the other; parked ones all at once, because their guest is waiting, and
   * so the layers, which may be hundreds. If this rejects, the caller has to `close`. */
  async open(): Promise<void> {
    const { record, request } = this;
    const { only, without, parked } = request;
    if (parked !== undefined) {
      const objects = record.disks.filter((object) => parked.has(diskName(record, object)));
      await Promise.all(objects.map((object) => this.openOne(object)));
      return;
    }
    const specs = objectDisks(specOf(record).disks ?? []);
    const overlays = only && overlaysOf({ disks: specs }, only.disk).map(({ name }) => name);
    const asked = only && [only.disk, ...(overlays ?? [])];
    const layers: ObjectId[] = [];
    for (const [index, object] of record.disks.entries()) {
      const name = diskName(record, object);
      if (asked?.includes(name) === false || without?.includes(name) === true) continue;
      if (specs[index]?.media === 'layer') layers.push(object);
      else await this.openOne(object);
    }
    if (layers.length === 0) return;
    const opened = await Promise.allSettled(layers.map((object) => this.openOne(object)));
    for (const one of opened) if (one.status === 'rejected') throw one.reason;
  }

  private async openOne(object: ObjectId): Promise<void> {
    const { record, request } = this;
    const name = diskName(record, object);
    const result = await this.opener.tryExport(record, object, request);
    if ('server' in result) {
      if (!(await this.add(result))) throw new HoldfastError('stopped', 'The daemon is stopping');
    } else {
      this.missing.push({ name, reason: result.reason });
      if (request.guestRuns || request.parked !== undefined) this.retryOpen(object, name);
    }
  }

  /** See `OpenDisks.checkpoint`. */
  async checkpoint(): Promise<void> {
    await Promise.all(
      this.exports.map(({ disk }) => new Promise<void>((resolve) => disk.checkpoint(resolve))),
    );
  }

  /** See `OpenDisks.openLate`. */
  openLate(name: string): ReturnType<OpenDisks['openLate']> {
    const opened = this.late.get(name) ?? this.openNow(name).finally(() => this.late.delete(name));
    this.late.set(name, opened);
    return opened;
  }

  private async openNow(name: string): ReturnType<OpenDisks['openLate']> {
    const { opening } = this;
    const record = this.opener.current(this.record);
    const existing = this.exports.find((one) => one.name === name);
    if (existing?.hadGaps) await this.updateGaps(existing);
    if (existing !== undefined) return { socket: existing.server.path };
    const object = record.disks.find((one) => diskName(record, one) === name);
    if (object === undefined) return { reason: 'the VM has no such disk' };
    if (opening.has(object)) return { reason: 'it is being opened' };
    opening.add(object);
    try {
      // This guest has not seen the writes that the disk acknowledged earlier.
      const { parked: _, ...request } = { ...this.lateRequest(object), guestRuns: false };
      const result = await this.opener.tryExport(record, object, request);
      if (!('server' in result)) return result;
      if (await this.add(result, request.isCancelled())) return { socket: result.server.path };
      return { reason: 'its VM is being stopped' };
    } finally {
      opening.delete(object);
    }
  }

  /** See `OpenDisks.openSpare`. */
  async openSpare(
    { disk, object }: SpareDisk,
    onWritesLost: () => void,
  ): ReturnType<OpenDisks['openSpare']> {
    if (object === undefined) throw new HoldfastError('internal', `${disk.name} is no object`);
    // The opener finds a disk's name in the VM's record, which does not have this one yet.
    const record = withSpec({ ...this.record, disks: [object.id] }, { disks: [disk] });
    const { epoch } = this.request;
    const request = { epoch, guestRuns: false, onWritesLost, isCancelled: () => this.isClosed };
    const result = await this.opener.tryExport(record, object.id, request);
    if (!('server' in result)) throw new HoldfastError('inaccessible', result.reason);
    if (await this.add(result)) return { name: result.name, socket: result.server.path };
    throw new HoldfastError('not-running', `VM ${record.name} is being stopped`);
  }

  /** See `OpenDisks.flushDisk`. */
  async flushDisk(name: string): Promise<void> {
    const one = this.exports.find((it) => it.name === name);
    if (one === undefined) throw new HoldfastError('not-running', `${name} was closed`);
    await flushed(one.disk);
  }

  /** See `OpenDisks.closeDisk`. */
  async closeDisk(name: string): Promise<void> {
    const one = this.exports.find((it) => it.name === name);
    if (one === undefined) return;
    this.exports.splice(this.exports.indexOf(one), 1);
    this.lastActivity.delete(one);
    this.closing.add(one.disk.object);
    await Promise.all([this.chains.closing(one), one.server.close()]);
    await one.disk.close();
    this.closing.delete(one.disk.object);
  }

  /** Opens an object that no export has, for repair. */
  openDormant(record: NamespaceRecord, object: ObjectId): void {
    if (this.isClosed || this.opening.has(object) || this.closing.has(object)) return;
    if (this.exports.some(({ disk }) => disk.object === object)) return;
    this.opener.dormant.open(record, object, this.request.epoch);
  }

  /** See `OpenDisks.activity`. An optional disk stops counting after it has been stuck for `repairDelay`: a disk that
   * is gone must not keep a hung guest from being killed. */
  activity(): ReturnType<OpenDisks['activity']> {
    const { clock, timings } = this.options;
    let requests = 0;
    let inFlight = 0;
    for (const one of this.exports) {
      requests += one.server.requests;
      inFlight += this.inFlightOn(one);
    }
    // The guest may also be blocked on a disk that is not open yet.
    const isRecent = clock.now() - this.startedAtMs < timings.repairDelayMs;
    for (const object of this.opening) {
      if (isRecent || !this.opener.isOptional(this.record, object)) inFlight += 1;
    }
    return { requests, inFlight };
  }

  /** See `OpenDisks.waits`. */
  waits(): ReturnType<OpenDisks['waits']> {
    return this.exports.flatMap(({ disk, server: { inFlight, io } }) =>
      inFlight === 0 || this.opener.isOptional(this.record, disk.object)
        ? []
        : this.chains
            .objectsOf(disk.object)
            .map((object) => ({ object, completed: io.reads + io.writes })),
    );
  }

  /** See `OpenDisks.close`. */
  async close(unless?: Promise<unknown>): Promise<void> {
    this.isClosed = true;
    this.opener.dormant.closeAllOf(this.record.vm);
    const exports = this.exports.splice(0);
    // No client may outlast an object of its chain.
    await Promise.all([this.chains.closeViews(), ...exports.map(({ server }) => server.close())]);
    for (const { disk } of exports) {
      if (unless !== undefined) await Promise.race([flushed(disk), unless]);
      await disk.close();
    }
    for (const { server } of this.request.parked?.values() ?? []) await server.close();
  }

  private inFlightOn(one: DiskExport): number {
    const { clock, timings } = this.options;
    const { requests, inFlight } = one.server;
    const last = this.lastActivity.get(one);
    const isStuck = inFlight > 0 && last?.requests === requests;
    const sinceMs = isStuck ? last.sinceMs : clock.now();
    this.lastActivity.set(one, { requests, sinceMs });
    const isOptional = this.opener.isOptional(this.record, one.disk.object);
    return isOptional && clock.now() - sinceMs >= timings.repairDelayMs ? 0 : inFlight;
  }

  /** The request for a disk that may be removed from the VM while it is being opened. */
  private lateRequest(object: ObjectId): OpenRequest & { isCancelled(): boolean } {
    const isRemoved = () => !this.opener.current(this.record).disks.includes(object);
    return { ...this.request, isCancelled: () => this.isClosed || isRemoved() };
  }

  /** Adds an export. If its open was cancelled meanwhile, closes it and returns false. */
  private async add(one: DiskExport, isCancelled = this.isClosed): Promise<boolean> {
    if (isCancelled) {
      await one.server.close();
      await one.disk.close();
    } else {
      this.exports.push(one);
      this.chains.added(one);
      if (one.hadGaps) await this.updateGaps(one);
    }
    return !isCancelled;
  }

  private updateGaps({ name, server }: DiskExport): Promise<void> {
    return server.setGaps(this.opener.gapsOf(this.record, name));
  }

  /** Keeps trying to open a disk that the guest waits for, until it is open or the guest has exited. */
  private retryOpen(object: ObjectId, name: string): void {
    const { record } = this;
    const request = this.lateRequest(object);
    const { clock, timings, log } = this.options;
    this.opening.add(object);
    clock.after(timings.resyncRetryMs, () => {
      if (request.isCancelled()) return void this.opening.delete(object);
      this.opener.tryExport(record, object, request).then(
        async (result) => {
          if ('server' in result) {
            await this.add(result, request.isCancelled());
            this.opening.delete(object);
          } else if (!this.isClosed) this.retryOpen(object, name);
        },
        (error: unknown) => {
          log.warn(`${record.name}/${name}: ${String(error)}`, { vm: record.vm });
          if (!this.isClosed && !isError(error, 'fenced')) this.retryOpen(object, name);
        },
      );
    });
  }
}

/** Resolves when all writes are durable; never if the flush fails. */
function flushed(disk: OpenDisk): Promise<void> {
  return new Promise((resolve) => disk.flush((error) => void (error ?? resolve())));
}
