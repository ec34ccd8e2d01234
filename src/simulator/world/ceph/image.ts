// A simulated RBD image as the OSDs store it: data, snapshots, metadata, watchers and the owner of the exclusive lock.

import type { Epoch, VmId } from '../../../model/ids.ts';
import { sum } from '../../../model/primitives/totals.ts';
import type { ImageSpace } from '../../../ports/disk-provider.ts';
import { Pages, pageBytes } from '../disk/pages.ts';
import type { Process } from '../process.ts';
import { SeededRandom } from '../random.ts';
import { groupCount, type Sender } from './rados.ts';

/** One connection to Ceph. */
export interface CephClient extends Sender {
  readonly process: Process;
  /** Null: the client is a daemon's. */
  readonly guest: {
    readonly vm: VmId;
    readonly name: string;
    readonly epoch: Epoch;
    readonly state: 'running' | 'paused' | 'exited';
    readonly isIncoming: boolean;
    opensImage(image: string): boolean;
  } | null;
}

export interface Watch {
  heardMs: number;
  /** The client's writes that have no reply yet. It does not give the lock away before they have. */
  writesInFlight: number;
}

/** Smaller than RBD's 4 MiB, so that small disks span several placement groups too. */
const objectBytes = 2 ** 19;
const watchTimeoutMs = 30_000;

export class Image {
  readonly name: string;
  sizeBytes: number;
  readonly data = new Pages();
  readonly snapshots = new Map<string, Pages>();
  /** The image's size in each of them. */
  readonly snapshotSizes = new WeakMap<Pages, number>();
  readonly metadata = new Map<string, string>();
  /** The clients that have opened it for writing and have not closed it. */
  readonly watches = new Map<CephClient, Watch>();
  /** The features `exclusive-lock` and `object-map`. Without them, any client writes at any time. */
  hasExclusiveLock = true;
  lockOwner: CephClient | null = null;
  /** How often a client has taken the exclusive lock. */
  lockings = 0;
  /** The image that it was cloned from, until it is flattened. The model gives a clone its own copy of the data. */
  parent: Image | null = null;
  /** The snapshot of `parent`, which Ceph keeps also after its removal. */
  parentSnapshot: Pages | null = null;
  /** What it has in the second pool. Only reads need a parent. */
  inSecondPool: 'data' | 'parent' | null = null;
  /** The placement group of its header. */
  readonly headerGroup: number;

  constructor(name: string, sizeBytes: number) {
    this.name = name;
    this.sizeBytes = sizeBytes;
    this.headerGroup = headerGroupOf(name);
  }

  /** The placement groups of the range; by default, all that the image has. */
  groups(offset = 0, length = this.sizeBytes): number[] {
    const first = Math.floor(offset / objectBytes);
    const count = Math.min(groupCount, Math.ceil((offset + length) / objectBytes) - first);
    return Array.from(
      { length: count },
      (_, index) => (this.headerGroup + first + index) % groupCount,
    );
  }

  /** Rolls back the objects of one placement group. */
  rollBack(snapshot: Pages, group: number): void {
    const pages = new Set([...this.data.indices(), ...snapshot.indices()]);
    this.sizeBytes = this.snapshotSizes.get(snapshot) ?? this.sizeBytes;
    const { sizeBytes } = this.data;
    const isInGroup = (page: number) => this.groups(page * pageBytes, 1).includes(group);
    this.data.share(snapshot, [...pages].filter(isInGroup));
    this.data.sizeBytes = Math.max(sizeBytes, snapshot.sizeBytes);
  }

  /** An object counts for a state of the image if it has a page that it does not share with the state before. */
  space(): ImageSpace | null {
    if (!this.hasExclusiveLock) return null;
    const states = [...this.snapshots.values(), this.data];
    const sizes = states.map((pages, index) => {
      const before = states[index - 1] ?? (this.parent && this.parentSnapshot);
      const own = [...pages.indices()].filter((page) => pages.page(page) !== before?.page(page));
      const objects = new Set(own.map((page) => Math.floor((page * pageBytes) / objectBytes)));
      return objects.size * objectBytes;
    });
    return {
      totalBytes: sum(sizes),
      afterSnapshots: [...this.snapshots.keys()].map((name, at) => [name, sizes[at + 1] ?? 0]),
    };
  }

  watchers(nowMs: number): CephClient[] {
    return [...this.watches].flatMap(([client, { heardMs }]) =>
      nowMs - heardMs < watchTimeoutMs ? [client] : [],
    );
  }

  /** Ends the client's watch, and its lock if it has that. */
  evict(client: CephClient): void {
    this.watches.delete(client);
    if (this.lockOwner === client) this.lockOwner = null;
  }
}

export function headerGroupOf(image: string): number {
  return new SeededRandom(image).below(groupCount);
}
