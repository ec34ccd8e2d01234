// An image that one client has open, as librbd handles it. It keeps a watch on the header, and takes the exclusive lock
// before a write. An owner that runs gives the lock away on request, so the lock alone keeps no second writer out. An
// owner that is silent keeps it until its watch has timed out. Its lock is then broken.

import { HoldfastError } from '../../../model/errors.ts';
import type { Pages } from '../disk/pages.ts';
import type { VirtualCeph } from './ceph.ts';
import { type CephClient, headerGroupOf, type Image, type Watch } from './image.ts';
import { type RadosRequest, secondPool } from './rados.ts';

const pingMs = 5000;
const lockRetryMs = 100;

export class ImageSession {
  readonly client: CephClient;
  readonly #ceph: VirtualCeph;
  readonly #name: string;
  #image: Image | null = null;
  readonly #watch: Watch = { heardMs: 0, writesInFlight: 0 };
  #isClosed = false;

  constructor(ceph: VirtualCeph, client: CephClient, name: string) {
    this.#ceph = ceph;
    this.client = client;
    this.#name = name;
  }

  /** Only after `open` has succeeded. */
  get image(): Image {
    if (this.#image === null) throw new Error(`${this.#name} is not open`);
    return this.#image;
  }

  get isWriting(): boolean {
    return this.#watch.writesInFlight > 0;
  }

  open(isReadOnly: boolean, done: (error: HoldfastError | null) => void): void {
    const groups = [headerGroupOf(this.#name)];
    const register = () => {
      this.#image = this.#ceph.images.get(this.#name) ?? null;
      if (isReadOnly || this.#image === null || this.#isClosed) return;
      this.#image.watches.set(this.client, this.#watch);
      this.#ping();
    };
    this.#request({ groups, kind: isReadOnly ? 'read' : 'change' }, register, () =>
      done(
        this.#image === null
          ? new HoldfastError('unknown-object', `there is no image ${this.#name}`)
          : null,
      ),
    );
  }

  /** The client begins to use the image. It has been entitled to since `sinceMs`. */
  use(sinceMs = this.#ceph.time.now()): void {
    for (const one of this.#ceph.observers) one.imageUsed?.(this.image, this.client, sinceMs);
  }

  /** `done` gets null if the client is fenced. `from` is a snapshot. */
  read(
    offset: number,
    length: number,
    done: (data: Uint8Array | null) => void,
    from?: Pages,
  ): void {
    const { image } = this;
    let data: Uint8Array | null = null;
    const read = () => {
      data = (from ?? image.data).bytesAt(offset, length);
    };
    this.#request({ groups: this.#groupsOf('read', offset, length), kind: 'read' }, read, () =>
      done(data),
    );
  }

  /** Without `data`, the range is zeroed. */
  write(
    offset: number,
    length: number,
    data: Uint8Array | null,
    done: (isFenced: boolean) => void,
  ): void {
    const { image } = this;
    const sent = data?.slice(); // the sender may use its memory again
    const write = () => {
      if (sent === undefined) image.data.discard(offset, length);
      else image.data.write(offset, sent);
      for (const one of this.#ceph.observers) one.imageWritten?.(image, this.client);
    };
    this.#lock((isFenced) => {
      if (isFenced) return done(true);
      this.#watch.writesInFlight += 1;
      this.#request(
        { groups: this.#groupsOf('write', offset, length), kind: 'write' },
        write,
        (isFenced) => {
          this.#watch.writesInFlight -= 1;
          done(isFenced);
        },
      );
    });
  }

  /** With the exclusive lock, it never shrinks the image. Without, it sets the size whatever that is by then. */
  resize(sizeBytes: number, done: (isFenced: boolean) => void): void {
    const { image } = this;
    const set = () => {
      if (!image.hasExclusiveLock || sizeBytes > image.sizeBytes) image.sizeBytes = sizeBytes;
    };
    this.#maintain([image.headerGroup], set, done);
  }

  createSnapshot(name: string, done: (isFenced: boolean) => void): void {
    const { image } = this;
    const create = (): void => {
      const pages = image.data.copy();
      image.snapshots.set(name, pages);
      image.snapshotSizes.set(pages, image.sizeBytes);
    };
    this.#maintain([image.headerGroup], create, done);
  }

  flatten(done: (isFenced: boolean) => void): void {
    const { image } = this;
    const unlink = (): void => {
      image.parent = null;
    };
    this.#maintain(image.groups(), unlink, done);
  }

  /** One request for each placement group, so that a failure leaves a mixture. */
  rollBack(snapshot: Pages, done: (isFenced: boolean) => void): void {
    const { image } = this;
    const next = ([group, ...rest]: readonly number[], isFenced: boolean): void => {
      if (isFenced || group === undefined) return done(isFenced);
      const restore = () => {
        image.rollBack(snapshot, group);
        for (const one of this.#ceph.observers) one.imageWritten?.(image, this.client);
      };
      this.#request({ groups: [group], kind: 'write' }, restore, (now) => next(rest, now));
    };
    this.#lock((isFenced) => next(image.groups(), isFenced));
  }

  /** Gives up the watch and the lock, which a process that is killed does not. */
  close(done: () => void = () => {}): void {
    this.#isClosed = true;
    const image = this.#image;
    if (image === null) return done();
    this.#request(
      { groups: [image.headerGroup], kind: 'change' },
      () => image.evict(this.client),
      done,
    );
  }

  /** An operation that needs the exclusive lock. An owner that runs carries it out as a request of its own, which a fence of
   * this client does not stop. */
  #maintain(groups: number[], serve: () => void, done: (isFenced: boolean) => void): void {
    const { image, client } = this;
    const { rados } = this.#ceph;
    const request = { groups, kind: 'write' } as const;
    const owner = image.lockOwner;
    const isPassedOn =
      owner !== null && owner !== client && this.#answers(owner) && this.#answers(client);
    if (!isPassedOn) {
      return this.#lock((isFenced) =>
        isFenced ? done(true) : this.#request(request, serve, done),
      );
    }
    rados.send(owner, request, (isFenced) => {
      if (!isFenced) serve();
      const answer = () => (isFenced ? this.#maintain(groups, serve, done) : done(false));
      rados.travel(client.host, 'osds', () => client.process.receive(answer));
    });
  }

  #groupsOf(kind: 'read' | 'write', offset: number, length: number): number[] {
    const { inSecondPool } = this.image;
    const own = this.image.groups(offset, length);
    const others = own.map((group) => secondPool + group);
    if (inSecondPool === 'data') return others;
    return inSecondPool === 'parent' && kind === 'read' ? [...own, ...others] : own;
  }

