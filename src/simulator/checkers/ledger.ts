// The newest committed record of every object. A proposer reports a record as soon as a majority has accepted it, but a
// stalled proposer may report late, so the ballot decides which record is the newest.

import { type Ballot, compareBallots } from '../../model/ballot.ts';
import { layoutComponents, namedComponents } from '../../model/disk-copies.ts';
import type { ComponentId, ObjectId, VmId } from '../../model/ids.ts';
import {
  type DiskRecord,
  type NamespaceRecord,
  type ObjectRecord,
  type Voting,
} from '../../model/record.ts';

interface Newest {
  readonly ballot: Ballot;
  readonly record: ObjectRecord;
}

export class Ledger {
  readonly #newest = new Map<ObjectId, Newest>();
  /** The newest record of each object that names next voters beside the present ones, whether it was committed or
   * not. */
  readonly #joint = new Map<ObjectId, Newest>();
  readonly #namespaces = new Map<VmId, ObjectId>();
  readonly #components = new Map<ComponentId, ObjectId>();

  /** Returns the record that this one replaces as the newest, or `null` if it is the first; undefined: it is not the
   * newest, or was so already. */
  committed(ballot: Ballot, record: ObjectRecord): ObjectRecord | null | undefined {
    const { id } = record;
    const before = this.#newest.get(id);
    if (before !== undefined && compareBallots(ballot, before.ballot) <= 0) return undefined;
    this.#newest.set(id, { ballot, record });
    if (record.kind === 'namespace') this.#namespaces.set(record.vm, id);
    if (record.kind === 'disk') {
      for (const one of namedComponents(record, ['retired', 'retiredPartial']))
        this.#components.set(one.id, id);
    }
    const old = before?.record ?? null;
    if (record.kind === 'tombstone' && old !== null) this.#bury(old);
    return old;
  }

  /** The record was proposed, so a voter may have accepted it. */
  proposed(ballot: Ballot, record: ObjectRecord): void {
    if (record.nextVoters === undefined) return;
    const before = this.#joint.get(record.id);
    if (before !== undefined && compareBallots(ballot, before.ballot) <= 0) return;
    this.#joint.set(record.id, { ballot, record });
  }

  /** The newest record that names next voters beside the present ones, committed or not; null if a later one is
   * committed. Once a voter has accepted it, nothing can be decided without a majority of the voters that it would
   * add. */
  joint(object: ObjectId): ObjectRecord | null {
    const joint = this.#joint.get(object);
    const committed = this.#newest.get(object)?.ballot ?? null;
    return joint !== undefined && compareBallots(joint.ballot, committed) >= 0
      ? joint.record
      : null;
  }

  /** The voters that decide what the object is. */
  voting(object: ObjectId): Voting | null {
    return this.joint(object) ?? this.record(object);
  }

  record(object: ObjectId): ObjectRecord | null {
    return this.#newest.get(object)?.record ?? null;
  }

  disk(object: ObjectId): DiskRecord | null {
    const record = this.record(object);
    return record?.kind === 'disk' ? record : null;
  }

  namespace(vm: VmId): NamespaceRecord | null {
    const object = this.#namespaces.get(vm);
    const record = object === undefined ? null : this.record(object);
    return record?.kind === 'namespace' ? record : null;
  }

  namespaces(): NamespaceRecord[] {
    return [...this.#namespaces.keys()].flatMap((vm) => this.namespace(vm) ?? []);
  }

  disks(): DiskRecord[] {
    return [...this.#newest.values()].flatMap(({ record }) =>
      record.kind === 'disk' ? [record] : [],
    );
  }

  /** The disk that the component belongs to; null while no committed record names the component. */
  diskOf(component: ComponentId): DiskRecord | null {
    const object = this.#components.get(component);
    return object === undefined ? null : this.disk(object);
  }

  #bury(old: ObjectRecord): void {
    if (old.kind === 'namespace' && this.#namespaces.get(old.vm) === old.id) {
      this.#namespaces.delete(old.vm);
    }
    if (old.kind !== 'disk') return;
    for (const one of layoutComponents(old)) this.#components.delete(one.id);
  }
}
