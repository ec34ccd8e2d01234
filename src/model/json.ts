// Values allowed in metadata and in messages: plain JSON, so that records can be stored, sent and compared without
// knowing what a service put into them.

import { isEqual } from 'es-toolkit/predicate';

export type JsonValue =
  null | boolean | number | string | readonly JsonValue[] | { readonly [key: string]: JsonValue };

/** Whether two values are equal. The order of an object's keys does not matter. */
export const sameJson: (a: JsonValue | undefined, b: JsonValue | undefined) => boolean = isEqual;

/** In a change, null removes a key. */
export function withoutNulls<Value>(
  values: Readonly<Record<string, Value | null>>,
): Record<string, Value> {
  return Object.fromEntries(
    Object.entries(values).filter((entry): entry is [string, Value] => entry[1] !== null),
  );
}

/** Leaves out the keys whose values are undefined. */
export function definedOf<Values extends object>(values: Values) {
  const entries = Object.entries(values).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as { [Key in keyof Values]?: Exclude<Values[Key], undefined> };
}
