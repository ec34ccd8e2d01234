// Finds the fields of a request that their schemas mark as naming something.

import type { FastifyRequest } from 'fastify';
import { type Work } from '../../../ports/slices.ts';
import type { Mark } from '../../../schema/marks.ts';

type Holder = Record<string, unknown>;

export interface MarkedField {
  readonly mark: Mark;
  readonly isInPath: boolean;
  /** `holder[key]` is the field, which may be absent or null. */
  readonly holder: Holder;
  readonly key: string;
  /** The field's value, if that is text. */
  readonly name: string | undefined;
  /** The marked fields of a marked object. */
  readonly inner: readonly MarkedField[];
}

interface Schema {
  readonly mark?: Mark;
  readonly type?: string;
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
}

/** A query and a body that have failed their schemas are left out: the handler refuses them. */
export function* markedFields(request: FastifyRequest): Work<MarkedField[]> {
  const { params, query, body } = request;
  const parts = request.validationError === undefined ? { params, query, body } : { params };
  const found: MarkedField[] = [];
  for (const part of Object.keys(parts) as (keyof typeof parts)[]) {
    const schema = request.routeOptions.config.route?.[part] ?? {};
    yield* fieldsAt(schema, parts, part, part === 'params', found);
  }
  return found;
}

const marked = new WeakMap<Schema, boolean>();

/** Most of a large body is in parts without any mark, such as lists of addresses. */
function hasMarks(schema: Schema): boolean {
  const known = marked.get(schema);
  if (known !== undefined) return known;
  const { mark, anyOf = [], items, properties = {}, patternProperties = {} } = schema;
  const parts = [anyOf, items ?? [], Object.values(properties), Object.values(patternProperties)];
  const has = mark !== undefined || parts.flat().some(hasMarks);
  marked.set(schema, has);
  return has;
}

/** The value counts for every branch of a union, so that none is missed. */
function* fieldsAt(
  schema: Schema,
  holder: Holder,
  key: string,
  isInPath: boolean,
  found: MarkedField[],
): Work<void> {
  const { mark, anyOf, items, properties = {}, patternProperties = {} } = schema;
  for (const branch of anyOf?.filter(hasMarks) ?? [])
    yield* fieldsAt(branch, holder, key, isInPath, found);
  if (anyOf) return;
  const value = holder[key];
  const name = typeof value === 'string' ? value : undefined;
  const isScalar = ['string', 'integer', 'number'].includes(schema.type ?? '');
  if (isScalar && mark) found.push({ mark, isInPath, holder, key, name, inner: [] });
  if (isScalar || typeof value !== 'object' || value === null) return;
  yield;
  const inner = mark ? [] : found;
  for (const [one, part] of Object.entries(properties))
    if (hasMarks(part)) yield* fieldsAt(part, value as Holder, one, isInPath, inner);
  for (const part of (items ? [items] : Object.values(patternProperties)).filter(hasMarks))
    for (const one of Object.keys(value))
      yield* fieldsAt(part, value as Holder, one, isInPath, inner);
  if (mark) found.push({ mark, isInPath, holder, key, name, inner });
}
