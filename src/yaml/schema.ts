// Reads a place by a TypeBox schema. The schema decides what a YAML scalar means: `101` is text where a name is
// expected, and `no` is false only where a boolean is. A schema's `description` completes "expected ...".

import type { Static, TSchema } from 'typebox';
import { Check } from 'typebox/value';
import { meantKey, unknownKey } from './nearest.ts';
import type { Place } from './place.ts';
import { booleanAt, wordAt } from './scalars.ts';

interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly const?: string;
  readonly enum?: readonly string[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
}

/**
 * Reports every violation of the schema, and returns a value of its shape even then, so that the caller's own checks
 * can run too: a bad value is left out, or replaced by an empty one if it is required. Problems that the caller reports
 * at such a value are dropped.
 */
export function readBySchema<Type extends TSchema>(place: Place, schema: Type): Static<Type> {
  return (read(place, schema) ?? standIn(schema)) as Static<Type>;
}

function read(place: Place, schema: Schema): unknown {
  const value = readAny(place, schema);
  if (value === undefined) place.reject();
  return value;
}

function readAny(place: Place, schema: Schema): unknown {
  if (schema.type === 'object') return readMap(place, schema);
  if (schema.type === 'array') return readList(place, schema);
  if (schema.type === 'boolean') return booleanAt(place);
  const branches = schema.anyOf ?? [schema];
  const map = branches.find(({ type }) => type === 'object');
  if (map !== undefined && place.isMap) return readMap(place, map);
  const list = branches.find(({ type }) => type === 'array');
  if (list !== undefined && place.items() !== null) return readList(place, list);
  const cause = misreading(place, schema);
  if (cause !== null) return place.expected(expectation(schema), cause);
  const words = branches.flatMap((one) => one.enum ?? one.const ?? []);
  const meanings = [place.scalar(), place.text(), place.number(), wordAt(place, words)];
  const value = meanings.find((one) => one !== undefined && Check(schema as TSchema, one));
  return value ?? place.expected(expectation(schema));
}

/** Why a text that fits the schema is hardly what was meant; null if it may be. */
function misreading(place: Place, { description = '' }: Schema): string | null {
  const text = place.text() ?? '';
  if (!place.isQuoted && /^[“„‘«].*[”“’»]$/.test(text)) {
    return 'these quotes are typographic; use " instead';
  }
  if (/\bpath\b/.test(description) && /^~[^/]+\//.test(text)) {
    return "another user's home is not expanded; write the full path, or start with ./";
  }
  return null;
}

function readList(place: Place, schema: Schema): unknown[] | undefined {
  const { items: item = {}, minItems = 0, maxItems = Number.POSITIVE_INFINITY } = schema;
  const items = place.isEmpty ? [] : (place.items() ?? (isOneEntry(place, item) ? [place] : null));
  if (items === null) {
    const text = place.text();
    const cause = text === undefined ? null : 'put the entries in [ ], or each on a line after -';
    return place.expected(expectation(schema), cause);
  }
  if (items.length < minItems) place.report(`is empty; expected ${expectation(schema)}`);
  if (items.length > maxItems)
    place.report(`has ${items.length} entries; the limit is ${maxItems}`);
  return items.map((one) => readBySchema(one, item as TSchema));
}

/** One value stands for a list of one. `a, b` does not: it is a list that lacks its brackets. */
function isOneEntry(place: Place, item: Schema): boolean {
  if (!place.isMap) return place.isQuoted || !place.text()?.includes(',');
  return place.keys().length > 0 && (item.anyOf ?? [item]).some(({ type }) => type === 'object');
}

function readMap(place: Place, schema: Schema): object | undefined {
  const { properties = {}, required = [] } = schema;
  if (!place.isMap && !place.isEmpty) return place.expected(expectation(schema));
  const [anyKey] = Object.values(schema.patternProperties ?? {});
  const known = Object.keys(properties);
  const found = new Map<string, unknown>();
  const misspelt = new Set<string | null>();
  for (const [key, child] of place.values()) {
    const inner = Object.hasOwn(properties, key) ? properties[key] : anyKey;
    if (inner === undefined) {
      child.report(unknownKey(key, known));
      misspelt.add(meantKey(key, known));
    } else {
      const value = read(child, inner);
      if (value !== undefined) found.set(key, value);
    }
  }
  for (const key of required.filter((one) => !found.has(one))) {
    const inner = properties[key] as Schema;
    if (!misspelt.has(key)) place.child(key).report(`is missing; expected ${expectation(inner)}`);
    place.child(key).reject();
    found.set(key, standIn(inner));
  }
  return Object.fromEntries(found);
}

function standIn(schema: Schema): unknown {
  const { type, properties = {}, required = [] } = schema;
  if (type === 'array') return [];
  if (type === 'integer' || type === 'number') return 0;
  if (type === 'boolean') return false;
  if (type !== 'object') return '';
  return Object.fromEntries(required.map((key) => [key, standIn(properties[key] as Schema)]));
}

function expectation(schema: Schema): string {
  if (schema.description !== undefined) return schema.description;
  if (schema.type === 'object')
    return `a map with the keys ${Object.keys(schema.properties ?? {}).join(', ')}`;
  return schema.type === 'array' ? 'a list' : 'text';
}
