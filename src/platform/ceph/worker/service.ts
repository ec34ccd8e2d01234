// What the Ceph worker does for each call.

import { HoldfastError } from '../../../model/errors.ts';
import { Semaphore } from '../../../model/primitives/semaphore.ts';
import { type Calls, monotonicMs, type Setup } from '../calls.ts';
import { checkCapabilities } from './check.ts';
import { cloneImage } from './clones.ts';
import type { Connection } from './connection.ts';
import { Connector, type Session } from './connector.ts';
import { StorageError } from './errors.ts';
import { headerOf, pinOptions, setMetadata, silentOwner } from './header.ts';
import { ImageIo } from './image-io.ts';
import {
  createImage,
  describeImage,
  imageIdOf,
  listImages,
  metadataOf,
  watchersOf,
  withImage,
} from './images.ts';
import { type Handle } from './library.ts';
import { removeImage, stampOf } from './object-map.ts';
import { silentParentOwner } from './parents.ts';
import { removeSnapshot, snapshotNames } from './snapshots.ts';
import { spaceOf } from './space.ts';
import { usageOf } from './usage.ts';

export class Service {
  readonly #connector: Connector;
  /** Calls that block cannot take the threads that a failover needs. Probes are in no lane. */
  readonly #lanes = {
    failover: new Semaphore(24),
    removal: new Semaphore(4),
    other: new Semaphore(12),
  };
  #image: ImageIo | null = null;

  constructor(setup: Setup) {
    this.#connector = new Connector(setup);
  }

  /** The calls of a caller who waits until this time. */
  until(deadlineMs: number): Calls {
    const { failover, removal, other } = this.#lanes;
    const queued = <T>(lane: Semaphore, work: () => Promise<T>): Promise<T> =>
      lane.run(() => {
        if (monotonicMs() < deadlineMs) return work();
        throw new HoldfastError('inaccessible', 'earlier requests to Ceph are not answered');
      });
    const run = <T>(lane: Semaphore, work: (session: Session) => Promise<T>): Promise<T> =>
      queued(lane, () => this.#connector.run(work, deadlineMs));
    const reading = <T>(lane: Semaphore, name: string, work: (image: Handle) => Promise<T>) =>
      run(lane, ({ connection }) => withImage(connection, name, 'read', work));
    const io = <T>(work: (image: ImageIo) => Promise<T>): Promise<T> =>
      queued(other, () => work(this.#image as ImageIo));
    const creating = (work: (connection: Connection) => Promise<void>): Promise<void> =>
      run(other, async ({ connection, map }) => {
        const { full } = await map.state(0);
        if (full !== null) throw new StorageError({ kind: 'full', detail: full });
        await work(connection);
      });
    return {
      create: (name, sizeBytes) =>
        creating(async (connection) => {
          await createImage(connection, name, sizeBytes);
          await pinOptions(connection, name);
        }),
      clone: (parent, snapshot, name) =>
        creating((connection) => cloneImage(connection, parent, snapshot, name)),
      stamp: (name) => run(other, ({ connection }) => stampOf(connection, name)),
      space: (name) => run(other, ({ connection }) => spaceOf(connection, name)),
      silentOwner: (name) =>
        run(failover, ({ connection }) =>
          withImage(connection, name, 'read', async (image) =>
            silentOwner(connection, await headerOf(connection, name), image),
          ),
        ),
      silentParentOwner: (name) =>
        run(other, ({ connection }) =>
          withImage(connection, name, 'read', (image) => silentParentOwner(connection, image)),
        ),
      remove: (name) => run(removal, ({ connection }) => removeImage(connection, name)),
      describe: (name) => reading(failover, name, describeImage),
      clients: (name) =>
        run(failover, async ({ connection }) => {
          const watchers = await withImage(connection, name, 'read', watchersOf);
          return watchers.filter((address) => address !== connection.address);
        }),
      imageId: (name) => run(failover, ({ connection }) => imageIdOf(connection, name)),
      getMetadata: (name, prefix) => reading(failover, name, (image) => metadataOf(image, prefix)),
      setMetadata: (name, values) =>
        run(other, ({ connection }) => setMetadata(connection, name, values)),
      snapshots: (name) => reading(other, name, snapshotNames),
      removeSnapshot: (name, snapshot) =>
        run(removal, (session) => removeSnapshot(session, name, snapshot)),
      list: () => run(other, ({ connection }) => listImages(connection)),
      usage: () => run(other, ({ connection }) => usageOf(connection)),
      check: () =>
        queued(other, async () => {
          const connection = await this.#connector.separate(deadlineMs);
          return checkCapabilities(connection).finally(() => connection.retire());
        }),
      // The time that the request took to arrive does not count against Ceph.
      probe: (request, timeoutMs) => this.#connector.probe(request, monotonicMs() + timeoutMs),
      fence: (request) => run(failover, ({ fencer }) => fencer.fence(request)),
      open: async (name, readOnly, snapshot) => {
        const connection = await this.#connector.separate(deadlineMs);
        this.#image = await ImageIo.open(connection, name, readOnly, snapshot);
        return { sizeBytes: this.#image.sizeBytes, client: connection.address };
      },
      read: (offset, length) => io((image) => image.read(offset, length)),
      write: (offset, data) => io((image) => image.write(offset, data)),
      zero: (offset, length) => io((image) => image.zero(offset, length)),
      flush: () => io((image) => image.flush()),
      grow: (sizeBytes) => io((image) => image.grow(sizeBytes)),
      allocated: (offset, length) => io((image) => image.allocated(offset, length)),
      createSnapshot: (name) => io((image) => image.createSnapshot(name)),
      rollBack: (name) => io((image) => image.rollBack(name)),
      flatten: () => io((image) => image.flatten()),
      flattened: async () => this.#image?.flattened ?? 0,
      close: () => io((image) => image.close()),
    };
  }
}
