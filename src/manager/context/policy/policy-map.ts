// The named policies of a cluster as entries of a replicated map. An entry's version is a counter above all
// that its writer had seen, then the writer's name; the higher version wins. A removed policy leaves a tombstone, or an
// old message would bring it back. Entries are stored and forwarded as they were received, so that nothing that a newer
// release has added is lost.

import { isDeviceClass } from '../../../model/device.ts';
import {
  bandwidthRange,
  type DiskLimits,
  isBandwidth,
  limitKeys,
  limitsProblem,
  maxIops,
  storedLimits,
} from '../../../model/disk-limits.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { JsonValue } from '../../../model/json.ts';
import { limits } from '../../../model/limits.ts';
import type { StoragePolicy } from '../../../model/policy.ts';
import { crc32 } from '../../../model/primitives/crc32.ts';
import {
  ancestryAfter,
  type Change,
  isAncestry,
  type Version,
} from '../../../model/settings/lost-changes.ts';
import type { MergeRules } from '../../../peer/replicated-map.ts';
import { compareTexts } from '../../name-order.ts';

/** Stands for a value that only newer builds understand. */
const unsupported = Symbol('unsupported');

/** The policy of an entry's name; under the empty name the name of the default policy. Null: it was removed. */
type Value = StoragePolicy | string | null | typeof unsupported;

export interface Entry extends Change {
  readonly name: string;
  readonly value: Value;
  /** The entry as it came from a file or another host; absent if it was written here. */
  readonly received?: JsonValue;
}

export type PolicyMap = ReadonlyMap<string, Entry>;

export const defaultKey = '';

export function policyNamed(map: PolicyMap, name: string): StoragePolicy | null {
  const value = name === defaultKey ? null : map.get(name)?.value;
  return typeof value === 'object' ? value : null;
}

/** Whether a newer build has defined a policy of this name that this one cannot apply. */
export function isUnsupported(map: PolicyMap, name: string): boolean {
  return name !== defaultKey && map.get(name)?.value === unsupported;
}

/** Returns the name that was chosen as the default, whether a policy of that name exists or not. */
export function chosenDefault(map: PolicyMap): string | null {
  const value = map.get(defaultKey)?.value;
  return typeof value === 'string' ? value : null;
}

export function nextCounter(map: PolicyMap): number {
  return 1 + Math.max(0, ...[...map.values()].map(({ version }) => version[0]));
}

export function newEntry(map: PolicyMap, name: string, value: Value, version: Version): Entry {
  // The map may have grown beyond the limit when two partitions merged. Changes that make it no larger are
  // possible all the same.
  if (map.size >= limits.maxPolicies && !map.has(name) && name !== defaultKey) {
    throw new HoldfastError(
      'no-capacity',
      `The cluster has reached its limit of ${limits.maxPolicies} policy names, removed ones included`,
      { hint: 'Reuse the name of a removed policy.' },
    );
  }
  return { name, value, version, ancestry: ancestryAfter(map.get(name)) };
}

export const mergeRules: MergeRules<Entry> = {
  idOf: ({ name }) => name,
  wins: (a, b) =>
    (a.version[0] - b.version[0] ||
      compareTexts(a.version[1], b.version[1]) ||
      compareContents(a, b)) > 0,
};

/** An older release may have stored an entry without the fields that were added since. The complete entry wins. */
function compareContents(a: Entry, b: Entry): number {
  const [ours, theirs] = [a, b].map((entry) => JSON.stringify(encodeEntry(entry))) as [
    string,
    string,
  ];
  return ours.length - theirs.length || compareTexts(ours, theirs);
}

