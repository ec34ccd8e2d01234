// The directory: an in-memory cache of the newest committed record that this host has seen of every object. It may lag
// behind the registers, so it informs and never authorises. Two hosts with equal digests hold the same records. The
// objects are divided into buckets with a digest each, so that two hosts find what differs without listing everything.

import { type Ballot, compareBallots, formatBallot } from '../../model/ballot.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, VmId } from '../../model/ids.ts';
import { foldName } from '../../model/names.ts';
import { textHash } from '../../model/primitives/text-hash.ts';
import type { DiskRecord, NamespaceRecord, ObjectRecord } from '../../model/record.ts';
import { assertNotBinned } from '../../model/storage/recycle-bin.ts';

export interface DirectoryEntry {
  readonly record: ObjectRecord;
  readonly ballot: Ballot;
}

/** Deleted objects and removed VMs that may have no tombstone any more. */
export interface Excluded {
  has(id: ObjectId | VmId): boolean;
  /** Called with a live record of such an object or VM, or of an abandoned VM. The directory does not take it. */
  onRecord(entry: DirectoryEntry): void;
}

export interface Directory {
  get(object: ObjectId): DirectoryEntry | null;
  entries(): Iterable<DirectoryEntry>;
  /** Takes a committed record if it is newer than the known one, and returns whether it was. */
  update(entry: DirectoryEntry): boolean;
  /** Drops the tombstone of an object that nobody can ask for any more; no other record. */
  remove(object: ObjectId): void;
  exclude(excluded: Excluded): void;
  namespace(vm: VmId): NamespaceRecord | null;
  namespaces(): NamespaceRecord[];
  vmIds(): VmId[];
  /** The VMs with this name, in any case. There may be several: two hosts that did not know of each other may each have
   * been asked for one. */
  named(name: string): NamespaceRecord[];
  disk(object: ObjectId): DiskRecord | null;
  isDeleted(object: ObjectId): boolean;
  /** Whether the VM existed and is gone permanently. */
  isRemoved(vm: VmId): boolean;
  /** Whether the VM was removed so long ago that only its id is left. */
  isForgotten(vm: VmId): boolean;
  digest(): string;
  /** The digest of each bucket. An object is in the same bucket on every host. */
  bucketDigests(): Uint32Array;
  bucket(index: number): DirectoryEntry[];
  onChange(listener: (record: ObjectRecord, previous: ObjectRecord | null) => void): void;
}

/** With 100,000 objects each bucket has about a hundred, and the digests of all buckets have 4 KiB. */
export const bucketCount = 1024;

