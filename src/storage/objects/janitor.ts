// Garbage collection of objects: VMs whose creation or removal was interrupted, and orphaned disks of removed VMs. Of
// an object's voters, the first reachable one does the work; for a VM with RBD images, any that can use Ceph.

import { isError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import {
  type DiskRecord,
  isQuorum,
  type NamespaceRecord,
  type ObjectRecord,
  votingOf,
} from '../../model/record.ts';
import type { Job } from '../../ports/jobs.ts';
import type { ObjectParts } from './parts.ts';
import { hasImages, isIncomplete } from './remove.ts';

/** Pause after a failed attempt to remove an incomplete VM. The first failures are usually those of hosts that restart. */
const retry = { minMs: 1000, maxMs: 60_000 };

interface JanitorOptions
  extends Pick<
    ObjectParts,
    | 'self'
    | 'clock'
    | 'jobs'
    | 'log'
    | 'directory'
    | 'records'
    | 'creator'
    | 'remover'
    | 'images'
    | 'members'
    | 'isReachable'
  > {
  readonly intervalMs: number;
}

export class Janitor {
  readonly #options: JanitorOptions;
  /** VMs that some host is creating or removing, and since when this host knows or has paused. */
  readonly #incomplete = new Map<VmId, { sinceMs: number; failures: number }>();
  #mayHaveOrphans = true;

  constructor(options: JanitorOptions) {
    this.#options = options;
    for (const record of options.directory.namespaces()) this.#track(record, null);
    options.directory.onChange((record, previous) => this.#track(record, previous));
  }

  start(): void {
    const { jobs, intervalMs } = this.#options;
    const run = (job: Job): void => {
      this.#removeOrphans(job);
      this.#removeIncompleteVms();
    };
    jobs.start('garbage-collection', { intervalMs, atTick: true, run }, 'now');
  }

  #track(record: ObjectRecord, previous: ObjectRecord | null): void {
    const { clock, directory } = this.#options;
    if (directory.isRemoved(record.vm)) this.#mayHaveOrphans = true;
    if (record.kind === 'namespace' && isIncomplete(record)) {
      if (!this.#incomplete.has(record.vm))
        this.#incomplete.set(record.vm, { sinceMs: clock.now(), failures: 0 });
    } else if (record.kind === 'namespace' || previous?.kind === 'namespace') {
      // The tombstone of a disk says nothing: the VM exists until its namespace object is gone.
      this.#incomplete.delete(record.vm);
    }
  }

  #removeIncompleteVms(): void {
    const { clock, log, intervalMs, directory, creator, remover } = this.#options;
    for (const [vm, cleanup] of this.#incomplete) {
      // Voters protect the lock of a new VM only once its creator has asked them to, some milliseconds after its first
      // record. Without this pause, about one in 2000 new VMs would be mistaken for an interrupted one.
      if (clock.now() - cleanup.sinceMs < intervalMs) continue;
      const record = directory.namespace(vm);
      if (record === null || remover.isRemoving(vm) || creator.isCreating(record.name)) continue;
      if (!this.#responsibility(record)) continue;
      remover.remove(vm, true).then(
        () => log.info(`removed VM ${record.name}, which was stuck in state ${record.lifecycle}`),
        (error: unknown) => {
          log.debug(`VM ${record.name} is not removed yet: ${String(error)}`);
          // Most attempts take the lock and write, so the next one has to wait. A lock that is held is only queried.
          const pauseMs = isError(error, 'lock-held') ? 0 : backoffMs(retry, cleanup.failures++);
          cleanup.sinceMs = clock.now() + pauseMs;
        },
      );
    }
  }

  #removeOrphans(job: Job): void {
    if (!this.#mayHaveOrphans) return;
    this.#mayHaveOrphans = false;
    const { directory } = this.#options;
    for (const { record } of directory.entries()) {
      if (record.kind !== 'disk' || !directory.isRemoved(record.vm)) continue;
      this.#mayHaveOrphans = true;
      void job.attempt(record.vm, () => this.#removeOrphan(record));
    }
  }

  /** Null if that is not up to this host, or not possible now. */
  #removeOrphan(disk: DiskRecord): Promise<void> | null {
    const { self, records, remover, members, isReachable } = this.#options;
    if (remover.hasLostQuorum(disk)) {
      return [...members()].sort()[0] === self ? remover.abandonDisk(disk.id) : null;
    }
    const hasQuorum = isQuorum(disk, ({ host, store }) => isReachable(host, store));
    if (!hasQuorum || !this.#isFirstReachableVoter(disk)) return null;
    return records.writeTombstone(disk.id, disk.vm, votingOf(disk));
  }

  /** The first voter may be a witness, or lack Ceph's libraries. The VM's lock keeps the others apart. */
  #responsibility(record: NamespaceRecord): boolean {
    const { self, images } = this.#options;
    if (!hasImages(record)) return this.#isFirstReachableVoter(record);
    return record.voters.some(({ host }) => host === self) && images?.canRemove(record) === true;
  }

  #isFirstReachableVoter({ voters }: ObjectRecord): boolean {
    const { self, isReachable } = this.#options;
    return voters.find(({ host, store }) => isReachable(host, store))?.host === self;
  }
}