  #request(request: RadosRequest, serve: () => void, done: (isFenced: boolean) => void): void {
    const { rados } = this.#ceph;
    const { host, process } = this.client;
    rados.send(this.client, request, (isFenced) => {
      if (!isFenced) serve();
      rados.travel(host, 'osds', () => process.receive(() => done(isFenced)));
    });
  }

  #ping(): void {
    const { time, rados } = this.#ceph;
    if (this.#isClosed) return;
    if (rados.reachesOsds(this.client.host)) this.#watch.heardMs = time.now();
    time.after(pingMs, () => this.#ping(), this.client.process);
  }

  #lock(done: (isFenced: boolean) => void): void {
    const { image, client } = this;
    if (!image.hasExclusiveLock || image.lockOwner === client) return done(false);
    const take = () => {
      const owner = image.lockOwner;
      if (owner !== null && !this.#yields(owner)) return this.#breakIfDead(owner);
      image.lockOwner = client;
      image.lockings += 1;
    };
    this.#request({ groups: [image.headerGroup], kind: 'change' }, take, (isFenced) => {
      if (isFenced || image.lockOwner === client) return done(isFenced);
      this.#ceph.time.after(lockRetryMs, () => this.#lock(done), client.process);
    });
  }

  #answers({ process, host, address }: CephClient): boolean {
    const { rados } = this.#ceph;
    const isRunning = process.isAlive && !process.isFrozen;
    return isRunning && rados.reachesOsds(host) && !rados.isBlocklisted(address);
  }

  #yields(owner: CephClient): boolean {
    return this.#answers(owner) && this.image.watches.get(owner)?.writesInFlight === 0;
  }

  #breakIfDead(owner: CephClient): void {
    const ceph = this.#ceph;
    if (ceph.watchers(this.image).includes(owner) || !ceph.rados.reachesMonitors(this.client.host))
      return;
    this.image.lockOwner = null;
  }
}