export function createDirectory(): Directory {
  const entries = new Map<ObjectId, DirectoryEntry>();
  const namespaceOf = new Map<VmId, NamespaceRecord>();
  const removed = new Set<VmId>();
  /** The VMs by their folded names. */
  const vmsNamed = new Map<string, Set<VmId>>();
  const listeners: ((record: ObjectRecord, previous: ObjectRecord | null) => void)[] = [];
  const digests = new Uint32Array(bucketCount);
  const buckets: ObjectId[][] = Array.from({ length: bucketCount }, () => []);
  let digest = 0;
  let excluded: Excluded | null = null;

  const bucketOf = (object: ObjectId) => (textHash(object) >>> 0) % bucketCount;

  function fold({ record, ballot }: DirectoryEntry, bucket: number): void {
    const value = textHash(`${record.id} ${formatBallot(ballot)}`);
    digest ^= value;
    digests[bucket] = (digests[bucket] as number) ^ value;
  }

  const namespace = (vm: VmId): NamespaceRecord | null => namespaceOf.get(vm) ?? null;

  function index(record: ObjectRecord, previous: ObjectRecord | null): void {
    if (record.kind === 'tombstone' && record.endsVm === true) removed.add(record.vm);
    if (record.kind === 'namespace') {
      const isNew = previous?.kind !== 'namespace';
      if (isNew || namespace(record.vm) === previous) namespaceOf.set(record.vm, record);
      if (!isNew && previous.name === record.name) return;
      if (!isNew) unindexName(previous);
      vmsNamed.getOrInsert(foldName(record.name), new Set()).add(record.vm);
    } else if (previous?.kind === 'namespace') {
      if (namespace(previous.vm) === previous) namespaceOf.delete(previous.vm);
      unindexName(previous);
    }
  }

  function unindexName({ name, vm }: NamespaceRecord): void {
    const vms = vmsNamed.get(foldName(name));
    vms?.delete(vm);
    if (vms?.size === 0) vmsNamed.delete(foldName(name));
  }

  return {
    get: (object) => entries.get(object) ?? null,
    entries: () => entries.values(),
    update(entry) {
      const { record } = entry;
      const known = entries.get(record.id);
      if (known !== undefined && compareBallots(entry.ballot, known.ballot) <= 0) return false;
      // A store that was lost when its VM was abandoned may return with a majority of its own, and with higher ballots.
      const isAbandoned = known?.record.kind === 'tombstone' && known.record.abandoned === true;
      const isRevived = isAbandoned && record.kind === 'namespace';
      const isForgotten =
        record.kind !== 'tombstone' && (excluded?.has(record.id) || excluded?.has(record.vm));
      if (isRevived || isForgotten) {
        excluded?.onRecord(entry);
        return false;
      }
      const bucket = bucketOf(record.id);
      if (known === undefined) buckets[bucket]?.push(record.id);
      else fold(known, bucket);
      fold(entry, bucket);
      entries.set(record.id, entry);
      index(record, known?.record ?? null);
      for (const listener of listeners) listener(record, known?.record ?? null);
      return true;
    },
    remove(object) {
      const known = entries.get(object);
      if (known?.record.kind !== 'tombstone') return;
      const bucket = bucketOf(object);
      fold(known, bucket);
      buckets[bucket] = (buckets[bucket] ?? []).filter((other) => other !== object);
      entries.delete(object);
      if (known.record.endsVm === true) removed.delete(known.record.vm);
    },
    exclude(objects) {
      excluded = objects;
    },
    namespace,
    namespaces: () => [...namespaceOf.values()],
    vmIds: () => [...namespaceOf.keys()],
    named: (name) => [...(vmsNamed.get(foldName(name)) ?? [])].flatMap((vm) => namespace(vm) ?? []),
    disk(object) {
      const record = entries.get(object)?.record;
      return record?.kind === 'disk' ? record : null;
    },
    isDeleted: (object) =>
      entries.get(object)?.record.kind === 'tombstone' || excluded?.has(object) === true,
    isRemoved: (vm) => removed.has(vm),
    isForgotten: (vm) => excluded?.has(vm) === true,
    digest: () => `${entries.size}.${digest >>> 0}`,
    bucketDigests: () => digests.slice(),
    bucket: (index) => (buckets[index] ?? []).flatMap((object) => entries.get(object) ?? []),
    onChange: (listener) => void listeners.push(listener),
  };
}

/** Returns the VM's record in the directory of host `self`; throws `unknown-vm`. */
export function requireVm(directory: Directory, vm: VmId, self: HostId): NamespaceRecord {
  const record = directory.namespace(vm);
  if (record === null) throw new HoldfastError('unknown-vm', `VM ${vm} is not known on ${self}`);
  return record;
}

/** The VM's record, unless the VM is in the recycle bin. The modules above the store see only these. */
export function listedVm(directory: Directory, vm: VmId): NamespaceRecord | null {
  const record = directory.namespace(vm);
  return record?.binned === undefined ? record : null;
}

export function listedVms(directory: Directory): NamespaceRecord[] {
  return directory.namespaces().filter(({ binned }) => binned === undefined);
}

/** Like `requireVm`, for a request from above the store. */
export function requireListedVm(directory: Directory, vm: VmId, self: HostId): NamespaceRecord {
  const record = requireVm(directory, vm, self);
  assertNotBinned(record);
  return record;
}
