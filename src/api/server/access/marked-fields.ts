// Finds the fields of a request that their schemas mark as naming something.

import type { FastifyRequest } from 'fastify';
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
export function markedFields(request: FastifyRequest): MarkedField[] {
  const { params, query, body } = request;
  const parts = request.validationError === undefined ? { params, query, body } : { params };
  return (Object.keys(parts) as (keyof typeof parts)[]).flatMap((part) =>
    fieldsAt(request.routeOptions.config.route?.[part] ?? {}, parts, part, part === 'params'),
  );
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
function fieldsAt(schema: Schema, holder: Holder, key: string, isInPath: boolean): MarkedField[] {
  if (!hasMarks(schema)) return [];
  const { mark, anyOf, items, properties = {}, patternProperties = {} } = schema;
  if (anyOf) return anyOf.flatMap((branch) => fieldsAt(branch, holder, key, isInPath));
  const value = holder[key];
  const name = typeof value === 'string' ? value : undefined;
  if (schema.type === 'string')
    return mark ? [{ mark, isInPath, holder, key, name, inner: [] }] : [];
  if (typeof value !== 'object' || value === null) return [];
  const inner = [
    ...Object.entries(properties),
    ...(items ? [items] : Object.values(patternProperties)).flatMap((part) =>
      Object.keys(value).map((one) => [one, part] as const),
    ),
  ].flatMap(([one, part]) => fieldsAt(part, value as Holder, one, isInPath));
  return mark ? [{ mark, isInPath, holder, key, name, inner }] : inner;
}
