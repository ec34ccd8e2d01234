// Converts between Terraform's values and the API's JSON. Terraform names every attribute, in snake case, and has null
// or an empty collection of blocks where JSON has no key.

import { decode, ExtData, encode } from '@msgpack/msgpack';
import { deviceLabelRule, isDeviceLabel } from '../../model/vm/device-labels/labels.ts';
import {
  type Attribute,
  type Attributes,
  innerAttributes,
  isRepeated,
  labelNameOf,
  type Shape,
  terraformName,
} from './attributes.ts';

export type Values = Readonly<Record<string, unknown>>;

/** A value that is known only after the apply. */
export const unknownValue: unknown = new ExtData(0, Uint8Array.of(0));

export const isObject = (value: unknown): value is Values =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && value !== unknownValue;

export const hasUnknown = (value: unknown): boolean =>
  value === unknownValue ||
  (typeof value === 'object' && value !== null && Object.values(value).some(hasUnknown));

export const valueAt = (value: unknown, key: string | number): unknown =>
  isObject(value) || Array.isArray(value) ? (value as Values)[key] : undefined;

/** Maps a list or an object, and drops the keys that become undefined. */
export function mapItems(items: unknown, map: (item: unknown, key: string) => unknown): unknown {
  if (Array.isArray(items)) return items.map((item, index) => map(item, String(index)));
  if (!isObject(items)) return items;
  const entries = Object.entries(items).map(([key, item]) => [key, map(item, key)] as const);
  return Object.fromEntries(entries.filter(([, item]) => item !== undefined));
}

export const decodeValues = (attributes: Attributes, bytes: Uint8Array): Values | null =>
  fromTerraform(attributes, decode(bytes));

export const encodeValues = (attributes: Attributes, values: Values | null): Uint8Array =>
  encode(write({ kind: 'object', attributes }, values));

export function fromTerraform(attributes: Attributes, value: unknown): Values | null {
  return (read({ kind: 'object', attributes }, value) as Values | undefined) ?? null;
}

function read(shape: Shape, value: unknown): unknown {
  if (value === null || value === undefined) return undefined;
  // Extension 12 is an unknown value with bounds.
  if (value instanceof ExtData) return unknownValue;
  if ('item' in shape) return mapItems(value, (item) => read(shape.item, item));
  // A number that no float holds exactly comes as text.
  if (shape.kind !== 'object') return shape.kind === 'number' ? Number(value) : value;
  return mapItems(shape.attributes, (_, key) => {
    const attribute = shape.attributes[key] as Attribute;
    const given = valueAt(value, terraformName(key, attribute));
    const label = labelNameOf(attribute);
    const inner = read(attribute.shape, label === null ? given : byLabel(given, label));
    return isRepeated(attribute) && Object.keys(inner ?? {}).length === 0 ? undefined : inner;
  });
}

function write(shape: Shape, value: unknown): unknown {
  if (value === undefined || value === null) return null;
  if (value === unknownValue) return value;
  if (shape.kind === 'list') return [value].flat().map((item) => write(shape.item, item));
  if (shape.kind === 'map') return mapItems(value, (item) => write(shape.item, item));
  // A field that is a name or a number is text.
  if (shape.kind === 'string' && typeof value === 'number') return String(value);
  if (shape.kind !== 'object') return value;
  const entries = Object.entries(shape.attributes).map(([key, attribute]) => {
    const inner =
      write(attribute.shape, valueAt(value, key)) ?? (isRepeated(attribute) ? [] : null);
    const label = labelNameOf(attribute);
    return [terraformName(key, attribute), label === null ? inner : asList(inner, label)];
  });
  return Object.fromEntries(entries);
}

const unknownLabel = '?';
export const isUnknownLabel = (label: string): boolean => label.startsWith(unknownLabel);

/** A key that begins with a letter keeps its place in an object. */
export function assertLabels(labels: readonly string[]): void {
  for (const [index, label] of labels.entries()) {
    if (labels.indexOf(label) < index) throw new Error(`Two blocks have the label "${label}".`);
    if (!isDeviceLabel(label))
      throw new Error(`A label is "${label}": expected ${deviceLabelRule.syntax}`);
  }
}

function byLabel(blocks: unknown, name: string): unknown {
  if (!Array.isArray(blocks)) return blocks;
  const labels = blocks.map((block) => valueAt(block, name));
  assertLabels(labels.filter((label) => typeof label === 'string'));
  const keys = labels.map((it, index) => (typeof it === 'string' ? it : unknownLabel + index));
  return Object.fromEntries(keys.map((key, index) => [key, blocks[index]]));
}

function asList(blocks: unknown, name: string): unknown {
  if (!isObject(blocks)) return blocks;
  return Object.entries(blocks).map(([label, block]) => ({
    [name]: isUnknownLabel(label) ? unknownValue : label,
    ...(block as Values),
  }));
}

/** `counterpart` is the value at the same place in `other`. `isNew`: `other` lacks the whole block. */
type Fill = (attribute: Attribute, value: unknown, counterpart: unknown, isNew: boolean) => unknown;

/** Has `fill` decide each attribute, also inside of blocks. */
export function filled(
  attributes: Attributes,
  values: unknown,
  other: unknown,
  fill: Fill,
): Values {
  if (!isObject(values)) return values as Values;
  return mapItems(attributes, (_, key) => {
    const attribute = attributes[key] as Attribute;
    const [value, counterpart] = [values[key] ?? undefined, valueAt(other, key)];
    const inner = innerAttributes(attribute.shape);
    if (inner === null) return fill(attribute, value, counterpart, !isObject(other));
    if (attribute.shape.kind === 'object') return filled(inner, value, counterpart, fill);
    return mapItems(value, (item, at) => filled(inner, item, valueAt(counterpart, at), fill));
  }) as Values;
}
