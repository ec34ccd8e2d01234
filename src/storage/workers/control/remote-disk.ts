// An open disk that lives in a worker, as repair and the exports see it from the control thread. Methods are calls.
// What the interface reads synchronously is the last status that the worker has sent; no safety rule depends on that.

import { asHoldfastError } from '../../../model/errors.ts';
import type { ComponentId, ObjectId } from '../../../model/ids.ts';
import type { Blueprint, Fence } from '../../../model/record.ts';
import { noPayload } from '../../../peer/frame.ts';
import { type Done, type ReadDone, type ZeroOptions } from '../../block/block-device.ts';
import { nameSuffix } from '../../block/orphans.ts';
import type { DiskResync, FillProgress, OpenDisk } from '../../disk/open-disk.ts';
import type { DiskMethod, DiskStatus, Handle } from '../procedures.ts';
import type { Worker } from './worker-pool.ts';

export interface RemoteDiskOptions {
  readonly object: ObjectId;
  readonly worker: Worker;
  readonly handle: Handle;
  readonly status: () => DiskStatus;
  /** Lets the worker call `make` until `use` has ended. */
  readonly lend: (make: () => Promise<void>, use: (make: Handle) => Promise<void>) => Promise<void>;
  readonly onClosed: () => void;
}

export class RemoteDisk implements OpenDisk {
  readonly object: ObjectId;
  readonly worker: Worker;
  readonly handle: Handle;
  readonly probeReplicas = this.#method('probeReplicas', false);
  readonly audit = this.#method('audit');
  readonly stopFilling = this.#method('stopFilling');
  readonly assertReplaceable = this.#method('assertReplaceable');
  readonly replaceReplica = this.#method('replaceReplica');
  readonly grow = this.#method('grow');
  readonly addMirror = this.#method('addMirror');
  readonly removeMirror = this.#method('removeMirror');
  readonly abortLayoutChange = this.#method('abortLayoutChange');
  readonly #options: RemoteDiskOptions;
  #namesIssued = 0;

  constructor(options: RemoteDiskOptions) {
    this.#options = options;
    this.object = options.object;
    this.worker = options.worker;
    this.handle = options.handle;
  }

  get fence(): Fence {
    return this.#options.status().fence;
  }

  get sizeBytes(): number {
    return this.#options.status().sizeBytes;
  }

  get canUnmap(): boolean {
    return this.#options.status().canUnmap;
  }

  get isDirty(): boolean {
    return this.#options.status().isDirty;
  }

  resync(): DiskResync | null {
    return this.#options.status().resync;
  }

  fillProgress(): FillProgress | null {
    return this.#options.status().fill;
  }

  refusedReplicas(): readonly ComponentId[] {
    return this.#options.status().refused;
  }

  /** The disk in the worker issues none. */
  newSuffix(): string {
    this.#namesIssued += 1;
    return nameSuffix(this.fence, this.#namesIssued);
  }

  verify(component: ComponentId, offset: number): void {
    this.worker.calls.call('callDisk', this.handle, 'verify', [component, offset]).catch(closed);
  }

  restripe(next: Blueprint, make: () => Promise<void>): Promise<void> {
    return this.#options.lend(make, (lent) =>
      this.worker.calls.call('restripe', this.handle, next, lent),
    );
  }

  checkpoint(done: () => void): void {
    this.worker.calls.call('checkpoint', this.handle).then(done, closed);
  }

  read(offset: number, length: number, done: ReadDone): void {
    this.worker.calls.call('read', this.handle, offset, length).then(
      ([bytes]) => done(null, bytes),
      (error: unknown) => done(asHoldfastError(error), noPayload),
    );
  }

  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void {
    this.worker.calls.call('emptyBytes', this.handle, offset, length).then(done, () => done(0));
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    finish(this.worker.calls.call('write', this.handle, offset, bytes, fua), done);
  }

  zero(offset: number, length: number, { unmap, fua }: ZeroOptions, done: Done): void {
    finish(this.worker.calls.call('zero', this.handle, offset, length, { unmap, fua }), done);
  }

  settled(then: () => void): void {
    this.worker.calls.call('settled', this.handle).then(then, then);
  }

  flush(done: Done): void {
    finish(this.worker.calls.call('flush', this.handle), done);
  }

  async close(): Promise<void> {
    await this.worker.calls.call('closeDisk', this.handle);
    this.#options.onClosed();
  }

  /** `otherwise`: the result if the disk is closed. Without it the call rejects then. */
  #method<Name extends DiskMethod>(name: Name, otherwise?: Awaited<ReturnType<OpenDisk[Name]>>) {
    return (...args: Parameters<OpenDisk[Name]>) => {
      const result = this.worker.calls.call('callDisk', this.handle, name, args);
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
