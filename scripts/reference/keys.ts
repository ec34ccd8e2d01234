// Flattens a schema into one row per key: path, type, default and meaning (see src/schema/common.ts).

import { hostNameRule, labelRule, vmNameRule } from '../../src/model/names.ts';
import { durationSyntax, sizeSyntax } from '../../src/model/quantities.ts';
import type { KeyNotes } from '../../src/schema/common.ts';
import { code, link, table } from './markdown.ts';

export interface Schema extends KeyNotes {
  readonly type?: string;
  readonly description?: string;
  readonly const?: string | boolean;
  readonly enum?: readonly string[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
}

export interface Key {
  readonly path: string;
  readonly schema: Schema;
  readonly isRequired: boolean;
}

/** Object schemas that have a section of their own, by its heading. They are linked instead of being flattened. */
export type NamedTypes = Readonly<Record<string, object>>;

const contents = new WeakMap<object, string>();

function contentOf(properties: object): string {
  const content = contents.get(properties) ?? JSON.stringify(properties);
  contents.set(properties, content);
  return content;
}

/** Compares by content, because TypeBox copies schemas. */
export function nameOf({ properties }: Schema, named: NamedTypes): string | undefined {
  if (properties === undefined) return undefined;
  const content = contentOf(properties);
  return Object.keys(named).find(
    (name) => contentOf((named[name] as Schema).properties ?? {}) === content,
  );
}

/** Lists the keys of an object schema and all keys below them. */
export function keysOf(group: object, named: NamedTypes = {}, prefix = ''): Key[] {
  const schema: Schema = group;
  return Object.entries(schema.properties ?? {}).flatMap(([name, inner]) => {
    const path = prefix + name;
    const key = { path, schema: inner, isRequired: schema.required?.includes(name) === true };
    const isBareGroup = inner.properties !== undefined && inner.meaning === undefined;
    return [...(isBareGroup ? [] : [key]), ...keysBelow(inner, named, path)];
  });
}

function keysBelow(schema: Schema, named: NamedTypes, path: string): Key[] {
  if (nameOf(schema, named) !== undefined) return [];
  if (schema.items !== undefined) return keysBelow(schema.items, named, `${path}[]`);
  const [value] = Object.values(schema.patternProperties ?? {});
  if (value !== undefined) return keysBelow(value, named, `${path}.NAME`);
  if (schema.anyOf === undefined) return keysOf(schema, named, `${path}.`);
  return merged(schema.anyOf.flatMap((branch) => keysBelow(branch, named, path)));
}

/** A key that several branches of a union have gets one row, with the first branch's meaning. */
function merged(keys: readonly Key[]): Key[] {
  const byPath = new Map<string, Key>();
  for (const key of keys) {
    const first = byPath.get(key.path);
    const schema = first && {
      anyOf: [first.schema, key.schema],
      meaning: first.schema.meaning ?? '',
    };
    byPath.set(key.path, schema === undefined ? key : { ...key, schema });
  }
  return [...byPath.values()];
}

/** A value that the description of its enum leaves out is its spelling in JSON. */
function isCurrentValue({ description }: Schema, value: string): boolean {
  return description?.includes(value) ?? true;
}

const shortTypes: Readonly<Record<string, string>> = {
  [sizeSyntax]: 'size',
  [durationSyntax]: 'duration',
  [labelRule.syntax]: 'label',
  [vmNameRule.syntax]: 'name',
  [hostNameRule.syntax]: 'name',
};

function typeOf(schema: Schema, named: NamedTypes): string {
  const { type, description, anyOf, items } = schema;
  const name = nameOf(schema, named);
  if (name !== undefined) return link(name);
  const short = shortTypes[description ?? ''];
  if (short !== undefined) return short;
  if (schema.const !== undefined) return code(String(schema.const));
  if (schema.enum !== undefined) {
    return schema.enum
      .filter((value) => isCurrentValue(schema, value))
      .map(code)
      .join(', ');
  }
  if (anyOf !== undefined) return [...new Set(anyOf.map((one) => typeOf(one, named)))].join(' or ');
  if (items !== undefined) {
    const inner = typeOf(items, named);
    const isPlain = items.enum === undefined && nameOf(items, named) === undefined;
    if (isPlain && description !== undefined) return description.replace(/^an? /, '');
    return `list of ${inner === 'object' || inner === 'string' ? `${inner}s` : inner}`;
  }
  const [value] = Object.values(schema.patternProperties ?? {});
  if (value !== undefined) return `map from name to ${typeOf(value, named)}`;
  if (type === 'object' || type === 'boolean') return type;
  return description?.replace(/^(an?|the) /, '') ?? type ?? 'any JSON';
}

/** `defaults`: `all` for input; `none` for replies and partial updates, to which defaults do not apply. */
export function keyTable(
  keys: readonly Key[],
  { named = {}, defaults = 'all' }: { named?: NamedTypes; defaults?: 'all' | 'none' } = {},
): string {
  const rows = keys.map(({ path, schema, isRequired }) => {
    if (!schema.meaning) throw new Error(`The key ${path} has no meaning in its schema`);
    const fallback = schema.defaultText || (isRequired ? 'required' : '');
    return [code(path), typeOf(schema, named), defaults === 'all' ? fallback : '', schema.meaning];
  });
  return table(['Key', 'Type', 'Default', 'Meaning'], rows);
}

export const valueTypes = {
  name: `A **name** has ${vmNameRule.syntax.replace('a name of ', '')}; that of a host must not be an IP address. A **label** has ${labelRule.syntax.replace('a name of ', '')}.`,
  size: 'A **size** has the unit `B`, `KiB`, `MiB`, `GiB` or `TiB`, as in `96MiB` or `1.5GiB`; a bare number is bytes.',
  duration: 'A **duration** has the unit `ms`, `s`, `m` or `h`, as in `500ms`.',
};
