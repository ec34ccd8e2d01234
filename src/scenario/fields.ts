// Parser combinators for scenario files. A field takes a place in the file and returns its value, or reports a problem
// and returns undefined. Nothing from a file with problems is ever used, so passing undefined on is enough.

import { hostNameRule, labelRule, type NameRule, vmNameRule } from '../model/names.ts';
import { nearest } from '../model/text/nearest.ts';
import { meantKey, unknownKey } from '../yaml/nearest.ts';
import type { Place } from '../yaml/place.ts';
import { booleanAt, durationAt, wordAt } from '../yaml/scalars.ts';

export type Field<T> = (place: Place) => T | undefined;

// --- single values -------------------------------------------------------------------------------

/** Returns the place itself, to be read later. */
export const raw: Field<Place> = (place) => place;

/** One line of text that is not blank. */
export const line: Field<string> = (place) => {
  const value = place.text();
  const isLine = typeof value === 'string' && value.trim() !== '' && !/\p{Cc}/u.test(value);
  return isLine ? value : place.expected('a line of text');
};

function nameOf(rule: NameRule): Field<string> {
  return (place) => {
    const value = place.text();
    return typeof value === 'string' && rule.allows(value) ? value : place.expected(rule.syntax);
  };
}

export const label = nameOf(labelRule);
export const vmName = nameOf(vmNameRule);
export const hostName = nameOf(hostNameRule);

export const boolean: Field<boolean> = booleanAt;

export function oneOf<const Values extends readonly string[]>(
  ...values: Values
): Field<Values[number]> {
  return (place) => wordAt(place, values) ?? place.expected(alternatives(values));
}

export function integer(min: number, max: number = Number.MAX_SAFE_INTEGER): Field<number> {
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  return (place) => {
    const value = place.number() ?? Number.NaN;
    if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
    return place.expected(`a whole number ${range}`);
  };
}

/** A number in units of `unitBytes`; returns bytes. */
export function amount(unitBytes: number, minBytes: number, maxBytes: number): Field<number> {
  const what = `a number from ${minBytes / unitBytes} to ${maxBytes / unitBytes}, in whole bytes`;
  return (place) => {
    const bytes = (place.number() ?? Number.NaN) * unitBytes;
    const isGood = Number.isSafeInteger(bytes) && bytes >= minBytes && bytes <= maxBytes;
    return isGood ? bytes : place.expected(what);
  };
}

/** Slightly less than the longest delay that Node's timers support (2^31 ms). */
const maxDurationMs = 24 * 24 * 3_600_000;

/** Text such as `10s`; returns milliseconds. */
export function duration(minMs = 0): Field<number> {
  return (place) => {
    const ms = durationAt(place);
    if (ms === undefined) return undefined;
    if (ms > maxDurationMs) return place.expected('at most 24 days');
    return ms >= minMs ? ms : place.expected(`at least ${minMs}ms`);
  };
}

/** Text such as `-0.5%`; returns a fraction. The decimal point is moved in the text, so that nothing is rounded. */
export function percent(min: number, max: number): Field<number> {
  return (place) => {
    const value = place.scalar();
    const digits = /^([+-]?\d+(?:\.\d+)?)\s?%$/.exec(typeof value === 'string' ? value : '')?.[1];
    if (digits === undefined) return place.expected('a percentage such as 0.5%');
    const fraction = Number(`${digits}e-2`) + 0;
    const isGood = fraction >= min / 100 && fraction <= max / 100;
    return isGood ? fraction : place.expected(`${min}% to ${max}%`);
  };
}

// --- lists ---------------------------------------------------------------------------------------

export function list<T>(field: Field<T>, min = 0, max = Number.MAX_SAFE_INTEGER): Field<T[]> {
  return (place) => {
    const read = each(place, field);
    if (read === undefined) return undefined;
    if (read.length < min || read.length > max) {
      const range = max === Number.MAX_SAFE_INTEGER ? `at least ${min}` : `${min} to ${max}`;
      return place.report(`expected a list of ${range}, found ${read.length}`);
    }
    return read.includes(undefined) ? undefined : (read as T[]);
  };
}

/** One value, or a list of at least one. */
export function oneOrList<T>(field: Field<T>): Field<T[]> {
  return (place) => {
    if (place.items() !== null) return list(field, 1)(place);
    const value = field(place);
    return value === undefined ? undefined : [value];
  };
}

/** The entries of a list; undefined for bad ones. */
export function each<T>(place: Place, field: Field<T>): (T | undefined)[] | undefined {
  if (place.isEmpty) return [];
  return place.items()?.map(field) ?? place.expected('a list');
}

/** A field that reports a value which is in `seen` already. */
export function distinct(field: Field<string>, seen: Set<string>): Field<string> {
  return (place) => {
    const value = field(place);
    if (value === undefined || !seen.has(value)) {
      if (value !== undefined) seen.add(value);
      return value;
    }
    return place.report(`${value} is listed twice`);
  };
}

