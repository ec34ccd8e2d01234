// The RBD images' part in a VM's snapshots. A request that times out may take effect at any later time: a late creation
// would leave an orphan, and a late rollback would destroy a guest's writes. So both are sent by clients of their own,
// which the VM's record lists first, and which are fenced unless all their requests were answered. A removal needs none,
// because no name is used twice. See docs/internals/protocols/ceph.md.

import { aboutVm, asHoldfastError, HoldfastError, type Statement } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { layersOf } from '../../model/snapshots/chain.ts';
import { sizeAt } from '../../model/snapshots/disk-history.ts';
import type { CephClient } from '../../model/storage/clients.ts';
import { problemText } from '../../model/storage-problem.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { rbdSnapshotName } from '../../model/vm/snapshot.ts';
import { imagesOf, isRbdDisk, rbdDisks, type VmSnapshot, type VmSpec } from '../../model/vm/vm.ts';
import { inTime, type Timer } from '../../ports/clock.ts';
import type { OpenImage } from '../../ports/disk-provider.ts';
import { fenceDeadClients } from '../ceph/dead-clients.ts';
import { ImageFence } from '../ceph/image-fence.ts';
import { removeStraySnapshots } from '../ceph/image-ownership.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import { moveStateIn, type RunnerContext } from '../context.ts';
import type { SnapshotParticipant, SnapshotVm } from './participant.ts';

const watchMs = 1000;
/** The guest is held meanwhile. A healthy Ceph takes up to a second. */
const captureTimeoutMs = 5000;

/** The clients of one operation. */
interface Session {
  readonly images: { readonly disk: RbdDisk; readonly image: OpenImage }[];
  /** Rejects when the lock is lost. */
  readonly lost: Promise<never>;
  timer: Timer | null;
}

export class ImageSnapshots implements SnapshotParticipant {
  readonly #context: RunnerContext;
  readonly #writers: ImageWriters;
  readonly #sessions = new Map<VmId, Session>();

  constructor(context: RunnerContext, writers: ImageWriters) {
    this.#context = context;
    this.#writers = writers;
  }

  /** Connecting takes long, so it is done before the guest is held. */
  async prepare(held: SnapshotVm, snapshot: VmSnapshot): Promise<void> {
    const disks = this.#disks(held).filter(({ name }) => snapshot.disks?.[name] !== null);
    if (disks.length === 0) return;
    this.#assertUsable(held, disks);
    await this.#fence(held, held.running === null ? 'all' : 'snapshot');
    await this.#writers.assertGuestWatches(held, disks);
    await this.#open(held, disks);
  }

  async capture(held: SnapshotVm, { id }: VmSnapshot): Promise<void> {
    if (this.#disks(held).length === 0) return;
    const session = this.#sessions.get(held.vm);
    if (session === undefined) throw lockLost(held);
    const name = rbdSnapshotName(held.vm, id);
    const created = session.images.map(({ disk, image }) =>
      image.createSnapshot(name).catch(failed('take a snapshot of', held, disk)),
    );
    const text = `Ceph has not taken the snapshot of VM ${held.name} within ${captureTimeoutMs / 1000} s`;
    const taken = Promise.race([Promise.all(created), session.lost]);
    await inTime(this.#context.clock, captureTimeoutMs, taken, () => unavailable(text));
  }

  async complete(held: SnapshotVm): Promise<void> {
    await this.#finish(held);
  }

  /** All three steps, for a stopped VM whose other disks take no part. */
  async takeAlone(held: SnapshotVm, snapshot: VmSnapshot): Promise<void> {
    try {
      await this.prepare(held, snapshot);
      await this.capture(held, snapshot);
    } catch (error) {
      await this.#fence(held, 'snapshot');
      throw error;
    }
    await this.complete(held);
  }

  /** A VM with this definition could never start if an image lacked the RBD snapshot to which it is being reverted. */
  async assertRevertible(held: SnapshotVm, { disks, snapshots }: VmSpec): Promise<void> {
    const target = snapshots?.find(({ state }) => state === 'reverting');
    if (target === undefined) return;
    const name = rbdSnapshotName(held.vm, target.id);
    for (const disk of rbdDisks(disks).filter((one) => target.disks?.[one.name] !== null)) {
      const listing = this.#context.cephPools.provider(disk.storage).snapshots(disk.image);
      if ((await listing.catch(failed('open', held, disk))).includes(name)) continue;
      const text = `image ${disk.image} of storage ${disk.storage} has lost its snapshot ${name}`;
      throw new HoldfastError('conflict', text, { hint: '' });
    }
  }

  async revert(held: SnapshotVm, { id, disks: sizes }: VmSnapshot): Promise<void> {
    const disks = this.#disks(held).filter(({ name }) => sizes?.[name] !== null);
    if (disks.length === 0) return;
    await this.#fence(held, 'all');
    const { images, lost } = await this.#open(held, disks);
    const totalBytes = disks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    let doneBytes = 0;
    const restored = images.map(async ({ disk, image }) => {
      await image.rollBack(rbdSnapshotName(held.vm, id)).catch(failed('revert', held, disk));
      doneBytes += disk.sizeBytes;
      held.report(doneBytes, totalBytes);
    });
    try {
      await Promise.race([Promise.all(restored), lost]);
    } catch (error) {
      this.#abandon(held.vm);
      throw error;
    }
    await this.#finish(held);
  }

  async remove(held: SnapshotVm, snapshot: VmSnapshot): Promise<void> {
    const { id, restored } = snapshot;
    if (restored !== undefined) return; // its images have had layers instead
    const { spec } = held.objects;
    const { spares } = moveStateIn(this.#context.storage, held.vm);
    const binned = spares.flatMap(({ snapshots = [] }) => snapshots);
    const disks = spec.disks
      .filter(isRbdDisk)
      .filter(({ name }) => sizeAt(spec, snapshot, name) !== null);
    if (disks.length === 0) return;
    await this.#fence(held, held.running === null ? 'all' : 'snapshot');
    // The record still lists the guest's client of a disk that was removed while it ran.
    await this.#writers.assertGuestWatches(held, rbdDisks(disks));
    // Only earlier ids: a host that has lost the lock does not know the later snapshots.
    const isStray = (other: number): boolean =>
      other < id &&
      !binned.includes(other) &&
      spec.snapshots?.every((one) => one.id !== other) === true;
    for (const disk of disks) {
      const pool = this.#context.cephPools.provider(disk.storage);
      await pool
        .removeSnapshot(disk.image, rbdSnapshotName(held.vm, id))
        .then(() => removeStraySnapshots(pool, disk.image, held.vm, isStray))
        .catch(failed('remove the snapshot of', held, disk));
    }
  }

  #disks(held: SnapshotVm): RbdDisk[] {
    const view = this.#context.storage.vm(held.vm);
    if (view === null) throw lockLost(held);
    return rbdDisks(view.spec.disks).filter(({ name }) => layersOf(view.spec, name).length === 0);
  }

  /** Holding a guest drains its I/O, which would wait for Ceph. */
  #assertUsable({ name }: SnapshotVm, disks: readonly RbdDisk[]): void {
    const found = this.#context.cephPools.problemOf(imagesOf(disks));
    if (found === null) return;
    const text = `Storage ${found.storage} of VM ${name} cannot be used now`;
    throw unavailable(`${text}: ${problemText(found.problem)}`);
  }

  /** `all` includes the guest that has just been killed under this very lock, whose last writes may be on their way. */
  async #fence(held: SnapshotVm, which: 'all' | 'snapshot'): Promise<void> {
    const { cephPools, clock } = this.#context;
    this.#abandon(held.vm);
    // A host that has stalled here may have lost the lock, and must not hit the clients of its successor.
    const isFormer = ({ epoch, use }: CephClient) =>
      epoch <= held.epoch && (which === 'all' || use === 'snapshot');
    const former = this.#writers.listed(held.vm).filter(isFormer);
    if (former.length === 0) return;
    await new ImageFence(cephPools, clock).fence(former).catch((error: unknown) => {
      const text = `a former Ceph client cannot be fenced: ${asHoldfastError(error).message}`;
      throw unavailable(aboutVm(held.name, text));
    });
    await this.#writers.list(held, [], former);
  }

