// The named policies of a cluster as one host knows them: a map whose entries are merged one by one, so that hosts
// which tell each other end with the same map, in whatever order they hear the entries. Each entry has a version: a
// counter above all that its writer had seen, and then the writer's name. The higher version wins. A removed policy
// leaves an entry without a value, or an old message would bring it back. Entries are stored and passed on as they
// were received, so that nothing that a newer build has added is lost.

import { crc32 } from '../../model/crc32.ts';
import { isDeviceClass } from '../../model/device.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { JsonValue } from '../../model/json.ts';
import { limits } from '../../model/limits.ts';
import type { StoragePolicy } from '../../model/policy.ts';

/** Stands for a value that only newer builds understand. */
const unsupported = Symbol('unsupported');

/** The policy of an entry's name; under the empty name the name of the default policy. Null: it was removed. */
type Value = StoragePolicy | string | null | typeof unsupported;

interface Entry {
  readonly name: string;
  readonly value: Value;
  readonly counter: number;
  readonly host: string;
  /** The entry as it came from a file or another host; absent if it was written here. */
  readonly received?: JsonValue;
}

export type PolicyBook = ReadonlyMap<string, Entry>;

const defaultKey = '';

export function policyNamed(book: PolicyBook, name: string): StoragePolicy | null {
  const value = name === defaultKey ? null : book.get(name)?.value;
  return typeof value === 'object' ? value : null;
}

/** Whether a newer build has defined a policy of this name that this one cannot apply. */
export function isUnsupported(book: PolicyBook, name: string): boolean {
  return name !== defaultKey && book.get(name)?.value === unsupported;
}

/** Returns the policies that exist, with their names. */
export function policiesOf(book: PolicyBook): [string, StoragePolicy][] {
  return [...book.keys()].flatMap((name): [string, StoragePolicy][] => {
    const policy = policyNamed(book, name);
    return policy === null ? [] : [[name, policy]];
  });
}

/** Returns the name that was chosen as the default, whether a policy of that name exists or not. */
export function chosenDefault(book: PolicyBook): string | null {
  const value = book.get(defaultKey)?.value;
  return typeof value === 'string' ? value : null;
}

export const withPolicy = (
  book: PolicyBook,
  name: string,
  policy: StoragePolicy | null,
  host: string,
): PolicyBook => written(book, name, policy, host);

export const withDefault = (book: PolicyBook, name: string, host: string): PolicyBook =>
  written(book, defaultKey, name, host);

function written(book: PolicyBook, name: string, value: Value, host: string): PolicyBook {
  const counter = 1 + Math.max(0, ...[...book.values()].map((entry) => entry.counter));
  const next = new Map(book).set(name, { name, value, counter, host });
  // The book may have grown beyond the bound when two parts of a cluster met. Changes that make it no larger are
  // possible all the same.
  if (next.size > limits.maxPolicies && next.size > book.size && name !== defaultKey) {
    throw new HoldfastError(
      'no-capacity',
      `the cluster knows ${limits.maxPolicies} names of policies, those that were removed included, and that is the bound`,
    );
  }
  return next;
}

/** Returns `book` itself if `told` has nothing new. */
export function merged(book: PolicyBook, told: PolicyBook): PolicyBook {
  let next: Map<string, Entry> | null = null;
  for (const [name, entry] of told) {
    const known = book.get(name);
    if (known !== undefined && compareVersions(entry, known) <= 0) continue;
    next ??= new Map(book);
    next.set(name, entry);
  }
  return next ?? book;
}

function compareVersions(a: Entry, b: Entry): number {
  return a.counter - b.counter || compareTexts(a.host, b.host) || compareContents(a, b);
}

/** A host of an older release keeps an entry without the fields that were added since. When the host is upgraded, the
 * complete entry wins. */
function compareContents(a: Entry, b: Entry): number {
  const [ours, theirs] = [a, b].map((entry) => JSON.stringify(toldAs(entry))) as [string, string];
  return ours.length - theirs.length || compareTexts(ours, theirs);
}

function compareTexts(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}

/** Returns the entries in a fixed order: the same for books with the same content, in whatever order they heard it. */
export function entriesOf(book: PolicyBook): JsonValue {
  const sorted = [...book.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  return sorted.map(toldAs);
}

function toldAs({ name, value, counter, host, received }: Entry): JsonValue {
  if (received !== undefined || value === unsupported) return received ?? null;
  if (typeof value !== 'object' || value === null) return [name, counter, host, value];
  const { failuresToTolerate, stripes, thick, deviceClass } = value;
  const policy = [failuresToTolerate, stripes, thick === true];
  return [name, counter, host, deviceClass === undefined ? policy : [...policy, deviceClass]];
}

export function digestOf(book: PolicyBook): number {
  return crc32(new TextEncoder().encode(JSON.stringify(entriesOf(book))));
}

/** Reads a book from a file or another host; throws `bad-request` for what makes no sense. */
export function readBook(entries: JsonValue): PolicyBook {
  if (!Array.isArray(entries)) throw new HoldfastError('bad-request', 'no list of policies');
  return new Map(
    entries.map((item: JsonValue) => {
      const entry = readEntry(item);
      if (entry === null) {
        throw new HoldfastError('bad-request', `${JSON.stringify(item)} describes no policy`);
      }
      return [entry.name, entry];
    }),
  );
}

function readEntry(item: JsonValue): Entry | null {
  if (!Array.isArray(item) || item.length < 4) return null;
  const [name, counter, host, told] = item as readonly (JsonValue | undefined)[];
  if (typeof name !== 'string' || typeof host !== 'string') return null;
  if (typeof counter !== 'number' || !Number.isSafeInteger(counter) || counter < 1) return null;
  return { name, counter, host, value: readValue(name, told), received: item };
}

function readValue(name: string, told: JsonValue | undefined): Value {
  if (told === null) return null;
  if (name === defaultKey) return typeof told === 'string' ? told : unsupported;
  if (!Array.isArray(told)) return unsupported;
  const [failuresToTolerate, stripes, thick, deviceClass] = told as readonly (
    | JsonValue
    | undefined
  )[];
  if (!isWithin(failuresToTolerate, 0, limits.maxFailuresToTolerate)) return unsupported;
  if (!isWithin(stripes, 1, limits.maxStripes)) return unsupported;
  if (deviceClass != null && !isDeviceClass(deviceClass)) return unsupported;
  return {
    failuresToTolerate,
    stripes,
    ...(thick === true ? { thick } : {}),
    ...(deviceClass == null ? {} : { deviceClass }),
  };
}

function isWithin(value: JsonValue | undefined, least: number, most: number): value is number {
  return Number.isInteger(value) && (value as number) >= least && (value as number) <= most;
}