/** A list without duplicates. */
export function distinctList(field: Field<string>, min = 0): Field<string[]> {
  return (place) => list(distinct(field, new Set()), min)(place);
}

// --- maps ----------------------------------------------------------------------------------------

/** The value of a key in a map. `absent` returns the value to use if the key is missing; null: the key is required. */
export interface Entry<T> {
  readonly field: Field<T>;
  readonly absent: (() => T) | null;
}

export type Shape = Readonly<Record<string, Entry<unknown>>>;

export type Read<S extends Shape> = {
  readonly [Key in keyof S]: S[Key] extends Entry<infer T> ? T : never;
};

export const required = <T>(field: Field<T>): Entry<T> => ({ field, absent: null });
export const orNull = <T>(field: Field<T>): Entry<T | null> => ({ field, absent: () => null });
export const optional = <T>(field: Field<T>, value: NoInfer<T>): Entry<T> => ({
  field,
  absent: () => value,
});

/** Returns what can be read of a map; keys with bad values are missing. The keys in `ignored` are skipped. */
export function parts<S extends Shape>(
  place: Place,
  shape: S,
  ignored: readonly string[] = [],
): Partial<Read<S>> {
  const known = Object.keys(shape);
  const read: Record<string, unknown> = {};
  if (!place.isMap && !place.isEmpty) {
    place.expected(`a map with the keys ${known.join(', ')}`);
    return read as Partial<Read<S>>;
  }
  const unknown = place.keys().filter((key) => !known.includes(key) && !ignored.includes(key));
  for (const key of unknown) place.child(key).report(unknownKey(key, known));
  for (const [key, { field, absent }] of Object.entries(shape)) {
    if (place.has(key)) read[key] = field(place.child(key));
    else if (absent !== null) read[key] = absent();
    else if (!unknown.some((one) => meantKey(one, known) === key)) {
      place.child(key).report('is missing');
    }
  }
  return read as Partial<Read<S>>;
}

/** Returns all that `parts` read, or undefined if some of it was bad. */
export function complete<S extends Shape>(read: Partial<Read<S>>, shape: S): Read<S> | undefined {
  return Object.keys(shape).every((key) => read[key] !== undefined) ? (read as Read<S>) : undefined;
}

export function record<S extends Shape>(shape: S): Field<Read<S>> {
  return (place) => complete(parts(place, shape), shape);
}

/** A map whose keys are names. `problemOf` says why a key must not be there, or returns null. */
export function table<T>(
  problemOf: (key: string) => string | null,
  field: Field<T>,
): Field<Readonly<Record<string, T>>> {
  return (place) => {
    if (!place.isMap && !place.isEmpty) return place.expected('a map');
    const read = [...place.values()].map(([key, value]): [string, T | undefined] => {
      const problem = problemOf(key);
      return [key, problem === null ? field(value) : value.report(problem)];
    });
    const good = read.filter((pair): pair is [string, T] => pair[1] !== undefined);
    return good.length === read.length ? Object.fromEntries(good) : undefined;
  };
}

// --- maps of several forms -----------------------------------------------------------------------

/** One of several forms of a map, which is recognized by one key. */
export type Form<T> = (place: Place, key: string) => T | undefined;

export function form<V, S extends Shape, T>(
  value: Field<V>,
  more: S,
  make: (value: V, more: Read<S>, place: Place) => T | undefined,
): Form<T> {
  return (place, key) => {
    const read: Readonly<Record<string, unknown>> | undefined = record({
      [key]: required(value),
      ...more,
    })(place);
    return read === undefined ? undefined : make(read[key] as V, read as Read<S>, place);
  };
}

/** A map of exactly one of the forms; `what` names it in errors, such as `a step`. */
export function oneForm<T>(what: string, forms: Readonly<Record<string, Form<T>>>): Field<T> {
  const known = Object.keys(forms);
  return (place) => {
    if (!place.isMap) return place.expected(`${what}: a map`);
    const keys = [...place.keys()];
    const [key, second] = keys.filter((one) => Object.hasOwn(forms, one));
    if (key !== undefined && second === undefined) return forms[key]?.(place, key);
    if (key !== undefined)
      return place.report(`${what} takes only one of the keys ${key} and ${second}`);
    const mistyped = keys.find((one) => nearest(one, known) !== null);
    if (mistyped !== undefined) return place.child(mistyped).report(unknownKey(mistyped, known));
    return place.report(`${what} needs one of the keys ${alternatives(known)}`);
  };
}

/** Returns text such as `a, b or c`. */
function alternatives(values: readonly string[]): string {
  const [last = '', ...others] = values.toReversed();
  return others.length === 0 ? last : `${others.toReversed().join(', ')} or ${last}`;
}
