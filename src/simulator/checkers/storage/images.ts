// Checks the invariants of disks on Ceph, which knows nothing of Holdfast's locks: a former instance's writes never land
// once its successor uses the image, and fencing never hits the present owner.

import type { VmId } from '../../../model/ids.ts';
import type { NamespaceRecord } from '../../../model/record.ts';
import { diskMovesKey, readMoveState } from '../../../model/storage/disk-move.ts';
import { isKept } from '../../../model/storage/recycle-bin.ts';
import { type DiskSpec, isRbdDisk, runnerService, specOf } from '../../../model/vm/vm.ts';
import type { CephObserver } from '../../world/ceph/ceph.ts';
import type { CephClient, Image } from '../../world/ceph/image.ts';
import type { Watch } from '../checker.ts';
import { Checker } from '../checker.ts';

export class Images extends Checker implements CephObserver {
  /** The newest instance that has begun to use each image. */
  readonly #users = new Map<Image, CephClient>();
  readonly #usedSinceMs = new Map<Image, number>();

  constructor(watch: Watch) {
    super(watch);
    watch.world.ceph.observers.push(this);
  }

  imageUsed(image: Image, client: CephClient, sinceMs: number): void {
    const before = this.#users.get(image)?.guest;
    const { guest } = client;
    // A guest whose host was frozen may begin after its successor.
    const isLate = guest !== null && before?.vm === guest.vm && before.epoch > guest.epoch;
    // So may a daemon that opened the image earlier.
    if (!isLate && sinceMs >= (this.#usedSinceMs.get(image) ?? sinceMs)) {
      this.#users.set(image, client);
      this.#usedSinceMs.set(image, sinceMs);
    }
    if (this.world.ceph.rados.isBlocklisted(client.address)) this.blocklisted(client);
  }

  imageWritten(image: Image, client: CephClient): void {
    const user = this.#users.get(image) ?? client;
    if (user === client) return;
    this.report(
      'no-stale-write',
      `a write of ${describe(client)} reached image ${image.name} after ${describe(user)} had begun to use it`,
    );
  }

  blocklisted(client: CephClient): void {
    const { guest, host } = client;
    if (guest === null || guest.state === 'exited' || guest.isIncoming) return;
    const used = [...this.#users].find(([, user]) => user === client)?.[0];
    // The disk has moved away from that image.
    if (used !== undefined && !this.#imagesOf(guest.vm).includes(used.name)) return;
    if (used !== undefined && !guest.opensImage(used.name)) return; // it has released the disk
    const lock = this.ledger.namespace(guest.vm)?.lock;
    if (lock?.holder !== host || lock.epoch !== guest.epoch) return;
    this.report(
      'owner-never-fenced',
      `${describe(client)} holds its VM's lock, and is blocklisted`,
    );
  }

  imageRemoved(image: Image): void {
    const record = this.ledger.namespaces().find((one) => keptImages(one).includes(image.name));
    if (record === undefined || !isKept(record)) return;
    this.report('removed-by-user', `image ${image.name} was removed, but VM ${record.name} has it`);
  }

  /** The images that Holdfast has created and that no VM has. */
  orphans(): string[] {
    const named = new Set(this.ledger.namespaces().flatMap(keptImages));
    return [...this.world.ceph.images.keys()].filter(
      (name) => name.startsWith(ownPrefix) && !named.has(name),
    );
  }

  #imagesOf(vm: VmId): string[] {
    const record = this.ledger.namespace(vm);
    return record === null ? [] : imagesOf(specOf(record).disks ?? []);
  }
}

function imagesOf(disks: readonly DiskSpec[]): string[] {
  return disks.filter(isRbdDisk).map(({ image }) => image);
}

/** Those of the VM's disks, and of its disks in the recycle bin. */
function keptImages(record: NamespaceRecord): string[] {
  const { spares } = readMoveState(record.metadata[runnerService]?.[diskMovesKey]);
  const binned = spares.filter(({ role }) => role === 'binned').map(({ disk }) => disk);
  return imagesOf([...(specOf(record).disks ?? []), ...binned]);
}

const ownPrefix = 'holdfast-';

function describe({ guest, host }: CephClient): string {
  return guest === null
    ? `the daemon of ${host}`
    : `${guest.name} on ${host} (epoch ${guest.epoch})`;
}