/** Returns the entries in a fixed order: the same for maps with the same content, in whatever order they received it. */
export function entriesOf(map: PolicyMap): JsonValue {
  const sorted = [...map.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  return sorted.map(encodeEntry);
}

function encodeEntry({ name, value, version, ancestry, received }: Entry): JsonValue {
  if (received !== undefined || value === unsupported) return received ?? null;
  const entry = (content: JsonValue) => [name, ...version, content, ancestry ?? null];
  if (typeof value !== 'object' || value === null) return entry(value);
  // A policy with limits is stored as an object, and one without as a list.
  const layout = encodeLayout(value);
  return entry(value.limits === undefined ? layout : { layout, limits: value.limits });
}

function encodeLayout(value: StoragePolicy): JsonValue {
  const { failuresToTolerate, stripes, thick, deviceClass, replicas } = value;
  const layout = [failuresToTolerate, stripes, thick === true];
  if (replicas !== undefined) return [...layout, deviceClass ?? null, replicas];
  return deviceClass === undefined ? layout : [...layout, deviceClass];
}

export function digestOf(map: PolicyMap): number {
  return crc32(new TextEncoder().encode(JSON.stringify(entriesOf(map))));
}

/** Reads a map from a file or another host; throws `bad-request` if it is malformed. */
export function readPolicyMap(entries: JsonValue): PolicyMap {
  if (!Array.isArray(entries))
    throw new HoldfastError('bad-request', 'The policy list is malformed');
  return new Map(
    entries.map((item: JsonValue) => {
      const entry = readEntry(item);
      if (entry === null) {
        throw new HoldfastError(
          'bad-request',
          `The policy entry ${JSON.stringify(item)} is malformed`,
        );
      }
      return [entry.name, entry];
    }),
  );
}

function readEntry(item: JsonValue): Entry | null {
  if (!Array.isArray(item) || item.length < 4) return null;
  const [name, counter, host, value, added] = item as readonly (JsonValue | undefined)[];
  if (typeof name !== 'string' || typeof host !== 'string') return null;
  if (typeof counter !== 'number' || !Number.isSafeInteger(counter) || counter < 1) return null;
  const ancestry = isAncestry(added) ? added : undefined;
  const version = [counter, host] as const;
  return { name, version, value: readValue(name, value), ancestry, received: item };
}

function readValue(name: string, value: JsonValue | undefined): Value {
  if (value === null) return null;
  if (name === defaultKey) return typeof value === 'string' ? value : unsupported;
  if (Array.isArray(value)) return readLayout(value);
  const { layout, limits: rates, ...unknown } = Object(value) as Record<string, JsonValue>;
  const policy = readLayout(layout);
  const isKnown = policy !== unsupported && Object.keys(unknown).length === 0 && areLimits(rates);
  return isKnown ? { ...policy, ...storedLimits(rates) } : unsupported;
}

function areLimits(value: JsonValue | undefined): value is DiskLimits {
  if (typeof value !== 'object' || value === null) return false;
  const isLimit = ([name, rate]: [string, JsonValue]): boolean => {
    const key = limitKeys.find((one) => one === name);
    if (key === undefined) return false;
    const { minBytes, maxBytes } = bandwidthRange;
    return isBandwidth(key) ? isWithin(rate, minBytes, maxBytes) : isWithin(rate, 1, maxIops);
  };
  return Object.entries(value).every(isLimit) && limitsProblem(value as DiskLimits) === null;
}

function readLayout(value: JsonValue | undefined): StoragePolicy | typeof unsupported {
  if (!Array.isArray(value)) return unsupported;
  const [failuresToTolerate, stripes, thick, deviceClass, replicas] = value as readonly (
    | JsonValue
    | undefined
  )[];
  if (!isWithin(failuresToTolerate, 0, limits.maxFailuresToTolerate)) return unsupported;
  if (!isWithin(stripes, 1, limits.maxStripes)) return unsupported;
  if (deviceClass != null && !isDeviceClass(deviceClass)) return unsupported;
  if (replicas != null && !isWithin(replicas, failuresToTolerate + 1, 2 * failuresToTolerate + 1)) {
    return unsupported;
  }
  return {
    failuresToTolerate,
    ...(replicas == null ? {} : { replicas }),
    stripes,
    ...(thick === true ? { thick } : {}),
    ...(deviceClass == null ? {} : { deviceClass }),
  };
}

function isWithin(value: JsonValue | undefined, least: number, most: number): value is number {
  return Number.isInteger(value) && (value as number) >= least && (value as number) <= most;
}
