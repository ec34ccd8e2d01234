// Asks the hosts for their found replicas and for the records of their former stores, and answers such questions.

import { namedComponents } from '../../model/disk-copies.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, VmId } from '../../model/ids.ts';
import { foldName, recordName } from '../../model/names.ts';
import { components, type DiskRecord } from '../../model/record.ts';
import type { FoundReplica, StorageFound } from '../api/found.ts';
import { objectOf } from '../block/orphans.ts';
import type { RollbackDetector } from '../devices/rollback-detector.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import type { Directory, DirectoryEntry } from '../directory/directory.ts';
import type { LockParts } from '../lock/parts.ts';
import { isDegraded } from '../repair/disk-work.ts';
import { disksOf } from '../repair/offline-session.ts';
import { doubtAboutStore, type Witnesses } from './evidence.ts';
import { versionOf } from './former-stores.ts';
import type { DiskName, FoundCopy } from './messages.ts';

const timeoutMs = 10_000;
/** Deleting a large file takes as long as discarding all of its data. */
const discardTimeoutMs = 600_000;

interface SearchOptions
  extends Witnesses,
    Pick<LockParts, 'self' | 'directory' | 'records' | 'registers' | 'heartbeats'> {
  readonly rollbacks: RollbackDetector;
}

export class FoundSearch implements StorageFound {
  readonly #options: SearchOptions;

