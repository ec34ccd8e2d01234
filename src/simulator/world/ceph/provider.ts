// One daemon's provider for the simulated Ceph pool. A change that times out stays under way, and takes effect when Ceph
// can serve it.

import { HoldfastError } from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';
import type { CephAccess } from '../../../model/storage/storage.ts';
import type {
  FenceRequest,
  ImageDescription,
  ImageProvider,
  ImageSpace,
  OpenImage,
  OpenImageOptions,
  PoolUsage,
  ProbeResult,
  StorageCheck,
} from '../../../ports/disk-provider.ts';
import { type Pages, pageBytes } from '../disk/pages.ts';
import type { Process } from '../process.ts';
import { cephDefinition, type VirtualCeph } from './ceph.ts';
import { type CephClient, headerGroupOf, type Image } from './image.ts';
import { VirtualProber } from './prober.ts';
import type { RadosRequest } from './rados.ts';
import { ImageSession } from './session.ts';

const callTimeoutMs = 5000;
/** The monitors take this long to commit a new osdmap. */
const commitMs = { least: 50, most: 600 };
/** The placement group of the pool's list of images. */
const directoryGroup = 0;
/** As on real Ceph, a long fence fails if a client has an entry that ends within this time. */
const dayMs = 24 * 3_600_000;

/** Settles a call with what the function returns or throws. */
type Finish<T> = (result: () => T) => void;

export class VirtualProvider implements ImageProvider {
  readonly #ceph: VirtualCeph;
  readonly #client: CephClient;
  readonly #access: CephAccess;
  readonly #prober: VirtualProber;
  #isClosed = false;

  constructor(ceph: VirtualCeph, host: HostId, daemon: Process, access: CephAccess) {
    this.#ceph = ceph;
    this.#client = ceph.newClient(host, daemon, null);
    this.#access = access;
    this.#prober = new VirtualProber(ceph, this.#client, access);
  }

