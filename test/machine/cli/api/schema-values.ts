// Generates values for the JSON schemas of the OpenAPI document: valid ones, and valid ones with one part spoiled.

import { Check } from 'typebox/value';
import type { SeededRandom } from '../../../support/seeded-random.ts';

export interface Schema {
  readonly type?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly minItems?: number;
  readonly minimum?: number;
  readonly maximum?: number;
}

/** Values that mean something to the cluster, by the name of their key or parameter. */
export type Hints = Readonly<Record<string, readonly unknown[] | undefined>>;

export const oddTexts: readonly string[] = [
  ...['nobody', '__proto__', 'constructor', 'toString', 'é\0<b>', '-1', '0', '1', 'a.b', 'a,b'],
  ...['a/b', '%', ' ', 'true', 'AAAA', '9'.repeat(15), 'x'.repeat(63), 'x'.repeat(300)],
];
const oddValues: readonly unknown[] = [
  ...[...oddTexts, '', '\ud800', null, true, 0, -1, 0.5, 2 ** 53 - 1, 1e300],
  ...[[], [null], [[]], {}, { a: {} }, { toString: 1 }],
];

export const fits = (schema: Schema, value: unknown): boolean => Check(schema, value);

export class Values {
  readonly #random: SeededRandom;
  readonly #hints: Hints;

  constructor(random: SeededRandom, hints: Hints) {
    this.#random = random;
    this.#hints = hints;
  }

  /** A value of `schema`. `oddness` is the probability of an optional key, an odd text or an extreme number. */
  valid(schema: Schema, key: string, oddness: number): unknown {
    const random = this.#random;
    const hints = Object.hasOwn(this.#hints, key) ? this.#hints[key] : undefined;
    const hinted = (hints ?? []).filter((value) => fits(schema, value));
    if (hinted.length > 0 && !random.chance(oddness)) return random.pick(hinted);
    if (schema.const !== undefined) return schema.const;
    if (schema.enum !== undefined) return random.pick(schema.enum);
    if (schema.anyOf !== undefined) return this.valid(random.pick(schema.anyOf), key, oddness);
    switch (schema.type) {
      case 'object':
        return this.#object(schema, oddness);
      case 'array': {
        const length = (schema.minItems ?? 1) + (random.chance(oddness) ? 1 : 0);
        return Array.from({ length }, () => this.valid(schema.items ?? {}, key, oddness));
      }
      case 'integer':
      case 'number': {
        const { minimum = 0, maximum = 2 ** 53 - 1 } = schema;
        return random.chance(oddness) ? maximum : minimum;
      }
      case 'boolean':
        return random.chance(0.5);
      default: {
        const values = [...hinted, ...oddValues.filter((value) => fits(schema, value))];
        if (values.length === 0) throw new Error(`No value fits ${key}: add a hint for it`);
        return random.pick(values);
      }
    }
  }

  /** `value` with one key removed or added, or one part replaced. The result may happen to be valid. */
  spoiled(value: unknown): unknown {
    const random = this.#random;
    if (typeof value !== 'object' || value === null) return this.odd();
    if (Array.isArray(value)) {
      return random.chance(0.3) ? this.odd() : [this.spoiled(value[0]), ...value.slice(1)];
    }
    const entries = Object.entries(value);
    if (entries.length === 0 || random.chance(0.15)) {
      return Object.fromEntries([...entries, [random.pick(oddTexts), this.odd()]]);
    }
    const [key, part] = random.pick(entries);
    return { ...value, [key]: random.chance(0.2) ? undefined : this.spoiled(part) };
  }

  odd(): unknown {
    return this.#random.pick(oddValues);
  }

  #object({ properties = {}, patternProperties = {}, required = [] }: Schema, oddness: number) {
    const random = this.#random;
    const optionals = Object.keys(properties).length - required.length;
    // A few at a time, because one that is refused hides the others.
    const share = Math.min(0.5, (1 + 6 * oddness) / optionals);
    const named = Object.entries(properties).filter(
      ([key]) => required.includes(key) || random.chance(share),
    );
    const free = Object.values(patternProperties).map(
      (part) => [random.pick(['host-1', 'disk0', 'nic0', '__proto__', 'toString']), part] as const,
    );
    return Object.fromEntries(
      [...named, ...free].map(([key, part]) => [key, this.valid(part, key, oddness)]),
    );
  }
}
