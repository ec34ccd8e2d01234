// An open disk that lives in a worker, as repair and the exports see it from the control thread. Methods are calls.
// What the interface reads synchronously is the last status that the worker has sent; no safety rule depends on that.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { ComponentId, ObjectId, VmId } from '../../../model/ids.ts';
import {
  type Blueprint,
  type Component,
  components,
  type Fence,
  type PartialReplica,
} from '../../../model/record.ts';
import { noPayload } from '../../../peer/frame.ts';
import { type Done, type ReadDone, type ZeroOptions } from '../../block/block-device.ts';
import { nameSuffix, predates } from '../../block/orphans.ts';
import { unsurveyed } from '../../block/range-lists.ts';
import type { DiskRequest, DiskResync, FillProgress, OpenDisk } from '../../disk/open-disk.ts';
import type { LeaseCell } from '../lease-cell.ts';
import type { DiskMethod, DiskStatus, Handle } from '../procedures.ts';
import { type Place, Seat } from './seat.ts';

/** One opening of a disk, from its beginning on. */
export interface Opening extends Place {
  readonly vm: VmId;
  readonly options: DiskRequest;
  readonly cell: LeaseCell;
  status: DiskStatus | null;
}

export interface RemoteDiskOptions {
  readonly opening: Opening;
  /** Lets the worker call `make` until `use` has ended. */
  readonly lend: (make: () => Promise<void>, use: (make: Handle) => Promise<void>) => Promise<void>;
  readonly onClosed: (opening: Opening) => void;
}

export class RemoteDisk implements OpenDisk {
  readonly object: ObjectId;
  readonly seat: Seat<Opening>;
  /** Resolves when `close` is called. */
  readonly closing: Promise<undefined>;
  isClosing = false;
  readonly survey = this.#method('survey', unsurveyed);
  readonly probeReplicas = this.#method('probeReplicas', false);
  readonly audit = this.#method('audit');
  readonly reviewRetired = this.#method('reviewRetired');
  readonly stopFilling = this.#method('stopFilling');
  readonly moveReplica = this.#method('moveReplica');
  readonly assertReplaceable = this.#method('assertReplaceable');
  readonly baseForPartial = this.#method('baseForPartial', null);
  readonly removePartial = this.#method('removePartial');
  readonly grow = this.#method('grow');
  readonly removeMirror = this.#method('removeMirror');
  readonly abortLayoutChange = this.#method('abortLayoutChange');
  readonly #options: RemoteDiskOptions;
  #namesIssued = 0;
  readonly #closing = Promise.withResolvers<undefined>();

  constructor(options: RemoteDiskOptions) {
    this.#options = options;
    this.object = options.opening.options.object;
    this.seat = new Seat(options.opening);
    this.closing = this.#closing.promise;
  }

  /** The worker sends the first status before it answers `openDisk`. */
  get #status(): DiskStatus {
    return this.seat.at.status as DiskStatus;
  }

  get fence(): Fence {
    return this.#status.fence;
  }

  get sizeBytes(): number {
    return this.#status.sizeBytes;
  }

  get canUnmap(): boolean {
    return this.#status.canUnmap;
  }

  get isDirty(): boolean {
    return this.#status.isDirty;
  }

  resync(): DiskResync | null {
    return this.#status.resync;
  }

  fillProgress(): FillProgress | null {
    return this.#status.fill;
  }

  waitsForSpace(): boolean {
    return this.#status.waitsForSpace;
  }

  refusedReplicas(): readonly ComponentId[] {
    return this.#status.refused;
  }

  /** The disk in the worker issues none. */
  newSuffix(): string {
    this.#namesIssued += 1;
    return nameSuffix(this.fence, this.#namesIssued);
  }

  verify(component: ComponentId, offset: number): void {
    this.seat.call('callDisk', 'verify', [component, offset]).catch(closed);
  }

  replaceReplica(old: ComponentId, added: Component): Promise<void> {
    return this.#adding([added], () => this.#method('replaceReplica')(old, added));
  }

  addPartial(added: PartialReplica): Promise<void> {
    return this.#adding([added], () => this.#method('addPartial')(added));
  }

  addMirror(stripes: readonly Component[]): Promise<void> {
    return this.#adding(stripes, () => this.#method('addMirror')(stripes));
  }

  addSuccessor(old: ComponentId, added: Component): Promise<void> {
    return this.#adding([added], () => this.#method('addSuccessor')(old, added));
  }

  restripe(next: Blueprint, make: () => Promise<void>): Promise<void> {
    return this.#adding(components(next), () =>
      this.#options.lend(make, (lent) => this.seat.call('restripe', next, lent)),
    );
  }

  checkpoint(done: () => void): void {
    this.seat.call('checkpoint').then(done, closed);
  }

  read(offset: number, length: number, done: ReadDone): void {
    this.seat.call('read', offset, length).then(
      ([bytes]) => done(null, bytes),
      (error: unknown) => done(asHoldfastError(error), noPayload),
    );
  }

  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void {
    this.seat.call('emptyBytes', offset, length).then(done, () => done(0));
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    finish(this.seat.call('write', offset, bytes, fua), done);
  }

  zero(offset: number, length: number, { unmap, fua }: ZeroOptions, done: Done): void {
    finish(this.seat.call('zero', offset, length, { unmap, fua }), done);
  }

  settled(then: () => void): void {
    this.seat.call('settled').then(then, then);
  }

  flush(done: Done): void {
    finish(this.seat.call('flush'), done);
  }

  async close(): Promise<void> {
    this.isClosing = true;
    this.#closing.resolve(undefined);
    await this.seat.call('closeDisk');
    this.#options.onClosed(this.seat.at);
  }

  /** A move raises the fence. Components that were named before it are orphans, which their hosts may delete. */
  #adding(added: readonly Component[], add: () => Promise<void>): Promise<void> {
    return this.seat.use(async ({ options }) => {
      if (added.some(({ id }) => predates(id, this.fence)))
        throw new HoldfastError('conflict', `${options.name} has moved to another I/O worker`);
      await add();
    });
  }

  /** `otherwise`: the result if the disk is closed. Without it the call rejects then. */
  #method<Name extends DiskMethod>(name: Name, otherwise?: Awaited<ReturnType<OpenDisk[Name]>>) {
    return (...args: Parameters<OpenDisk[Name]>) => {
      const result = this.seat.call('callDisk', name, args);
      return (otherwise === undefined ? result : result.catch(() => otherwise)) as Promise<
        Awaited<ReturnType<OpenDisk[Name]>>
      >;
    };
  }
}

/** A closed disk ignores these calls. */
function closed(): void {}

function finish(call: Promise<void>, done: Done): void {
  call.then(
    () => done(null),
    (error: unknown) => done(asHoldfastError(error)),
  );
}
