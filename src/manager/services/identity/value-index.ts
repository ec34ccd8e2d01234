// An index of who has which value of an identity. A lookup is a binary search at most, however many VMs there are.

import type { AddressRange } from '../../../model/network/address-range.ts';
import { firstWhere } from '../../../model/primitives/binary-search.ts';
import { everywhere, readAddressValue } from './addresses.ts';

interface Entry<Holder> {
  /** See `keyOf`. */
  readonly key: bigint;
  readonly holders: Set<Holder>;
}

/** Orders ranges by their first address, and then by their prefix length. */
const keyOf = (first: bigint, prefixLength: number): bigint => (first << 8n) + BigInt(prefixLength);

/** The ranges of one IP version on one network. Two ranges are apart, or one contains the other. */
class Ranges<Holder> {
  readonly #sorted: Entry<Holder>[] = [];
  /** Every length that a range has had. */
  readonly #prefixLengths = new Set<number>();

  add({ first, prefixLength }: AddressRange, holder: Holder): void {
    const key = keyOf(first, prefixLength);
    const at = this.#firstFrom(key);
    if (this.#sorted[at]?.key !== key) this.#sorted.splice(at, 0, { key, holders: new Set() });
    this.#sorted[at]?.holders.add(holder);
    this.#prefixLengths.add(prefixLength);
  }

  delete({ first, prefixLength }: AddressRange, holder: Holder): void {
    const at = this.#firstFrom(keyOf(first, prefixLength));
    const entry = this.#sorted[at];
    if (entry?.key !== keyOf(first, prefixLength)) return;
    entry.holders.delete(holder);
    if (entry.holders.size === 0) this.#sorted.splice(at, 1);
  }

  *overlapping({ version, first, last, prefixLength }: AddressRange): Iterable<Holder> {
    for (const length of this.#prefixLengths) {
      if (length >= prefixLength) continue;
      const hostBits = BigInt((version === 4 ? 32 : 128) - length);
      const key = keyOf((first >> hostBits) << hostBits, length);
      const outer = this.#sorted[this.#firstFrom(key)];
      if (outer?.key === key) yield* outer.holders;
    }
    const end = keyOf(last + 1n, 0);
    for (let at = this.#firstFrom(keyOf(first, prefixLength)); ; at += 1) {
      const inner = this.#sorted[at];
      if (inner === undefined || inner.key >= end) return;
      yield* inner.holders;
    }
  }

  #firstFrom(key: bigint): number {
    return firstWhere(this.#sorted, (entry) => entry.key >= key);
  }
}

export class ValueIndex<Holder> {
  /** All values but IP addresses. */
  readonly #exact = new Map<string, readonly Holder[]>();
  /** Keyed by IP version and network. */
  readonly #ranges = new Map<string, Ranges<Holder>>();

  static of<Holder>(values: Iterable<string>, holder: Holder): ValueIndex<Holder> {
    const index = new ValueIndex<Holder>();
    for (const value of values) index.add(value, holder);
    return index;
  }

  add(value: string, holder: Holder): void {
    const address = readAddressValue(value);
    if (address === null) this.#exact.set(value, [...(this.#exact.get(value) ?? []), holder]);
    else {
      const { range, network } = address;
      const ranges = this.#ranges.getOrInsertComputed(
        `${range.version} ${network}`,
        () => new Ranges(),
      );
      ranges.add(range, holder);
    }
  }

  delete(value: string, holder: Holder): void {
    const address = readAddressValue(value);
    if (address !== null) {
      const { range, network } = address;
      return this.#ranges.get(`${range.version} ${network}`)?.delete(range, holder);
    }
    const rest = this.#exact.get(value)?.filter((one) => one !== holder) ?? [];
    if (rest.length === 0) this.#exact.delete(value);
    else this.#exact.set(value, rest);
  }

  /** The holders of the value, or of addresses that overlap it. One may come several times. */
  *clashing(value: string): Iterable<Holder> {
    const address = readAddressValue(value);
    if (address === null) return yield* this.#exact.get(value) ?? [];
    const { range, network } = address;
    for (const one of [network, everywhere])
      yield* this.#ranges.get(`${range.version} ${one}`)?.overlapping(range) ?? [];
  }

  get(value: string, isOther: (holder: Holder) => boolean = () => true): Holder | undefined {
    for (const holder of this.clashing(value)) if (isOther(holder)) return holder;
    return undefined;
  }
}
