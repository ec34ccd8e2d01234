// An RBD image below the layer of a live restore. The daemon serves it over NBD like an object of the store, to the guest, the
// copy and the merge, so the image has one writer. See docs/internals/protocols/live-restore.md.

import {
  gapsOf,
  readRestoreProgress,
  restoreProgressKey,
  sourceSocketName,
} from '../../model/backup/live-restore.ts';
import { HoldfastError } from '../../model/errors.ts';
import { type Epoch, type VmId } from '../../model/ids.ts';
import { isImageOf } from '../../model/storage/backing.ts';
import type { CephClient } from '../../model/storage/clients.ts';
import { problemText, stallsGuests } from '../../model/storage-problem.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { liveRestoreOf } from '../../model/vm/snapshot.ts';
import { imagesOf, runnerService } from '../../model/vm/vm.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { OpenImage } from '../../ports/disk-provider.ts';
import type { DiskActivity, ServedDisk } from '../../ports/guests.ts';
import type { BaseServer, ServedImage } from '../../storage/api/local-nbd.ts';
import { knownValue } from '../../storage/api/metadata.ts';
import { ImageFence } from '../ceph/image-fence.ts';
import { ImageWriters, type LockedVm } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import { type ServedBase } from '../local-vms.ts';
import { PatientClient } from './patient-client.ts';

/** A silent Ceph must not delay a stop. A writer that is not closed by then stays listed, and is fenced. */
const closeTimeoutMs = 3000;

export class ImageBase implements ServedBase {
  readonly served: ServedDisk;
  readonly #context: RunnerContext;
  readonly #writers: ImageWriters;
  readonly #vm: VmId;
  readonly #disk: RbdDisk;
  /** It needs neither a fence nor space in the pool. */
  readonly #reader: PatientClient;
  readonly #writer: PatientClient;
  readonly #locked = Promise.withResolvers<LockedVm>();
  #server: BaseServer | null = null;
  #hasWritten = false;

