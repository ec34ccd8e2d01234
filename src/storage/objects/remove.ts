// Removes the objects of a VM, in several steps under the VM's lock. The namespace object names all disks and is
// removed last, so whatever an interrupted removal leaves can be found (janitor.ts). An object that has permanently
// lost its majority is abandoned: it gets a tombstone without a vote.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { protectionOf, stillProtectedError } from '../../model/ha/protection.ts';
import type { Epoch, HostId, ObjectId, VmId } from '../../model/ids.ts';
import { ownerText } from '../../model/names.ts';
import { allEnded } from '../../model/primitives/all-ended.ts';
import {
  type BinMark,
  isQuorum,
  type NamespaceRecord,
  type Voter,
  type Voting,
  votersOf,
  votingOf,
} from '../../model/record.ts';
import { keptSpares } from '../../model/storage/kept-spares.ts';
import { asBinned, assertItem, assertNotBinned } from '../../model/storage/recycle-bin.ts';
import { rbdNeed } from '../../model/storage/storage.ts';
import { awaitsContent } from '../../model/vm/import-mark.ts';
import type { VmImages } from '../api/catalog.ts';
import { requireVm } from '../directory/directory.ts';
import { assertSupportedWithDisks } from '../directory/needs.ts';
import type { LeaseHolder } from '../lock/holder.ts';
import type { LockParts } from '../lock/parts.ts';
import { withLockReleased } from '../lock/record-edits.ts';

interface VmRemoverOptions
  extends Pick<LockParts, 'self' | 'directory' | 'records' | 'locks' | 'holder'> {
  /** Resolves when the directory has what all members know of these objects; rejects if one does not answer. */
  readonly fetchFromAll: (objects: readonly ObjectId[]) => Promise<void>;
  readonly images: VmImages | undefined;
  /** The voter is not expected to come back. */
  readonly isGone: (voter: Voter) => boolean;
  /** The voter's host was removed from the cluster: no member accepts its messages any more. */
  readonly isRemoved: (voter: Voter) => boolean;
  /** The voter's host answers with another store: nothing votes under the old name, unless the old disk is put back. */
  readonly isReplaced: (voter: Voter) => boolean;
}

/** Throws to refuse. It may be called several times. */
type Check = (current: NamespaceRecord) => void;

export class VmRemover {
  readonly #options: VmRemoverOptions;
  readonly #removing = new Set<VmId>();

  constructor(options: VmRemoverOptions) {
    this.#options = options;
  }

  isRemoving(vm: VmId): boolean {
    return this.#removing.has(vm);
  }

  /** `isCleanup`: no user asked for this; the directory says that some host left the VM incomplete. The register
   * decides, because this host may have missed that the VM was completed and that others have used it since.
   * `check` throws to refuse the removal. */
  async remove(vm: VmId, isCleanup = false, check: Check = () => {}): Promise<void> {
    const checks = isCleanup ? check : withNotBinned(check);
    await this.#remove(vm, isCleanup, checks, asRemoving);
  }

