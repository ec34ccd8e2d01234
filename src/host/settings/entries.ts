// The entries of the cluster settings, how two copies are merged, and the file's format. All that a merge needs is in
// the entries themselves, so a host merges the kinds of a newer release correctly without knowing them.

import type { JsonValue } from '../../model/json.ts';
import { crc32 } from '../../model/primitives/crc32.ts';
import type { Ancestry } from '../../model/settings/lost-changes.ts';
import { type MergeRules, merged } from '../../peer/replicated-map.ts';

/** Fields that a newer release adds are kept. */
export type Entry = {
  readonly kind: string;
  /** Empty for a kind with one value. */
  readonly key: string;
  /** A Lamport timestamp, and the host that wrote the entry. */
  readonly version: readonly [counter: number, writer: string];
  /** Null: removed. The entry stays, or an older one would come back. */
  readonly value: JsonValue;
  /** Present if `key` names a host: the installation of that host to which the entry belongs. */
  readonly installation?: number;
  /** The entry wins over all that are not final, whatever their versions. */
  readonly final?: true;
  /** Milliseconds since 1970. From then on the entry has no effect, and every host drops it. */
  readonly expiresAt?: number;
  /** Present if the entry was written in a turn. It only serves to report lost changes. */
  readonly ancestry?: Ancestry;
};

/** By `idOf`. */
export type Entries = ReadonlyMap<string, Entry>;

export interface SettingsFile {
  readonly entries: Entries;
  /** Entries may be missing: the file was damaged, and no other host has refilled it yet. */
  readonly incomplete: boolean;
}

const encoder = new TextEncoder();

export function idOf(entry: Pick<Entry, 'kind' | 'key' | 'installation'>): string {
  return JSON.stringify([entry.kind, entry.key, entry.installation ?? 0]);
}

export const mergeRules: MergeRules<Entry> = { idOf, wins };

function wins(one: Entry, other: Entry): boolean {
  if (one.final !== other.final) return one.final === true;
  if (one.version[0] !== other.version[0]) return one.version[0] > other.version[0];
  if (one.version[1] !== other.version[1]) return one.version[1] > other.version[1];
  // A host that has lost its file may use a version twice.
  return JSON.stringify(one) > JSON.stringify(other);
}

export function nextCounter(entries: Entries): number {
  let highest = 0;
  for (const { version } of entries.values()) highest = Math.max(highest, version[0]);
  return highest + 1;
}

function checksumOf(value: JsonValue): number {
  return crc32(encoder.encode(JSON.stringify(value)));
}

function sorted(entries: Entries): Entry[] {
  return [...entries].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, entry]) => entry);
}

/** Every host sends its digest after each change, and a change makes a new map. */
const digests = new WeakMap<Entries, number>();

export function digestOf(entries: Entries): number {
  return digests.getOrInsertComputed(entries, () => checksumOf(sorted(entries)));
}

const checksums = new WeakMap<Entry, number>();

export function checksumOfEntry(entry: Entry): number {
  return checksums.getOrInsertComputed(entry, checksumOf);
}

export function isEntry(value: unknown): value is Entry {
  const entry = (value ?? {}) as Partial<Record<keyof Entry, unknown>>;
  return (
    typeof entry.kind === 'string' &&
    typeof entry.key === 'string' &&
    Array.isArray(entry.version) &&
    Number.isSafeInteger(entry.version[0]) &&
    typeof entry.version[1] === 'string' &&
    entry.value !== undefined &&
    (entry.installation === undefined || Number.isSafeInteger(entry.installation)) &&
    (entry.expiresAt === undefined || typeof entry.expiresAt === 'number') &&
    (entry.final === undefined || entry.final === true)
  );
}

export function formatSettingsFile({ entries, incomplete }: SettingsFile): string {
  const content = { entries: sorted(entries), incomplete };
  return `${JSON.stringify({ ...content, checksum: checksumOf(content) }, null, 1)}\n`;
}

/** Returns null if the file is damaged. */
export function parseSettingsFile(text: string): SettingsFile | null {
  try {
    const { checksum, ...content } = JSON.parse(text) as Record<string, JsonValue>;
    const { entries, incomplete } = content;
    if (checksum !== checksumOf(content) || !Array.isArray(entries)) return null;
    if (!entries.every(isEntry)) return null;
    return { entries: merged(mergeRules, new Map(), entries), incomplete: incomplete === true };
  } catch {
    return null;
  }
}
