// The keys of steps. A key knows how a file spells one field of a step, in both directions.

import { formatSize } from '../../model/quantities.ts';
import { sizeAt } from '../../yaml/scalars.ts';
import * as fields from '../fields.ts';
import { diskName, type HostNames, type VmNames } from '../names.ts';
import { changed, type PlainOrNot, percentText, timeText } from '../values.ts';

export type Names = HostNames & VmNames;

/** `subject` is the value of the step's first key: `h1` in `crash: h1`. */
export interface Key<T> {
  /** Its name in a file, if the step's field has another. */
  readonly name?: string;
  /** A field that returns null counts as absent. */
  field(names: Names): fields.Field<T | null>;
  /** The value if the key is absent. Without this, the key is required. */
  absent?(subject: unknown): T;
  write(value: T, subject: unknown): PlainOrNot;
}

export function key<T>(
  field: fields.Field<T>,
  write: (value: T) => PlainOrNot = (value) => value as PlainOrNot,
): Key<T> {
  return { field: () => field, write };
}

/** A key that refers to hosts or VMs of the scenario. */
export function reference<T extends PlainOrNot>(field: (names: Names) => fields.Field<T>): Key<T> {
  return { field, write: (value) => value };
}

export function named<T>(name: string, base: Key<T>): Key<T> {
  return { ...base, name };
}

/** The default is written out. */
export function withDefault<T>(base: Key<T>, value: NoInfer<T>): Key<T> {
  return { ...base, absent: () => value };
}

/** The default is left out of a file that is written. */
export function optional<T, const Default = undefined>(
  base: Key<T>,
  standard?: Default,
): Key<T | NoInfer<Default>> {
  return {
    ...base,
    absent: () => standard as Default,
    write: (value, subject) => (value === standard ? undefined : base.write(value as T, subject)),
  };
}

/** A word of the file that stands for a value. */
export function meaning<const T>(values: Readonly<Record<string, T>>): Key<T> {
  const words = Object.keys(values);
  return key(
    (place) => values[fields.oneOf(...words)(place) ?? ''],
    (value) => words.find((word) => values[word] === value),
  );
}

export const word = <const T extends string>(...words: T[]): Key<T> => key(fields.oneOf(...words));
export const duration = (minMs = 0): Key<number> => key(fields.duration(minMs), timeText);
export const size = (minBytes: number): Key<number> =>
  key((place) => sizeAt(place, { minBytes }), formatSize);

export const host = reference((names) => names.host);
export const vm = reference((names) => names.vm);
export const disk = key(diskName);
export const share = key(fields.percent(0, 100), percentText);
export const forMs = named('for', duration(1));

/** The host that receives a request; null: the first that responds. */
export const via = optional(host, null);

/** By default, the step's own host. */
export const otherHost: Key<string> = {
  ...host,
  absent: (subject) => subject as string,
  write: (value, subject) => changed(value, subject as string),
};

export const flag: Key<true | undefined> = {
  field: () => (place) => {
    const value = fields.boolean(place);
    return value === false ? null : value;
  },
  absent: () => undefined,
  write: (value) => value,
};