  create(name: string, sizeBytes: number): Promise<void> {
    return this.#request('create', 'write', [directoryGroup, headerGroupOf(name)], () => {
      this.#add(name, sizeBytes).hasExclusiveLock = this.#ceph.createsWithLock;
    });
  }

  clone(from: string, snapshot: string, name: string): Promise<void> {
    const groups = [directoryGroup, headerGroupOf(from), headerGroupOf(name)];
    return this.#request('clone', 'write', groups, () => {
      const parent = this.#ceph.image(from);
      const pages = snapshotOf(parent, snapshot);
      const image = this.#add(name, parent.snapshotSizes.get(pages) ?? parent.sizeBytes);
      image.data.share(pages, pages.indices());
      image.data.sizeBytes = pages.sizeBytes;
      [image.parent, image.parentSnapshot] = [parent, pages];
    });
  }

  stamp(name: string): Promise<string | null> {
    return this.#onHeader('stamp', 'read', name, (image) =>
      image.hasExclusiveLock && image.lockOwner === null
        ? `${this.#ceph.idOf(image)}/${image.lockings}`
        : null,
    );
  }

  space(name: string): Promise<ImageSpace | null> {
    return this.#onHeader('space', 'read', name, (image) => image.space());
  }

  snapshots(name: string): Promise<string[]> {
    return this.#onHeader('snapshots', 'read', name, ({ snapshots }) => [...snapshots.keys()]);
  }

  remove(name: string): Promise<void> {
    const ceph = this.#ceph;
    const groups = ceph.images.get(name)?.groups() ?? [headerGroupOf(name)];
    return this.#request('remove', 'change', [directoryGroup, ...groups], () => {
      const image = ceph.images.get(name);
      if (image === undefined) return;
      if (ceph.watchers(image).length > 0)
        throw new HoldfastError('conflict', `image ${name} is in use`);
      if (image.snapshots.size > 0)
        throw new HoldfastError('conflict', `image ${name} has snapshots`);
      ceph.images.delete(name);
      for (const one of ceph.observers) one.imageRemoved?.(image);
    });
  }

  describe(name: string): Promise<ImageDescription> {
    return this.#onHeader('describe', 'read', name, (image) => {
      const { sizeBytes, hasExclusiveLock, parent, snapshots } = image;
      const children = [...this.#ceph.images.values()].filter((one) => one.parent === image);
      const kept = new Set([...snapshots.values(), ...children.map((one) => one.parentSnapshot)]);
      return { sizeBytes, hasExclusiveLock, isLinked: parent !== null, snapshotCount: kept.size };
    });
  }

  clients(name: string): Promise<string[]> {
    return this.#onHeader('clients', 'read', name, (image) =>
      this.#ceph.watchers(image).map(({ address }) => address),
    );
  }

  silentOwner(name: string): Promise<string | null> {
    return this.#onHeader('silentOwner', 'read', name, (image) => this.#silentOwner(image));
  }

  silentParentOwner(name: string): Promise<string | null> {
    return this.#onHeader('silentParentOwner', 'read', name, ({ parent }) =>
      parent === null ? null : this.#silentOwner(parent),
    );
  }

  #silentOwner(image: Image): string | null {
    const owner = image.lockOwner;
    return owner === null || this.#ceph.watchers(image).includes(owner) ? null : owner.address;
  }

  imageId(name: string): Promise<string> {
    return this.#onHeader('imageId', 'read', name, (image) => this.#ceph.idOf(image));
  }

  getMetadata(name: string, prefix: string): Promise<Record<string, string>> {
    return this.#onHeader('getMetadata', 'read', name, ({ metadata }) =>
      Object.fromEntries([...metadata].filter(([key]) => key.startsWith(prefix))),
    );
  }

  setMetadata(name: string, values: Readonly<Record<string, string | null>>): Promise<void> {
    return this.#onHeader('setMetadata', 'write', name, ({ metadata }) => {
      for (const [key, value] of Object.entries(values)) {
        if (value === null) metadata.delete(key);
        else metadata.set(key, value);
      }
    });
  }

  removeSnapshot(name: string, snapshot: string): Promise<void> {
    const remove = () => void this.#ceph.images.get(name)?.snapshots.delete(snapshot);
    return this.#request('removeSnapshot', 'change', [headerGroupOf(name)], remove);
  }

  list(): Promise<string[]> {
    return this.#request('list', 'read', [directoryGroup], () =>
      [...this.#ceph.images.keys()].sort(),
    );
  }

  check(): Promise<StorageCheck> {
    const { fsid } = cephDefinition;
    return this.#call('check', 'read', (finish) =>
      finish(() => ({ fsid, denied: this.#ceph.denied })),
    );
  }

  usage(): Promise<PoolUsage> {
    const { images, rados, capacityBytes } = this.#ceph;
    const storedBytes = [...images.values()].reduce((sum, { data }) => sum + data.heldBytes, 0);
    const availableBytes = rados.isFull ? 0 : capacityBytes - storedBytes;
    return this.#call('usage', 'read', (finish) => finish(() => ({ storedBytes, availableBytes })));
  }

  probe(
    names: readonly string[],
    timeoutMs: number,
    inFullFor?: readonly string[],
  ): Promise<ProbeResult> {
    return this.#prober.probe(names, timeoutMs, inFullFor);
  }

  fence({ disks, clients, forMs }: FenceRequest): Promise<void> {
    const ceph = this.#ceph;
    const { rados, random, time } = ceph;
    const { host } = this.#client;
    return this.#call('fence', 'change', (finish) => {
      if (ceph.denied.includes('blocklist'))
        return finish(refuse('storage-refused', 'the key may not blocklist'));
      const commit = () => {
        const images = disks.flatMap((name) => ceph.images.get(name) ?? []);
        ceph.fence(clients, images, forMs, () => {
          const isShort = (address: string) => rados.blocklistedForMs(address) < dayMs;
          const short = forMs >= 2 * dayMs ? clients.find(isShort) : undefined;
          const refusal = refuse('conflict', `Ceph cannot extend the blocklist entry of ${short}`);
          rados.travel(host, 'osds', () => finish(short === undefined ? () => {} : refusal));
        });
      };
      const delayMs = commitMs.least + random.next() * (commitMs.most - commitMs.least);
      rados.travel(host, 'monitors', () => void time.after(delayMs, commit));
    });
  }

  async open(name: string, { readOnly, snapshot, waits }: OpenImageOptions): Promise<OpenImage> {
    const { host, process } = this.#client;
    const session = new ImageSession(this.#ceph, this.#ceph.newClient(host, process, null), name);
    const opening = this.#call<void>('open', 'read', (finish) =>
      session.open(readOnly, (error) =>
        finish(error === null ? () => {} : refuse(error.code, error.message)),
      ),
    );
    opening.catch(() => session.close());
    await opening;
    const shown = snapshot === undefined ? undefined : snapshotOf(session.image, snapshot);
    return this.#opened(session, readOnly, shown, waits);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
  }

  #add(name: string, sizeBytes: number): Image {
    if (this.#ceph.images.has(name))
      throw new HoldfastError('name-in-use', `image ${name} exists already`);
    return this.#ceph.addImage(name, sizeBytes);
  }

  #opened(session: ImageSession, isReadOnly: boolean, shown?: Pages, waits?: true): OpenImage {
    const timedIo = <T>(kind: 'read' | 'write', send: (finish: Finish<T>) => void) =>
      waits && this.#isClosed
        ? Promise.reject(new HoldfastError('stopped', 'the provider is closed'))
        : this.#timed(kind, kind, send, waits);
    const { image } = session;
    const fenced = refuse('storage-refused', `the client of image ${image.name} is blocklisted`);
    // A client that only resizes the image may do so beside the guest.
    let isUsed = isReadOnly;
    const openedMs = this.#ceph.time.now();
    const use = () => {
      if (!isUsed) session.use(openedMs);
      isUsed = true;
    };
    const write = (offset: number, length: number, data: Uint8Array | null) =>
      timedIo<void>('write', (finish) => {
        if (isReadOnly || offset + length > image.sizeBytes) {
          return finish(
            refuse('bad-request', `image ${image.name} cannot be written at ${offset}`),
          );
        }
        if (this.#ceph.isFullFor(image)) return finish(refuse('disk-full', 'the pool is full'));
        use();
        session.write(offset, length, data, (isFenced) => finish(isFenced ? fenced : () => {}));
      });
    return {
      sizeBytes: (shown && image.snapshotSizes.get(shown)) ?? image.sizeBytes,
      client: session.client.address,
      read: (offset, length) =>
        timedIo('read', (finish) => {
          use();
          session.read(
            offset,
            length,
            (data) => finish(data === null ? fenced : () => data),
            shown,
          );
        }),
      write: (offset, data) => write(offset, data.length, data),
      zero: (offset, length) => write(offset, length, null),
      flush: async () => {},
      grow: (sizeBytes) =>
        this.#timed('grow', 'write', (finish) =>
          session.resize(sizeBytes, (isFenced) => finish(isFenced ? fenced : () => {})),
        ),
      allocated: (offset, length) =>
        this.#timed('allocated', 'read', (finish) =>
          session.read(offset, 1, (data) =>
            finish(data === null ? fenced : () => allocatedIn(shown ?? image.data, offset, length)),
          ),
        ),
      createSnapshot: (name) =>
        this.#timed('createSnapshot', 'write', (finish) => {
          if (image.snapshots.has(name)) return finish(refuse('name-in-use', `${name} exists`));
          session.createSnapshot(name, (isFenced) => finish(isFenced ? fenced : () => {}));
        }),
      rollBack: async (name) => {
        const snapshot = snapshotOf(image, name);
        await this.#timed<void>('rollBack', 'write', (finish) => {
          use();
          session.rollBack(snapshot, (isFenced) => finish(isFenced ? fenced : () => {}));
        });
      },
      flatten: async (onProgress) => {
        onProgress(0);
        await this.#timed<void>('flatten', 'write', (finish) =>
          session.flatten((isFenced) => finish(isFenced ? fenced : () => {})),
        );
      },
      close: () =>
        this.#timed('close', 'change', (finish) => session.close(() => finish(() => {}))),
    };
  }

  #onHeader<T>(
    call: string,
    kind: RadosRequest['kind'],
    name: string,
    serve: (image: Image) => T,
  ): Promise<T> {
    return this.#request(call, kind, [headerGroupOf(name)], () => serve(this.#ceph.image(name)));
  }

  #request<T>(
    call: string,
    kind: RadosRequest['kind'],
    groups: readonly number[],
    serve: () => T,
  ): Promise<T> {
    const { rados } = this.#ceph;
    return this.#call(call, kind, (finish) => {
      if (kind === 'write' && rados.isFull) return finish(refuse('disk-full', 'the pool is full'));
      rados.send(this.#client, { groups, kind }, () => {
        const result = attempt(serve);
        rados.travel(this.#client.host, 'osds', () => finish(result));
      });
    });
  }

  /** Like `#timed`, for a call that needs the monitors and a valid key. */
  #call<T>(
    call: string,
    kind: RadosRequest['kind'],
    send: (finish: Finish<T>) => void,
  ): Promise<T> {
    if (this.#isClosed)
      return Promise.reject(new HoldfastError('stopped', 'the provider is closed'));
    const { time, denied } = this.#ceph;
    const problem = this.#ceph.connectProblem(
      this.#client.host,
      this.#access,
      this.#prober.wasConnected && call !== 'open' && call !== 'check',
    );
    const right = kind === 'read' ? 'read' : 'write';
    return this.#timed(call, kind, (finish) => {
      if (problem?.kind === 'no-monitors') {
        time.after(callTimeoutMs / 2, () => finish(refuse('inaccessible', problem.detail)));
      } else if (problem !== null) finish(refuse('storage-refused', problem.detail));
      else if (call !== 'check' && denied.includes(right)) {
        finish(refuse('storage-refused', `the key may not ${right}`));
      } else send(finish);
    });
  }

  #timed<T>(
    call: string,
    kind: RadosRequest['kind'],
    send: (finish: Finish<T>) => void,
    waits = false,
  ): Promise<T> {
    const { time, calls, delaysMs } = this.#ceph;
    const { host, process } = this.#client;
    if (!process.isAlive) return new Promise(() => {});
    calls.push({ host, call });
    return new Promise<() => T>((resolve) => {
      const late = refuse(
        kind === 'read' ? 'timeout' : 'outcome-unknown',
        `Ceph did not answer within ${callTimeoutMs / 1000} s`,
      );
      const timer = time.after(callTimeoutMs, () => waits || resolve(late), process);
      const finish: Finish<T> = (result) => {
        timer.cancel();
        time.after(0.1, () => resolve(result), process);
      };
      time.after(delaysMs.get(call) ?? 0, () => send(finish));
    }).then((result) => result());
  }
}

function snapshotOf({ name, snapshots }: Image, snapshot: string): Pages {
  const found = snapshots.get(snapshot);
  if (found !== undefined) return found;
  throw new HoldfastError('unknown-object', `image ${name} has no snapshot ${snapshot}`);
}

function refuse(code: HoldfastError['code'], message: string): () => never {
  return () => {
    throw new HoldfastError(code, message);
  };
}

/** Runs the function now, and returns one that repeats its outcome. */
function attempt<T>(serve: () => T): () => T {
  try {
    const value = serve();
    return () => value;
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    return refuse(error.code, error.message);
  }
}

function allocatedIn(
  data: Pages,
  offset: number,
  length: number,
): { offset: number; length: number }[] {
  const ranges: { offset: number; length: number }[] = [];
  for (const page of [...data.indices()].sort((a, b) => a - b)) {
    const from = Math.max(offset, page * pageBytes);
    const to = Math.min(offset + length, (page + 1) * pageBytes);
    const last = ranges.at(-1);
    if (to <= from) continue;
    if (last !== undefined && last.offset + last.length === from) last.length += to - from;
    else ranges.push({ offset: from, length: to - from });
  }
  return ranges;
}