  private constructor(context: RunnerContext, vm: VmId, disk: RbdDisk) {
    const { clock, log, socketPath } = context;
    this.served = { name: disk.name, socket: socketPath(vm, disk.name) };
    this.#context = context;
    this.#writers = new ImageWriters(context);
    this.#vm = vm;
    this.#disk = disk;
    const onFailure = ({ message }: HoldfastError): void =>
      log.warn(`the requests to image ${disk.image} wait: ${message}`, { vm });
    this.#reader = new PatientClient(clock, {
      open: () => this.#open(true),
      close: (image) => image.close().catch(() => undefined),
      onFailure,
    });
    this.#writer = new PatientClient(clock, {
      open: () => this.#openWriter(),
      close: (image, isAnswered) => this.#closeWriter(image, isAnswered),
      onFailure,
    });
  }

  /** Requests wait until `attach`. */
  static async serve(context: RunnerContext, vm: VmId, disk: RbdDisk): Promise<ImageBase> {
    const base = new ImageBase(context, vm, disk);
    const { name: exportName, socket } = base.served;
    base.#server = await context.serveBase({ socket, exportName }, base.#image());
    return base;
  }

  /** Lets waiting requests through. Call this once this host holds the VM's lock, and again whenever the ranges that
   * a live restore has yet to fill (its gaps) have changed. */
  attach({ vm, name, epoch }: LockedVm): void {
    const { storage, socketPath } = this.#context;
    const disk = this.#disk.name;
    const source = liveRestoreOf(storage.vm(vm)?.spec);
    const progress = knownValue(storage, runnerService, restoreProgressKey, vm);
    const gaps = source === null ? [] : gapsOf(source, readRestoreProgress(progress), disk);
    this.#locked.resolve({ vm, name, epoch });
    this.#server?.attach({ gaps, socket: socketPath(vm, sourceSocketName(disk)) });
  }

  /** Spares a guest's first read the time to connect. Given the lock's `epoch`, it also fences the writer of an earlier daemon,
   * whose exclusive lock would hold up a snapshot or a migration's target. */
  connect(epoch?: Epoch): void {
    const isLeft = (client: CephClient): boolean =>
      client.use === 'base' && client.epoch === epoch && isImageOf(this.#disk, client);
    const writers = this.#writers.listed(this.#vm).some(isLeft) ? [this.#writer] : [];
    for (const one of [this.#reader, ...writers]) one.run(async () => {}).catch(() => undefined);
  }

  /** Resolves when no write that was begun before can still land, whichever host has sent it. */
  async settle(): Promise<void> {
    await this.#server?.settled();
    await this.#writer.run((image) => image.flush());
  }

  /** Why its writes wait; null if they do not. */
  get failure(): HoldfastError | null {
    return this.#writer.failure;
  }

  activity(): DiskActivity {
    return this.#server?.activity() ?? { requests: 0, inFlight: 0 };
  }

  /** Never rejects. */
  async close(): Promise<void> {
    // The server is the first, so that no client sees a request fail.
    const closing = [this.#server, this.#reader, this.#writer].map(async (one) => one?.close());
    await settlesWithin(this.#context.clock, closeTimeoutMs, Promise.allSettled(closing));
  }

  #image(): ServedImage {
    const change = (request: (image: OpenImage) => Promise<void>): Promise<void> => {
      this.#hasWritten = true;
      return this.#writer.run(request);
    };
    return {
      sizeBytes: this.#disk.sizeBytes,
      read: (...range) => this.#reader.run((image) => image.read(...range)),
      allocated: (...range) => this.#reader.run((image) => image.allocated(...range)),
      write: (...request) => change((image) => image.write(...request)),
      zero: (...range) => change((image) => image.zero(...range)),
      // No client has a cache, so the writes that a former one has completed need no flush.
      flush: async () => (this.#hasWritten ? change((image) => image.flush()) : undefined),
    };
  }

  async #open(readOnly: boolean): Promise<OpenImage> {
    const { storage, image } = this.#disk;
    return await this.#context.cephPools.provider(storage).open(image, { readOnly, waits: true });
  }

  async #openWriter(): Promise<OpenImage> {
    const { self, cephPools, clock } = this.#context;
    const disk = this.#disk;
    const locked = await this.#locked.promise;
    // A writer that is listed but cannot be closed costs an entry in the blocklist.
    const outage = imageOutage(this.#context, disk);
    if (outage !== null) throw outage;
    // The target of a migration lists its guest under the epoch of this host.
    const isFormer = ({ storage, image, epoch, host, use }: CephClient): boolean =>
      storage === disk.storage &&
      image === disk.image &&
      (epoch < locked.epoch || (epoch === locked.epoch && host === self && use !== 'snapshot'));
    const former = this.#writers.listed(locked.vm).filter(isFormer);
    await new ImageFence(cephPools, clock).fence(former);
    const image = await this.#open(false);
    try {
      await this.#writers.list(locked, [{ ...disk, address: image.client, use: 'base' }], former);
      return image;
    } catch (error) {
      void this.#closeWriter(image, true);
      throw error;
    }
  }

  async #closeWriter(image: OpenImage, isAnswered: boolean): Promise<void> {
    const isClosed = await image.close().then(
      () => true,
      () => false,
    );
    if (isClosed && isAnswered) await this.#writers.closed(this.#vm, [image.client]);
  }
}

/** What this host's probes have found that makes writes to the image wait; null if nothing. */
export function imageOutage(
  { cephPools }: Pick<RunnerContext, 'cephPools'>,
  disk: RbdDisk,
): HoldfastError | null {
  const problem = cephPools.problemOf(imagesOf([disk]))?.problem;
  if (problem === undefined || !stallsGuests(problem)) return null;
  const text = `storage ${disk.storage}: ${problemText(problem)}`;
  return new HoldfastError('storage-unavailable', text);
}
