// The largest requests that each route permits, derived from its schemas, so that a new route needs no entry here.

import type { TSchema } from 'typebox';
import { Compile, type Validator } from 'typebox/compile';
import type { Route } from '../../src/api/routes/route-list.ts';
import { maxBodyBytes, maxHeaderBytes } from '../../src/api/server/app.ts';
import { maxSecretBodyBytes } from '../../src/api/server/bind.ts';
import { maxKeysPerObject } from '../../src/api/server/json-body.ts';
import type { RouteInput } from '../harness/requests.ts';

export interface Input extends RouteInput {
  /** What is large about it. */
  readonly what: string;
}

/** Values that mean something in the cluster, by the key or the mark of their field. `n` never repeats. */
export type Samples = Readonly<Record<string, (n: number) => unknown>>;

interface Schema {
  readonly type?: string;
  readonly mark?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly maxProperties?: number;
  readonly maxLength?: number;
  readonly minimum?: number;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
}

/** A smaller field gets no request of its own. */
const largeBytes = 1000;
const validators = new Map<Schema, Validator>();
/** Their schemas make them optional, but disks, cards and rules are refused without them. */
const neededKeys = ['sizeBytes', 'bridge', 'protocol'];
const fits = (schema: Schema, value: unknown): boolean =>
  validators.getOrInsertComputed(schema, () => Compile(schema as TSchema)).Check(value);
const bytesOf = (value: unknown): number => JSON.stringify(value)?.length ?? 0;
const isList = (schema: Schema): boolean =>
  schema.anyOf?.some(isList) ??
  ((schema.items ?? schema.patternProperties) !== undefined ||
    Object.values(schema.properties ?? {}).some(isList));

export const bodyLimitOf = ({ maxBodyBytes: own, secretBody }: Route): number =>
  own ?? (secretBody ? maxSecretBodyBytes : maxBodyBytes);

export class Inputs {
  readonly #samples: Samples;
  #count = 0;

  constructor(samples: Samples) {
    this.#samples = samples;
  }

  /** Throws if it finds no value for a required field. */
  smallest(route: Route, what = 'smallest'): Input {
    return {
      what,
      params: this.#value(route.params ?? { type: 'object' }, '', 0) as Input['params'],
      query: this.#value(route.query ?? { type: 'object' }, '', 0) as Input['query'],
      ...(route.body && { body: this.#value(route.body, '', 0) }),
    };
  }

  /** The smallest request, and one for each field that can be large. With all fields at once, most requests would be
   * refused for a contradiction before any work. */
  of(route: Route): Input[] {
    const limits = { query: maxHeaderBytes / 2, body: bodyLimitOf(route) };
    const schemas: Partial<Record<keyof typeof limits, Schema>> = route;
    const large = (['query', 'body'] as const).flatMap((part) =>
      Object.entries(schemas[part]?.properties ?? {}).flatMap(([key, schema]) => {
        const input = this.smallest(route, key);
        const value = this.#largest(schema, key, limits[part] - bytesOf(input[part]) - 64);
        if (key === 'cursor' || bytesOf(value) < largeBytes) return [];
        return { ...input, [part]: { ...(input[part] as object), [key]: value } };
      }),
    );
    return [this.smallest(route), ...large];
  }

  /** A body that the schema refuses, with as many errors as fit. */
  invalid(route: Route): Input {
    const [smallest] = this.of({ ...route, body: {} });
    const length = Math.min(maxKeysPerObject - 1, bodyLimitOf(route) / 12);
    const keys = Object.fromEntries(Array.from({ length }, (_, n) => [`k${n.toString(36)}`, [0]]));
    const more = Array(Math.floor(bodyLimitOf(route) / bytesOf(keys)) - 1).fill(keys);
    return { ...(smallest as Input), what: 'unknown keys', body: { ...keys, more } };
  }

  #largest(schema: Schema, key: string, limitBytes: number): unknown {
    let best: unknown;
    // It grows from below, because lists in lists multiply.
    for (let most = 1, formerBytes = 0; ;) {
      const value = this.#value(schema, key, most);
      const bytes = bytesOf(value);
      if (bytes <= limitBytes) best = value;
      if (bytes > limitBytes || (most > 64 && bytes <= 1.1 * formerBytes)) break;
      formerBytes = bytes;
      // Long values grow in proportion, so the step to the limit is known.
      most = most > 4096 ? Math.max(Math.floor((0.9 * most * limitBytes) / bytes), most) : 2 * most;
    }
    return best;
  }

  /** No list and no text is longer than `most`. With 0, the value has only what it must. */
  #value(schema: Schema, key: string, most: number): unknown {
    const { anyOf, items, properties = {}, patternProperties = {}, required = [] } = schema;
    if (anyOf) return this.#value(anyOf.find(isList) ?? anyOf[0] ?? {}, key, most);
    if (items) {
      const length = Math.max(schema.minItems ?? 0, Math.min(most, schema.maxItems ?? most));
      const all = Array.from({ length }, () => this.#value(items, key, most));
      return [all, [...new Set(all)]].find((one) => fits(schema, one));
    }
    if (schema.type !== 'object') return this.#leaf(schema, key, most);
    const entries = Object.entries(properties).flatMap(([name, part]) => {
      const isNeeded = required.includes(name) || (key !== '' && neededKeys.includes(name));
      if (!isNeeded && (most === 0 || !isList(part) || name === 'forwards')) return [];
      const value = this.#value(part, name, most);
      if (value === undefined && required.includes(name))
        throw new Error(`the samples need a value for \`${name}\``);
      return value === undefined ? [] : [[name, value]];
    });
    const named = Object.values(patternProperties).flatMap((part) =>
      Array.from({ length: Math.min(most, schema.maxProperties ?? maxKeysPerObject) }, (_, n) => [
        `nic${n}`,
        this.#value(part, key, Math.min(most, 32)),
      ]),
    );
    return Object.fromEntries([...entries, ...named]);
  }

  #leaf(schema: Schema, key: string, most: number): unknown {
    const n = ++this.#count;
    const name = `n${n}`;
    const sample = (this.#samples[schema.mark ?? ''] ?? this.#samples[key])?.(n);
    if (sample !== undefined && fits(schema, sample)) return sample;
    const candidates = [
      this.#samples[key]?.(n),
      schema.const ?? schema.enum?.[0],
      most > 0 ? name.padEnd(Math.min(most, schema.maxLength ?? most), 'a') : undefined,
      name,
      schema.minimum ?? 1,
      '1',
      false,
    ];
    return candidates.find((one) => one !== undefined && fits(schema, one));
  }
}
