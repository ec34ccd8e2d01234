// Derives Terraform's attributes from the JSON schemas of the route table, so that a new field needs no second
// definition. Attributes keep the API's keys; `terraformName` gives the spelling in a configuration.

import { routeList } from '../../api/routes/route-list.ts';
import type { RouteKey } from '../../api/routes/table.ts';
import type { KeyNotes } from '../../schema/common.ts';

export type Shape =
  | { readonly kind: 'string' | 'number' | 'bool' }
  | { readonly kind: 'list' | 'map'; readonly item: Shape }
  | { readonly kind: 'object'; readonly attributes: Attributes };

export interface Attribute {
  readonly shape: Shape;
  /** `chosen`: unless it is given, the cluster chooses it, and it then stays. `reported`: it cannot be given. */
  readonly use: 'required' | 'optional' | 'chosen' | 'reported';
  readonly meaning: string;
  readonly defaultText?: string | undefined;
  /** What its absence means, where that is a constant. */
  readonly defaultValue?: string | number | boolean | readonly string[] | undefined;
  readonly isSensitive?: boolean;
  /** Of a map of blocks: the attribute that holds the key, if that is not `label`. */
  readonly labelName?: string;
}

export type Attributes = Readonly<Record<string, Attribute>>;

interface JsonSchema extends KeyNotes {
  readonly type?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly JsonSchema[];
  readonly items?: JsonSchema;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly patternProperties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
}

/** Of a reply that is a list, these are the attributes of one item. */
export function routeAttributes(key: RouteKey, part: 'body' | 'query' | 'reply'): Attributes {
  const [schema] = [routeList.find((route) => route.key === key)?.[part]].flat();
  if (typeof schema !== 'object') throw new Error(`${key} has no ${part}`);
  return attributesOf(schema);
}

/** Leaves out values of any type, which Terraform's collections cannot hold. */
export function attributesOf({ properties = {}, required = [] }: JsonSchema): Attributes {
  const attributes: Record<string, Attribute> = {};
  for (const [key, schema] of Object.entries(properties)) {
    const shape = shapeOf(schema);
    if (shape === null) continue;
    const { meaning = '', defaultText = '' } = schema;
    const use = required.includes(key) ? 'required' : 'optional';
    const defaultValue = constantIn(defaultText, shape);
    attributes[key] = { shape, use, meaning, defaultText, defaultValue };
  }
  return attributes;
}

function shapeOf(schema: JsonSchema): Shape | null {
  if (schema.anyOf !== undefined) return shapeOfUnion(schema.anyOf);
  if (schema.properties !== undefined) return { kind: 'object', attributes: attributesOf(schema) };
  const inner = schema.items ?? Object.values(schema.patternProperties ?? {})[0];
  if (inner !== undefined) {
    const item = shapeOf(inner);
    return item && { kind: schema.items ? 'list' : 'map', item };
  }
  const type = schema.type ?? typeof (schema.const ?? schema.enum?.[0]);
  if (type === 'string') return { kind: 'string' };
  if (type === 'boolean') return { kind: 'bool' };
  return type === 'integer' || type === 'number' ? { kind: 'number' } : null;
}

/** Terraform has no unions. One or several become a list, a name or its settings the name, and objects one object. */
function shapeOfUnion(branches: readonly JsonSchema[]): Shape | null {
  const shapes = branches.flatMap((branch) => shapeOf(branch) ?? []);
  const list = shapes.find(({ kind }) => kind === 'list');
  if (list !== undefined) return list;
  if (branches.some((it) => it.type === 'string' && !('const' in it))) return { kind: 'string' };
  const objects = shapes.flatMap((shape) => (shape.kind === 'object' ? [shape.attributes] : []));
  if (objects.length === 0) return shapes[0] ?? null;
  return { kind: 'object', attributes: objects.reduce((all, one) => ({ ...one, ...all })) };
}

function constantIn(defaultText: string, shape: Shape): Attribute['defaultValue'] {
  const isTexts = shape.kind === 'list' && shape.item.kind === 'string';
  if (isTexts && defaultText === 'none') return [];
  const [, word] = /^`([\w.]+)`$/.exec(defaultText) ?? [];
  if (word === undefined) return undefined;
  if (shape.kind === 'bool') return word === 'true';
  if (shape.kind === 'number') return Number(word);
  if (shape.kind === 'string') return word;
  return isTexts ? [word] : undefined;
}

/** The attributes of an object, or of each object of a collection; null for other shapes. */
export function innerAttributes(shape: Shape): Attributes | null {
  const one = 'item' in shape ? shape.item : shape;
  return one.kind === 'object' ? one.attributes : null;
}

/** Objects that a user writes are blocks, because Terraform silently drops a mistyped key of an object value. */
function blockAttributes({ shape, use }: Attribute): Attributes | null {
  return use === 'reported' ? null : innerAttributes(shape);
}

/** A map of blocks is written as a list, and this attribute of each block is its key. Terraform's own labelled blocks
 * cannot be made from a variable. Null for any other attribute. */
export function labelNameOf(attribute: Attribute): string | null {
  const isMap = attribute.shape.kind === 'map' && blockAttributes(attribute) !== null;
  return isMap ? (attribute.labelName ?? 'label') : null;
}

/** As `blockAttributes`, with the label. */
export function writtenAttributes(attribute: Attribute): Attributes | null {
  const [label, inner] = [labelNameOf(attribute), blockAttributes(attribute)];
  if (label === null) return inner;
  return { [label]: textAttribute('required', 'Identifies the block.'), ...inner };
}

/** Changes attributes by their path, such as `disks.sizeBytes`. Null removes one. Throws if the path leads nowhere. */
export function adjusted(
  attributes: Attributes,
  changes: Readonly<Record<string, Partial<Attribute> | null>>,
): Attributes {
  const result = { ...attributes };
  for (const [path, change] of Object.entries(changes)) {
    const [key = '', ...rest] = path.split('.');
    const attribute = result[key];
    if (attribute === undefined) throw new Error(`The schema has no key ${key}`);
    if (rest.length > 0) {
      const { shape } = attribute;
      const inner = adjusted(innerAttributes(shape) ?? {}, { [rest.join('.')]: change });
      const item: Shape = { kind: 'object', attributes: inner };
      result[key] = { ...attribute, shape: 'item' in shape ? { ...shape, item } : item };
    } else if (change === null) delete result[key];
    else result[key] = { ...attribute, ...change };
  }
  return result;
}

export const textAttribute = (use: Attribute['use'], meaning: string): Attribute => ({
  shape: { kind: 'string' },
  use,
  meaning,
});

export const snakeCase = (key: string): string =>
  key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

/** A block that can be repeated is named in the singular. */
export function terraformName(key: string, attribute: Attribute): string {
  return snakeCase(isRepeated(attribute) ? key.replace(/s$/, '') : key);
}

/** Spells the keys that the description of a field quotes as a configuration does. */
export const inTerraformWords = (text: string): string =>
  text.replace(/`[a-z][\w.[\]]*`/g, snakeCase);

export const isRepeated = (attribute: Attribute): boolean =>
  blockAttributes(attribute) !== null && 'item' in attribute.shape;