  /** Like `remove`, but a VM that is complete and has its quorum is only marked. Resolves with the mark, if any. */
  putInBin(vm: VmId, mark: Omit<BinMark, 'epoch' | 'agedMs'>, check: Check) {
    return this.#remove(vm, false, withNotBinned(check), (current) => {
      if (current.lifecycle !== 'ready') return asRemoving(current);
      assertNotProtected(current);
      const { epoch } = current.lock;
      return asBinned(withLockReleased(current, undefined), { ...mark, epoch, agedMs: 0 });
    });
  }

  /** Deletes the item of the recycle bin that was removed at this epoch. The first change needs no lock, because nothing
   * of an item runs. `onBegun` is called if that change is this call's. */
  async purge(vm: VmId, epoch: Epoch, isAutomatic: boolean, onBegun: () => void): Promise<void> {
    const { self, directory, records } = this.#options;
    const record = requireVm(directory, vm, self);
    const check: Check = (current) => assertItem(current, epoch);
    if (this.hasLostQuorum(record)) {
      await this.#abandonVm(record, false, check);
      return onBegun();
    }
    if (record.lifecycle === 'binned') {
      let isFirst = false;
      await records.changeNamespace(vm, (current) => {
        check(current);
        assertSupportedWithDisks(directory, current);
        isFirst ||= current.lifecycle === 'binned';
        return current.lifecycle === 'binned' ? asRemoving(current) : current;
      });
      if (isFirst) onBegun();
    }
    await this.#remove(vm, isAutomatic, check, asRemoving).catch((error: unknown) => {
      if (!directory.isRemoved(vm)) throw error; // another host has finished it
    });
  }

  /** `step` is the change under the lock. The objects are deleted unless it puts the VM into the recycle bin. */
  async #remove(
    vm: VmId,
    isCleanup: boolean,
    check: Check,
    step: (current: NamespaceRecord) => NamespaceRecord,
  ): Promise<BinMark | null> {
    const { self, directory, locks, holder } = this.#options;
    const record = requireVm(directory, vm, self);
    if (this.#hasLostQuorum(record, isCleanup)) {
      await this.#abandonVm(record, isCleanup, check);
      return null;
    }
    this.#removing.add(vm);
    try {
      const epoch = await locks.lock(vm, {}, (current) => {
        (isCleanup ? assertIncomplete : assertNotProtected)(current);
        check(current);
      });
      let isCommitted = false;
      try {
        let written = record;
        await locks.changeLocked(vm, epoch, (current) => {
          check(current);
          return (written = step(current));
        });
        if (written.lifecycle !== 'removing') {
          dropLease(holder, vm);
          return written.binned ?? null;
        }
        isCommitted = true;
        await this.removeObjects(directory.namespace(vm) ?? record, isCleanup);
        return null;
      } catch (error) {
        await locks.unlock(vm, epoch).catch(() => undefined);
        // Another host has finished the change whose answer this one missed.
        const mark = directory.namespace(vm)?.binned;
        if (mark?.epoch === epoch) return mark;
        if (!isCommitted) throw error;
        const { code, message } = asHoldfastError(error);
        const text = `${ownerText(record.name)} is being removed; the removal will finish in the background: ${message}`;
        throw new HoldfastError(code, text, { cause: error });
      }
    } finally {
      this.#removing.delete(vm);
    }
  }

  /** Removes the disks first: as long as the namespace object exists, what remains can be found. A disk whose voters do
   * not come back does not block the removal of its VM; if they come back after all, the disk is removed then. */
  async removeObjects(namespace: NamespaceRecord, isCleanup: boolean): Promise<void> {
    const { directory, records, holder, images, isGone } = this.#options;
    const removeImages = () =>
      images?.remove(directory.namespace(namespace.vm) ?? namespace, isCleanup);
    // The devices count the space of an item of the recycle bin as free, so that must not wait for Ceph.
    const isItem = namespace.binned !== undefined;
    if (hasImages(namespace) && !isItem) await removeImages();
    const removeDisk = async (object: ObjectId): Promise<void> => {
      const voting = directory.disk(object) ?? initialVoting(namespace, object);
      if (directory.isDeleted(object)) return;
      if (isQuorum(voting, (voter) => !isGone(voter)))
        return records.writeTombstone(object, namespace.vm, votingOf(voting));
      // Without a tombstone, the disk's components would be kept forever if their host came back.
      if (directory.get(object) === null) records.abandon(object, namespace.vm, voting);
    };
    // The janitor would delete the kept spares too, but later.
    const spares = keptSpares(namespace).flatMap(
      ({ object }) => directory.disk(object.id)?.id ?? [],
    );
    // A disk whose voters are away must not keep the others from freeing their space.
    await allEnded([
      ...[...namespace.disks, ...spares].map(removeDisk),
      hasImages(namespace) && isItem && removeImages(),
    ]);
    await records.writeTombstone(namespace.id, namespace.vm, votingOf(namespace));
    dropLease(holder, namespace.vm);
  }

  /** Most of the object's voters were removed from the cluster or have lost their stores, so no host can change the
   * object or take its lock any more. */
  hasLostQuorum(voting: Voting): boolean {
    return this.#hasLostQuorum(voting, false);
  }

  /** The hosts of the lost voters of those objects that the VM requires, and that have lost their quorum. */
  lostVoters(vm: VmId): HostId[] {
    const { directory, isRemoved, isReplaced } = this.#options;
    const record = directory.namespace(vm);
    if (record?.lifecycle !== 'ready') return [];
    const required = record.disks.filter((disk) => record.optional?.includes(disk) !== true);
    const lost = [record, ...required.flatMap((disk) => directory.disk(disk) ?? [])]
      .filter((object) => this.hasLostQuorum(object))
      .flatMap(votersOf)
      .filter((voter) => isRemoved(voter) || isReplaced(voter));
    return [...new Set(lost.map(({ host }) => host))];
  }

  /** Abandons a disk of a removed VM, unless some member knows that the disk has other voters by now. */
  async abandonDisk(object: ObjectId): Promise<void> {
    const { directory, records } = this.#options;
    await this.#options.fetchFromAll([object]);
    const record = directory.disk(object);
    if (record !== null && this.hasLostQuorum(record))
      records.abandon(record.id, record.vm, record);
  }

  /** In a cleanup, which no user has asked for, a lost store does not count: it may be put back. */
  #hasLostQuorum(voting: Voting, isCleanup: boolean): boolean {
    const { isRemoved, isReplaced } = this.#options;
    const isLost = (voter: Voter) => isRemoved(voter) || (!isCleanup && isReplaced(voter));
    return !isQuorum(voting, (voter) => !isLost(voter));
  }

  /** Removes a VM without a vote, and so without its lock. Disks that still have a majority are removed like those of
   * any removed VM. Its RBD images are kept: nobody can tell who uses them, and the VM can be recovered from them. */
  async #abandonVm(known: NamespaceRecord, isCleanup: boolean, check: Check): Promise<void> {
    const { directory, records, holder } = this.#options;
    const { id, vm, name, disks } = known;
    check(known);
    // The VM may have other voters by now, and may run: one of the members knows.
    await this.#options.fetchFromAll([id, ...disks]);
    if (isCleanup) assertIncomplete(directory.namespace(vm));
    check(directory.namespace(vm) ?? known);
    for (const object of [id, ...disks]) {
      const record = directory.get(object)?.record;
      if (record === undefined || record.kind === 'tombstone') continue;
      if (this.#hasLostQuorum(record, isCleanup)) records.abandon(record.id, record.vm, record);
      else if (object === id) {
        throw new HoldfastError(
          'conflict',
          `The voters of ${ownerText(name)} have changed; try again`,
        );
      }
    }
    dropLease(holder, vm);
  }
}

