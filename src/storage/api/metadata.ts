// VM metadata: a key-value store per VM and service, kept in the VM's namespace record. Writes go through the object's
// register and are linearizable. Reads come from the directory in memory and may lag.

import type { HoldfastError } from '../../model/errors.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { RecordWriter } from '../../model/storage/record-room.ts';
import type { AccessScope } from './access.ts';

/** What must hold of the VM's namespace record for a change to be made. */
export interface SetCondition {
  /** The lock is held, with this epoch. */
  readonly heldAtEpoch?: Epoch;
  /** The key's present value; null: it has none. */
  readonly expected?: JsonValue;
  readonly revision?: number;
  /** The VM's specification has this version. */
  readonly specVersion?: number;
  /** Largest size of all metadata of the VM after the change, in bytes. */
  readonly withinBytes?: number;
  /** Whose room in the VM's record the value may take. Absent: all of it. */
  readonly writer?: RecordWriter;
}

export interface MetadataChange {
  readonly vm: VmId;
  readonly service: string;
  readonly key: string;
  /** Null removes the key. */
  readonly value: JsonValue;
  readonly condition?: SetCondition;
}

export interface SetResult {
  readonly vm: VmId;
  readonly error: HoldfastError | null;
}

export interface ValueOfVm {
  readonly vm: VmId;
  readonly value: JsonValue;
}

export interface MetadataValues {
  /** Each VM appears once. A list, because most callers iterate over it, and a map takes ten times as long to build. */
  readonly values: readonly ValueOfVm[];
  /** Values of VMs that are not accessible, as last known to the directory: they may have changed since. */
  readonly lastKnown: readonly ValueOfVm[];
  /** Object reads that the answer took; 0 if it came from memory. */
  readonly objectReads: number;
}

export interface StorageMetadata {
  /** Sets a metadata key. Resolves when a majority of the namespace object's voters has it durably. Rejects with
   * `inaccessible`, `conflict` (the condition does not hold), `unknown-vm`, `bad-request`. */
  setMetadata(
    vm: VmId,
    service: string,
    key: string,
    value: JsonValue,
    condition?: SetCondition,
  ): Promise<void>;
  /** Sets many keys in parallel. Each change succeeds or fails on its own; results are in the order of the changes. */
  setAllMetadata(changes: readonly MetadataChange[]): Promise<SetResult[]>;
  /** Reads a metadata key of all VMs accessible now, from memory. A caller that knows which VMs have changed names
   * them, so that the others are skipped. The values are in the namespace objects, so a caller that does not mean to
   * start the VMs can use the scope `namespace`. */
  getMetadata(
    service: string,
    key: string,
    vms?: readonly VmId[],
    scope?: AccessScope,
  ): MetadataValues;
  /** Calls the listener with VMs whose metadata of this service changed in the directory. */
  watchMetadata(service: string, listener: (vms: readonly VmId[]) => void): void;
}

type Reader = Pick<StorageMetadata, 'getMetadata'>;

/** The values of these VMs or of all, with the last known ones of those that are not accessible. */
export function knownValues(
  storage: Reader,
  service: string,
  key: string,
  vms?: readonly VmId[],
): ValueOfVm[] {
  const { values, lastKnown } = storage.getMetadata(service, key, vms);
  return [...values, ...lastKnown];
}

/** Like `knownValues`, for one VM. Null: it has no value. */
export function knownValue(storage: Reader, service: string, key: string, vm: VmId): JsonValue {
  const { values, lastKnown } = storage.getMetadata(service, key, [vm], 'namespace');
  return (values[0] ?? lastKnown[0])?.value ?? null;
}
