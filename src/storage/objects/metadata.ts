// Metadata of VMs: `service -> key -> value` in the namespace object's record. A write is a compare-and-swap of that
// record at its own voters; a read uses the directory in memory, and no object. Each service decides what its keys
// mean; any host that can start a VM can also read and write them.

import { aboutVm, asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { type JsonValue, sameJson, withoutNulls } from '../../model/json.ts';
import { limits } from '../../model/limits.ts';
import { mapInPool } from '../../model/primitives/pool.ts';
import { roundSize } from '../../model/quantities.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { assertRoom, recordBytes } from '../../model/storage/record-room.ts';
import { assertNotBinned } from '../../model/storage/recycle-bin.ts';
import { specOf } from '../../model/vm/vm.ts';
import type {
  AccessScope,
  MetadataChange,
  MetadataValues,
  SetCondition,
  SetResult,
  ValueOfVm,
} from '../api/storage.ts';
import type { AccessibleVms } from '../directory/accessible-vms.ts';
import { type Directory, listedVm } from '../directory/directory.ts';
import type { Records } from '../directory/records.ts';
import { Values, valueIn } from '../directory/values.ts';
import type { VmViews } from './vm-views.ts';

/** How many VMs of one batch are written at a time. */
const setsAtOnce = 64;

const encoder = new TextEncoder();

type Failure = SetResult['error'];

interface Found {
  readonly values: ValueOfVm[];
  readonly lastKnown: ValueOfVm[];
}

export interface VmMetadata {
  set(change: MetadataChange): Promise<void>;
  /** Each VM's changes are one write, and VMs are written in parallel. A change that fails does not hold up the others.
   * Results are in the same order. */
  setAll(changes: readonly MetadataChange[]): Promise<SetResult[]>;
  get(service: string, key: string, vms?: readonly VmId[], scope?: AccessScope): MetadataValues;
}

export function createMetadata(options: {
  readonly directory: Directory;
  readonly records: Records;
  readonly accessibleVms: (scope: AccessScope) => AccessibleVms;
  readonly accessibility: VmViews['accessibilityAmong'];
}): VmMetadata {
  const { directory, records, accessibleVms } = options;
  const values = new Map<AccessScope, Values>();

  async function set(change: MetadataChange): Promise<void> {
    const [error] = await setOfVm(change.vm, [change]);
    if (error) throw error;
  }

  /** One change of the VM's record. Returns why each of `changes` has failed, or null. */
  async function setOfVm(vm: VmId, changes: readonly MetadataChange[]): Promise<Failure[]> {
    const invalid = changes.map((change) => thrownBy(() => assertWritable(change)));
    if (!invalid.includes(null)) return invalid;
    // The register may try several records, and commit an earlier one. Keyed by the metadata, or else by the refusal.
    const attempts = new Map<unknown, Failure[]>();
    try {
      const { metadata } = await records.changeNamespace(vm, (current) => {
        assertNotBinned(current);
        const draft = new MetadataDraft(current);
        const errors = changes.map((one, at) => invalid[at] ?? thrownBy(() => draft.apply(one)));
        const next = errors.includes(null) ? draft.record() : null;
        attempts.set(next?.metadata ?? errors[0], errors);
        if (next === null) throw errors[0] as HoldfastError;
        return next;
      });
      return attempts.get(metadata) ?? [...attempts.values()].at(-1) ?? invalid;
    } catch (error) {
      return attempts.get(error) ?? invalid.map((own) => own ?? asHoldfastError(error, 'internal'));
    }
  }

  async function setAll(changes: readonly MetadataChange[]): Promise<SetResult[]> {
    const results = changes.map(({ vm }): SetResult => ({ vm, error: null }));
    const groups = [...Map.groupBy(changes.entries(), ([, { vm }]) => vm)];
    await mapInPool(groups, Math.min(setsAtOnce, groups.length), async ([vm, own]) => {
      const errors = await setOfVm(
        vm,
        own.map(([, change]) => change),
      );
      for (const [index, [at]] of own.entries()) results[at] = { vm, error: errors[index] ?? null };
    });
    return results;
  }

  function valuesOf(scope: AccessScope): Values {
    return values.getOrInsertComputed(scope, () => new Values(directory, accessibleVms(scope)));
  }

  function ofAll(service: string, key: string, scope: AccessScope): Found {
    const found: Found = { values: [], lastKnown: [] };
    accessibleVms(scope).refresh();
    for (const { of, answer } of valuesOf(scope).all(service, key)) {
      (of.unmet === 0 ? found.values : found.lastKnown).push(answer);
    }
    return found;
  }

  function ofSome(service: string, key: string, vms: readonly VmId[], scope: AccessScope): Found {
    const found: Found = { values: [], lastKnown: [] };
    const wanted = [...new Set(vms)].flatMap((vm) => listedVm(directory, vm) ?? []);
    const accessibility = options.accessibility(wanted, scope);
    for (const record of wanted) {
      const { vm } = record;
      const value = valueIn(record.metadata, service, key);
      if (value === undefined) continue;
      (accessibility(record).accessible ? found.values : found.lastKnown).push({ vm, value });
    }
    return found;
  }

  return {
    set,
    setAll,
    get(service, key, vms, scope = 'vm') {
      const before = records.begun();
      const found =
        vms === undefined ? ofAll(service, key, scope) : ofSome(service, key, vms, scope);
      return { ...found, objectReads: records.begun() - before };
    },
  };
}

function thrownBy(check: () => void): Failure {
  try {
    check();
    return null;
  } catch (error) {
    return asHoldfastError(error, 'internal');
  }
}

/** A record that takes changes one by one. Each costs time in proportion to its own size, not to that of the record. */
class MetadataDraft {
  readonly #current: NamespaceRecord;
  /** The services that have been changed. */
  readonly #services = new Map<string, Map<string, JsonValue>>();
  /** How many bytes the changes add to the JSON. */
  #growth = 0;
  #metadataBytes: number | undefined;
  #recordBytes: number | undefined;

  constructor(current: NamespaceRecord) {
    this.#current = current;
  }

  /** A null value removes the key, and with its last key the service. A change that throws has no effect. */
  apply({ service, key, value, condition = {} }: MetadataChange): void {
    const { metadata, name } = this.#current;
    const keys = this.#services.getOrInsertComputed(
      service,
      () => new Map(Object.entries((Object.hasOwn(metadata, service) && metadata[service]) || {})),
    );
    const found = keys.get(key) ?? null;
    assertHolds(this.#current, `${service}/${key}`, found, condition);
    const { withinBytes, writer } = condition;
    // Each entry has a colon, and a comma or the closing brace.
    const bytesOf = (one: JsonValue) => (one === null ? 0 : sizeOf(key) + sizeOf(one) + 2);
    const isOnlyKey = keys.size === Number(found !== null);
    const ofService = isOnlyKey ? Number(value !== null) - Number(found !== null) : 0;
    const added = bytesOf(value) - bytesOf(found) + ofService * (sizeOf(service) + 3);
    const growth = this.#growth + added;
    if (value !== null && withinBytes !== undefined) {
      this.#metadataBytes ??= Math.max(1, Object.keys(metadata).length && sizeOf(metadata));
      assertWithin(name, `${service}/${key}`, this.#metadataBytes + growth, withinBytes);
    }
    if (writer && added > 0) {
      this.#recordBytes ??= recordBytes(this.#current);
      assertRoom(writer, name, this.#recordBytes + growth);
    }
    this.#growth = growth;
    if (value === null) keys.delete(key);
    else keys.set(key, value);
  }

  record(): NamespaceRecord {
    const changed = [...this.#services].map(
      ([service, keys]) => [service, keys.size === 0 ? null : Object.fromEntries(keys)] as const,
    );
    const metadata = withoutNulls({ ...this.#current.metadata, ...Object.fromEntries(changed) });
    return { ...this.#current, metadata };
  }
}

function assertWritable({ service, key, value }: MetadataChange): void {
  assertName('service', service);
  assertName('key', key);
  const { maxMetadataDepth } = limits;
  if (isDeeperThan(value, maxMetadataDepth)) {
    throw new HoldfastError(
      'bad-request',
      `metadata ${service}/${key}: the value is nested more than ${maxMetadataDepth} levels deep`,
    );
  }
  if (!isFinite(value)) {
    throw new HoldfastError(
      'bad-request',
      `metadata ${service}/${key}: a number in the value is too large for JSON`,
    );
  }
  if (maxSizeOf(value) <= limits.maxMetadataValueBytes) return;
  const bytes = sizeOf(value);
  if (bytes > limits.maxMetadataValueBytes) {
    throw new HoldfastError(
      'bad-request',
      `metadata ${service}/${key}: the value is ${bytes} bytes as JSON; the limit is ${roundSize(limits.maxMetadataValueBytes)}`,
    );
  }
}

/** Works without recursion, to check a value of any depth. Code that walks the value later may use recursion. */
function isDeeperThan(value: JsonValue, bound: number): boolean {
  let level: readonly JsonValue[] = [value];
  for (let depth = 0; depth <= bound; depth += 1) {
    level = level.flatMap((one) =>
      typeof one === 'object' && one !== null ? Object.values(one) : [],
    );
    if (level.length === 0) return false;
  }
  return true;
}

/** JSON reads `1e999` as infinity and would write it as null, so hosts would have different values. */
function isFinite(value: JsonValue): boolean {
  if (typeof value === 'number') return Number.isFinite(value);
  return typeof value !== 'object' || value === null || Object.values(value).every(isFinite);
}

function assertName(what: string, name: string): void {
  const bound = limits.maxMetadataNameLength;
  if (name === '__proto__') {
    throw new HoldfastError('bad-request', `metadata: __proto__ is not allowed as a ${what} name`);
  }
  if (name.length > 0 && name.length <= bound) return;
  throw new HoldfastError(
    'bad-request',
    `metadata: a ${what} name must have 1 to ${bound} characters; ${JSON.stringify(name.slice(0, 80))} has ${name.length}`,
  );
}

function assertHolds(
  { name, lock, revision, files }: NamespaceRecord,
  path: string,
  found: JsonValue,
  condition: SetCondition,
): void {
  const { heldAtEpoch, expected } = condition;
  if (heldAtEpoch !== undefined && (lock.holder === null || lock.epoch !== heldAtEpoch)) {
    throw new HoldfastError(
      'conflict',
      aboutVm(name, `its lock is no longer held at epoch ${heldAtEpoch}`),
    );
  }
  if (condition.revision !== undefined && condition.revision !== revision) {
    throw new HoldfastError(
      'conflict',
      aboutVm(name, `its record has revision ${revision}, not the expected ${condition.revision}`),
    );
  }
  const { specVersion } = condition;
  if (specVersion !== undefined && specVersion !== (specOf({ files }).version ?? 0)) {
    throw new HoldfastError('conflict', aboutVm(name, 'its definition has changed meanwhile'));
  }
  if (expected !== undefined && !sameJson(found, expected)) {
    const text = JSON.stringify(found);
    const shown = text.length > 200 ? `${text.slice(0, 200)}...` : text;
    throw new HoldfastError(
      'conflict',
      aboutVm(name, `metadata ${path} is ${shown}, not the expected value`),
    );
  }
}

function assertWithin(vm: string, path: string, bytes: number, bound: number): void {
  if (bytes <= bound) return;
  throw new HoldfastError(
    'bad-request',
    `metadata ${path}: the metadata of VM ${vm} would grow to ${bytes} bytes as JSON; the limit is ${roundSize(bound)}`,
  );
}

/** An upper bound of `sizeOf` that is quicker to find: a character takes six bytes at most, as `\u001f` does. */
function maxSizeOf(value: JsonValue | undefined): number {
  if (typeof value === 'string') return 2 + 6 * value.length;
  if (typeof value !== 'object' || value === null) return 25;
  let bytes = 2;
  if (Array.isArray(value)) {
    for (const one of value) bytes += 1 + maxSizeOf(one);
    return bytes;
  }
  const of = value as { readonly [key: string]: JsonValue };
  for (const key in of) bytes += 4 + 6 * key.length + maxSizeOf(of[key]);
  return bytes;
}

function sizeOf(value: JsonValue): number {
  return encoder.encode(JSON.stringify(value)).length;
}