  async #open(held: SnapshotVm, disks: readonly RbdDisk[]): Promise<Session> {
    const { cephPools } = this.#context;
    const opened = await Promise.allSettled(
      disks.map(async (disk) => {
        const opening = cephPools.provider(disk.storage).open(disk.image, { readOnly: false });
        return { disk, image: await opening.catch(failed('open', held, disk)) };
      }),
    );
    const images = opened.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    const session = this.#watched(held, images);
    try {
      for (const one of opened) if (one.status === 'rejected') throw one.reason;
      await this.#writers.list(
        held,
        images.map(({ disk, image }) => ({ ...disk, address: image.client, use: 'snapshot' })),
      );
    } catch (error) {
      this.#abandon(held.vm);
      throw error;
    }
    return session;
  }

  /** The next step may never come on this host. */
  #watched(held: SnapshotVm, images: Session['images']): Session {
    const { promise: lost, reject } = Promise.withResolvers<never>();
    lost.catch(() => undefined); // the session may be idle then
    const session: Session = { images, lost, timer: null };
    const watch = (): void => {
      session.timer = this.#context.jobs.afterUntilDone('ceph-snapshots', held.vm, watchMs, () => {
        if (!held.isOver()) return watch();
        if (this.#sessions.get(held.vm) === session) this.#abandon(held.vm);
        reject(lockLost(held));
      });
    };
    watch();
    this.#sessions.set(held.vm, session);
    return session;
  }

  #take(vm: VmId): OpenImage[] {
    const session = this.#sessions.get(vm);
    this.#sessions.delete(vm);
    session?.timer?.cancel();
    return session?.images.map(({ image }) => image) ?? [];
  }

  /** The clients stay in the record, and are fenced by whoever goes on. */
  #abandon(vm: VmId): void {
    for (const image of this.#take(vm)) image.close().catch(() => undefined);
  }

  /** A client that cannot be closed is fenced, because it may hold the image's exclusive lock. */
  async #finish(held: SnapshotVm): Promise<void> {
    const { vm } = held;
    const closing = this.#take(vm).map((image) =>
      image.close().then(
        () => [image.client],
        () => {
          void fenceDeadClients(this.#context, this.#writers, held, [image.client]);
          return [];
        },
      ),
    );
    if (closing.length > 0) await this.#writers.closed(vm, (await Promise.all(closing)).flat());
  }
}

function failed(verb: string, { name }: SnapshotVm, disk: RbdDisk): (error: unknown) => never {
  return (error) => {
    const { code, message } = asHoldfastError(error);
    const text = `Cannot ${verb} ${name}/${disk.name}: ${message}`;
    const isRefused = ['conflict', 'disk-full', 'unknown-object'].includes(code);
    throw isRefused ? new HoldfastError(code, text, { hint: '' }) : unavailable(text);
  };
}

function unavailable(text: Statement): HoldfastError {
  return new HoldfastError('storage-unavailable', text);
}

function lockLost({ name }: SnapshotVm): HoldfastError {
  return new HoldfastError('fenced', `This host no longer holds the lock of VM ${name}`);
}
