// The disk provider for Ceph pools. All work is done by a worker process, one for each provider and each open image,
// which is started by the first call.

import { HoldfastError, ifError, isError } from '../../model/errors.ts';
import { clientOptions } from '../../model/storage/client-options.ts';
import type { CephAccess } from '../../model/storage/storage.ts';
import type {
  CephPort,
  ImageProvider,
  OpenImage,
  OpenImageOptions,
  ProbeResult,
} from '../../ports/disk-provider.ts';
import type { Log } from '../../ports/log.ts';
import type { CallName, Calls } from './calls.ts';
import { WorkerClient } from './worker-client.ts';

export interface CephOptions {
  readonly log: Log;
  /** How long an ordinary call may take. */
  readonly timeoutMs?: number;
  /** Arguments to put before the worker's command, to run it in a network namespace. */
  readonly prefix?: readonly string[];
}

const defaultTimeoutMs = 20_000;
/** In units of the ordinary timeout. I/O outlasts the half minute in which Ceph marks a silent OSD down, and removing
 * an image takes a request for each of its objects. */
const ioTimeouts = 6;
const removalTimeouts = 90;
/** A rollback or a flatten copies data. One that is cut short begins again, so it must be able to end however large the
 * image is. */
const copyTimeouts = 4320;
const progressMs = 500;
/** 24 days. */
const longestTimerMs = 2 ** 31 - 1;
/** The worker's own answer has the better reason, so it gets this much longer. */
const probeGraceMs = 500;

export class Ceph implements CephPort {
  readonly #options: Required<CephOptions>;
  readonly #providers = new Set<ImageProvider>();

  constructor({ log, timeoutMs = defaultTimeoutMs, prefix = [] }: CephOptions) {
    this.#options = { log: log.child('ceph'), timeoutMs, prefix };
  }

  connect(access: CephAccess): ImageProvider {
    const provider: ImageProvider = new RbdProvider(access, this.#options, () =>
      this.#providers.delete(provider),
    );
    this.#providers.add(provider);
    return provider;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#providers].map((provider) => provider.close()));
  }
}

class RbdProvider implements ImageProvider {
  readonly create = this.#ordinary('create');
  readonly clone = this.#ordinary('clone');
  readonly stamp = this.#ordinary('stamp');
  readonly space = this.#ordinary('space');
  readonly silentOwner = this.#ordinary('silentOwner');
  readonly silentParentOwner = this.#ordinary('silentParentOwner');
  readonly snapshots = this.#ordinary('snapshots');
  readonly describe = this.#ordinary('describe');
  readonly fence = this.#ordinary('fence');
  readonly clients = this.#ordinary('clients');
  readonly imageId = this.#ordinary('imageId');
  readonly getMetadata = this.#ordinary('getMetadata');
  readonly setMetadata = this.#ordinary('setMetadata');
  readonly removeSnapshot = this.#ordinary('removeSnapshot');
  readonly list = this.#ordinary('list');
  readonly check = this.#ordinary('check');
  readonly usage = this.#ordinary('usage');
  readonly #access: CephAccess;
  readonly #options: Required<CephOptions>;
  readonly #onClose: () => void;
  readonly #worker: WorkerClient;
  readonly #imageWorkers = new Set<WorkerClient>();
  #isClosed = false;

  constructor(access: CephAccess, options: Required<CephOptions>, onClose: () => void) {
    this.#access = access;
    this.#options = options;
    this.#onClose = onClose;
    this.#worker = this.#newWorker(options.timeoutMs, true);
  }

  /** A call that the worker gets as it is, with the ordinary timeout. */
  #ordinary<Name extends CallName>(name: Name) {
    return (...args: Parameters<Calls[Name]>): ReturnType<Calls[Name]> =>
      this.#worker.call(name, args, this.#options.timeoutMs);
  }

  async remove(image: string): Promise<void> {
    // If Ceph is silent, this fails long before the removal would.
    const clients = await this.clients(image).catch(ifError('unknown-object', []));
    // librbd would first take the exclusive lock from the guest, and only then refuse.
    if (clients.length > 0) {
      const text = `Storage ${this.#access.name}: image ${image} is in use by ${clients.join(', ')}`;
      throw new HoldfastError('conflict', text, { hint: '' });
    }
    await this.#worker.call('remove', [image], removalTimeouts * this.#options.timeoutMs);
  }

  /** No image is reported as unaffected: one of 1 GiB already has objects in most placement groups. */
  async probe(
    images: readonly string[],
    timeoutMs: number,
    inFullFor?: readonly string[],
  ): Promise<ProbeResult> {
    try {
      await this.#worker.started(); // a slow start says nothing about Ceph
      const request = { images, inFullFor, monHost: clientOptions(this.#access)['mon_host'] ?? '' };
      return await this.#worker.call('probe', [request, timeoutMs], timeoutMs + probeGraceMs);
    } catch (error) {
      if (isError(error, 'storage-refused')) {
        return { problem: { kind: 'bad-config', detail: error.message }, unaffected: [] };
      }
      const detail = "this host's Ceph client is starting or does not respond";
      return { problem: { kind: 'unusable', detail }, unaffected: [] };
    }
  }

  async open(image: string, { readOnly, snapshot, waits }: OpenImageOptions): Promise<OpenImage> {
    const timeoutMs = ioTimeouts * this.#options.timeoutMs;
    const ioMs = waits ? longestTimerMs : timeoutMs;
    const worker = this.#newWorker(ioMs, false);
    if (this.#isClosed) worker.close();
    this.#imageWorkers.add(worker);
    const end = (): void => {
      worker.close();
      this.#imageWorkers.delete(worker);
    };
    const opened = await worker
      .call('open', [image, readOnly, snapshot ?? null], this.#options.timeoutMs)
      .catch((error: unknown) => {
        end();
        throw error;
      });
    let closed: Promise<void> | null = null;
    return {
      ...opened,
      read: (offset, length) => worker.call('read', [offset, length], ioMs),
      write: (offset, data) => worker.call('write', [offset, data], ioMs),
      zero: (offset, length) => worker.call('zero', [offset, length], ioMs),
      flush: () => worker.call('flush', [], ioMs),
      grow: (sizeBytes) => worker.call('grow', [sizeBytes], timeoutMs),
      allocated: (offset, length) => worker.call('allocated', [offset, length], timeoutMs),
      createSnapshot: (name) => worker.call('createSnapshot', [name], this.#options.timeoutMs),
      rollBack: (name) => worker.call('rollBack', [name], copyTimeouts * this.#options.timeoutMs),
      flatten: async (onProgress) => {
        const ask = (): void =>
          void worker.call('flattened', [], timeoutMs).then(onProgress, () => undefined);
        const timer = setInterval(ask, progressMs);
        await worker
          .call('flatten', [], copyTimeouts * this.#options.timeoutMs)
          .finally(() => clearInterval(timer));
      },
      close: () => (closed ??= worker.call('close', [], timeoutMs).finally(end)),
    };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const worker of [this.#worker, ...this.#imageWorkers]) worker.close();
    this.#onClose();
  }

  /** The libraries time out first, because they can tell what was not answered. */
  #newWorker(timeoutMs: number, restarts: boolean): WorkerClient {
    const access = this.#access;
    const { name: storage, pool, namespace = '', user, fsid } = access;
    const setup = () => ({
      pool,
      namespace,
      user,
      fsid,
      key: access.key(),
      options: clientOptions(access),
      requestTimeoutMs: 0.75 * timeoutMs,
    });
    return new WorkerClient({ ...this.#options, storage, setup, restarts });
  }
}