  constructor(options: SearchOptions) {
    const { peer, formerStores, rollbacks, registers, directory } = options;
    this.#options = options;
    const entries = (): DirectoryEntry[] => [
      ...formerStores.all().flatMap(({ records }) => records),
      // After a restart without a quorum, these are all that a voter has of their objects.
      ...registers
        .undecided()
        .flatMap(({ record, ballot }) =>
          directory.get(record.id) === null && !directory.isDeleted(record.id)
            ? { record, ballot }
            : [],
        ),
    ];
    peer.serve('found.generations', async ({ store }) => rollbacks.rememberedOf(store));
    peer.serve('found.list', () => this.#ownCopies());
    peer.serve('found.records', async ({ vm }) => entriesOfVm(entries(), vm));
    peer.serve('found.disks', async () => diskNames(entries(), directory));
    peer.serve('found.discard', ({ components, withVotes }) =>
      formerStores.turns.run(() => formerStores.discard(components, withVotes)),
    );
  }

  copies(): Promise<FoundCopy[]> {
    return this.#fromAll((host) => this.#options.peer.ask(host, 'found.list', null, timeoutMs));
  }

  records(vm: string): Promise<DirectoryEntry[]> {
    const { peer } = this.#options;
    return this.#fromVoters((host) => peer.ask(host, 'found.records', { vm }, timeoutMs));
  }

  readonly foundReplicas = async (): Promise<FoundReplica[]> => {
    const { peer, directory } = this.#options;
    if (this.#hosts().length === 0) return [];
    const names = await this.#fromVoters((host) => peer.ask(host, 'found.disks', null, timeoutMs));
    const described = new Map(names.map((one) => [one.object, one]));
    return (await this.copies()).map(({ isOutdated: _, version: __, epoch: ___, ...copy }) => {
      const object = objectOf(copy.component);
      const [record, former] = [directory.disk(object), described.get(object)];
      const vm = record?.vm ?? former?.vm ?? null;
      const stored = (vm && directory.namespace(vm)?.name) ?? former?.vmName ?? null;
      const vmName = stored && recordName(stored);
      const otherwise = this.#isDeleted(object, vm) ? 'spare' : former ? 'needed' : 'unknown';
      const state = record === null ? otherwise : this.#stateOf(record);
      return { ...copy, vm, vmName, disk: record?.name ?? former?.disk ?? null, state };
    });
  };

  readonly discardFound: StorageFound['discardFound'] = async (host, { vm, force = false }) => {
    const { peer, records } = this.#options;
    const all = (await this.foundReplicas()).filter(
      (one) => one.host === host && (vm === undefined || vm === one.vm || vm === one.vmName),
    );
    if (vm !== undefined && all.length === 0)
      throw new HoldfastError('unknown-vm', `${host} has no found replica of a VM ${vm}`);
    const gone: FoundReplica[] = [];
    for (const one of all.filter(({ state }) => force || state === 'spare')) {
      const object = objectOf(one.component);
      if (!force && !this.#isDeleted(object, one.vm)) {
        // The directory may lag, and the replica may be on its way back into the disk.
        const record = await records.changeDisk(object, (current) => current);
        const own = namedComponents(record).find(({ id }) => id === one.component);
        const isClaimed = own?.host === host && own.formerStores?.at(-1) === one.formerStore;
        if (isClaimed || this.#stateOf(record) !== 'spare') continue;
      }
      gone.push(one);
    }
    const components = gone.map(({ component }) => component);
    const request = { components, withVotes: force && vm === undefined };
    if (this.#hosts().includes(host))
      await peer.ask(host, 'found.discard', request, discardTimeoutMs);
    return gone;
  };

  #isDeleted(object: ObjectId, vm: VmId | null): boolean {
    const { directory } = this.#options;
    return directory.isDeleted(object) || (vm !== null && directory.isForgotten(vm));
  }

  #stateOf(record: DiskRecord): FoundReplica['state'] {
    const { directory, isReachable } = this.#options;
    const vm = directory.namespace(record.vm);
    if (!vm || ![record, vm].every((one) => objectAccessibility(one, isReachable).accessible))
      return 'needed';
    const isWhole = components(record.blueprint).every((one) => isReachable(one.host, one.store));
    // A disk keeps retired replicas until its new ones have been read back.
    const isVerified = record.unreadable === undefined && (record.retired ?? []).length === 0;
    return isWhole && isVerified && !isDegraded(record) ? 'spare' : 'kept';
  }

  /** The reachable hosts that have a former store. */
  #hosts(): HostId[] {
    const { heartbeats, reachableHosts } = this.#options;
    return reachableHosts().filter(
      (host) => heartbeats.lastFrom(host)?.store.foundReplicas !== undefined,
    );
  }

  async #fromAll<T>(ask: (host: HostId) => Promise<readonly T[]>): Promise<T[]> {
    return (await Promise.all(this.#hosts().map(ask))).flat();
  }

  /** Asks all reachable hosts. One without a former store need not answer. */
  async #fromVoters<T>(ask: (host: HostId) => Promise<readonly T[]>): Promise<T[]> {
    const needed = this.#hosts();
    const answers = this.#options
      .reachableHosts()
      .map((host) => (needed.includes(host) ? ask(host) : ask(host).catch(() => [])));
    return (await Promise.all(answers)).flat();
  }

  async #ownCopies(): Promise<FoundCopy[]> {
    const { self: host, formerStores } = this.#options;
    await Promise.allSettled(formerStores.all().map((one) => doubtAboutStore(this.#options, one)));
    return formerStores.replicas().map((find) => {
      const { id: component, store, usedBytes, obstacle } = find;
      const place = { host, device: store.device.name, formerStore: store.id };
      const age = {
        isOutdated: store.isOutdated,
        version: versionOf(find),
        epoch: find.facts?.fence.epoch ?? 0,
      };
      return { component, ...place, usedBytes, obstacle, ...age };
    });
  }
}

function entriesOfVm(entries: readonly DirectoryEntry[], nameOrId: string): DirectoryEntry[] {
  const named = entries.flatMap(({ record }) =>
    record.kind === 'namespace' && foldName(record.name) === foldName(nameOrId) ? record.vm : [],
  );
  return entries.filter(({ record: { vm } }) => vm === nameOrId || named.includes(vm));
}

function diskNames(entries: readonly DirectoryEntry[], directory: Directory): DiskName[] {
  const records = entries.map(({ record }) => record);
  const names = new Map(
    records.flatMap((it) => (it.kind === 'namespace' ? [[it.vm, it.name]] : [])),
  );
  const known = records.flatMap((it) => (it.kind === 'namespace' ? disksOf(directory, it) : []));
  return [...records, ...known].flatMap((it) => {
    const vmName = names.get(it.vm) ?? directory.namespace(it.vm)?.name;
    return it.kind === 'disk' && vmName ? { object: it.id, vm: it.vm, vmName, disk: it.name } : [];
  });
}