function asRemoving(record: NamespaceRecord): NamespaceRecord {
  return { ...record, lifecycle: 'removing' };
}

/** A second removal, by a host that has not heard of the first, must not purge the VM. */
function withNotBinned(check: Check): Check {
  return (current) => {
    assertNotBinned(current);
    check(current);
  };
}

/** To be called when no record names this host as the VM's holder any more. */
export function dropLease(holder: LeaseHolder, vm: VmId): void {
  holder.drop(vm);
  holder.forget(vm);
}

export function hasImages({ needs }: NamespaceRecord): boolean {
  return needs?.includes(rbdNeed) === true;
}

/** A lifecycle that this build does not know was written by a newer one, and is left alone. */
export function isIncomplete(record: NamespaceRecord): boolean {
  const { lifecycle } = record;
  return (lifecycle === 'creating' && !awaitsContent(record)) || lifecycle === 'removing';
}

/** The voters that a disk was created with, by its descriptor in the namespace object. */
export function initialVoting(namespace: NamespaceRecord, object: ObjectId): Voting {
  const described = Object.values(namespace.files)
    .map((file) => JSON.parse(file) as { object?: string } & Partial<Voting>)
    .find((file) => file.object === object);
  return { voters: described?.voters ?? namespace.voters };
}

function assertIncomplete(current: NamespaceRecord | null): void {
  if (current === null || isIncomplete(current)) return;
  throw new HoldfastError(
    'conflict',
    `${ownerText(current.name)} is complete and needs no cleanup`,
  );
}

/** The host that was asked may not know yet that the VM was powered on. HA starts it as soon as it can. */
function assertNotProtected(current: NamespaceRecord): void {
  if (current.lifecycle !== 'ready' || protectionOf(current)?.protected !== true) return;
  throw stillProtectedError(current.name);
}
