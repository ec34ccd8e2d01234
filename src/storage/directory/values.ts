// An index from a service's metadata key to the VMs that have a value for it. For recently read keys it is updated
// record by record, so that a read over all VMs visits only those that have a value. The values are those of the
// records, not copies. Callers receive the index's entries, so entries are replaced and never mutated.

import type { VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Metadata } from '../../model/record.ts';
import type { ValueOfVm } from '../api/storage.ts';
import type { AccessibleVms, IndexedVm } from './accessible-vms.ts';
import type { Directory } from './directory.ts';

export interface KeptValue {
  readonly of: IndexedVm;
  readonly answer: ValueOfVm;
}

/** Number of keys that are kept. A service of this program asks for one or two; people may ask for anything. */
const keysKept = 16;
/** As long as no more values than this are lost, it is not worth looking at the others. */
const fewValues = 64;

export class Values {
  readonly #directory: Directory;
  readonly #vms: AccessibleVms;
  /** In order of use: the key that was asked for last is the last. */
  readonly #kept = new Map<string, ValuesOfKey>();

  /** `vms` must hear of changes first, because it is asked about each VM that changed. */
  constructor(directory: Directory, vms: AccessibleVms) {
    this.#directory = directory;
    this.#vms = vms;
    directory.onChange((record, previous) => {
      if (record.kind !== 'namespace' && previous?.kind !== 'namespace') return;
      for (const values of this.#kept.values()) this.#note(values, record.vm);
    });
  }

  /** All VMs with a value, in the order of the directory, whether accessible or not. */
  all(service: string, key: string): readonly KeptValue[] {
    const name = JSON.stringify([service, key]);
    let values = this.#kept.get(name);
    if (values === undefined) {
      values = new ValuesOfKey(service, key);
      for (const { vm } of this.#directory.namespaces()) this.#note(values, vm);
    }
    this.#kept.delete(name);
    this.#kept.set(name, values);
    const [oldest = name] = this.#kept.keys();
    if (this.#kept.size > keysKept) this.#kept.delete(oldest);
    return values.inOrder();
  }

  #note(values: ValuesOfKey, vm: VmId): void {
    const metadata = this.#directory.namespace(vm)?.metadata ?? {};
    values.note(vm, this.#vms.get(vm), metadata);
  }
}

class ValuesOfKey {
  readonly #service: string;
  readonly #key: string;
  #values: KeptValue[] = [];
  /** The index of each VM in `#values`. */
  #places = new Map<VmId, number>();
  #lastOrder = -1;
  /** Whether `#values` is in the order of the directory and has no VM that has lost its value. */
  #isTidy = true;

  constructor(service: string, key: string) {
    this.#service = service;
    this.#key = key;
  }

  note(vm: VmId, of: IndexedVm | null, metadata: Metadata): void {
    const value = valueIn(metadata, this.#service, this.#key);
    const place = this.#places.get(vm);
    if (of === null || value === undefined) {
      if (this.#places.delete(vm)) this.#isTidy = false;
    } else if (place !== undefined) {
      this.#values[place] = { of, answer: { vm, value } };
    } else {
      this.#places.set(vm, this.#values.length);
      this.#values.push({ of, answer: { vm, value } });
      // A VM that got its value later than VMs behind it is put in its place when the values are asked for.
      if (of.order < this.#lastOrder) this.#isTidy = false;
      this.#lastOrder = Math.max(this.#lastOrder, of.order);
      // Nobody may ever ask for this key again on this host, while VMs come and go for months.
      if (this.#values.length > 2 * this.#places.size + fewValues) this.#tidy();
    }
  }

  inOrder(): readonly KeptValue[] {
    if (!this.#isTidy) this.#tidy();
    return this.#values;
  }

  #tidy(): void {
    const there = this.#values.filter(({ of }, index) => this.#places.get(of.vm) === index);
    this.#values = there.sort((a, b) => a.of.order - b.of.order);
    this.#places = new Map(there.map(({ of }, index) => [of.vm, index]));
    this.#isTidy = true;
  }
}

export function valueIn(metadata: Metadata, service: string, key: string): JsonValue | undefined {
  const ofService = Object.hasOwn(metadata, service) ? metadata[service] : undefined;
  return ofService !== undefined && Object.hasOwn(ofService, key) ? ofService[key] : undefined;
}
