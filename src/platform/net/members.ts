// The cluster's member list, stored in one JSON file and spread by gossip. The list only grows, so stale gossip does no
// harm: a removed host stays in it as a tombstone, until a later installation takes its name. Each host is the authority
// on its own entry, except for its removal; a host that missed a change takes the latest entry from any other. Fields
// and host kinds added by a newer build are preserved.

import { setTimeout as pause } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { parseAddress } from '../../model/address.ts';
import type { CaMarks } from '../../model/ca-rotation.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { definedOf, type JsonValue } from '../../model/json.ts';
import { hostNameRule, labelRule } from '../../model/names.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import type { SmallFile } from '../../ports/small-file.ts';
import { smallFile } from '../disk/durable-file.ts';
import { isOrdinal } from './identity.ts';

// A type, not an interface: it is sent as JSON.
export type Member = CaMarks & {
  readonly name: HostId;
  /** A `HostKind`, or a kind that only newer builds know. */
  readonly kind: string;
  readonly storageAddress: string;
  readonly haAddress: string;
  /** Whether the host has the key of the cluster's authority, and so can make join tokens. */
  readonly issuer: boolean;
  /** The host was sent the key when it joined, and has not yet announced that it has it. */
  readonly caKeySent?: true;
  /** The host has got the key, and has not yet seen that the other holders know. */
  readonly caKeyUnconfirmed?: true;
  /** Counts the hosts that have had this name; absent: 1. The host's certificate has the same number. */
  readonly installation?: number;
  /** Certificates of an earlier generation are revoked; absent: 1. It never falls within an installation. */
  readonly generation?: number;
  /** The failure domain, such as a building or a server room. */
  readonly site?: string;
  /** Identifies the request with which the host joined: another machine that asks for the same name has another one. */
  readonly joinedWith?: string;
  /** When the host last changed this entry, in Unix milliseconds; absent if never. It grows with each change, whatever
   * the host's clock does. */
  readonly changedAtMs?: number;
  readonly removed?: true;
};

export interface Members {
  /** All members except removed ones, sorted by name. */
  list(): readonly Member[];
  /** All members, removed ones included, sorted by name. */
  all(): readonly Member[];
  /** Marks a host as removed; resolves when that is durable. If the device takes too long, it rejects and has no effect. */
  remove(name: HostId): Promise<void>;
  /** The member with this name, even if it was removed. */
  get(name: HostId): Member | undefined;
  /** Imports new members, later entries of known ones, and the `sender`'s own entry. Resolves when that is durable,
   * with whether the list has changed. */
  merge(entries: readonly Member[], sender?: HostId): Promise<boolean>;
  /** Like `merge`, for entries that other hosts have too: they take effect at once and are written in the background.
   * If this host's device is full or dead, its guests need the new hosts all the more. */
  mergeInBackground(entries: readonly Member[], sender: HostId): boolean;
  onChange(listener: () => void): void;
}

const writeAgainMs = 10_000;
/** Whoever removes a host waits no longer than this for the device. */
const savedWithinMs = 10_000;

/** Throws `bad-request` for a file that cannot be understood; a missing one is an empty list. Without `file`, no seal is
 * checked or written. */
export async function openMembers(
  path: string,
  file: SmallFile = smallFile(path),
): Promise<Members> {
  const { members: loaded, otherFields } = await load(path, file);
  const format = (members: ReadonlyMap<HostId, Member>): string =>
    `${JSON.stringify({ members: sorted(members), ...otherFields }, null, 2)}\n`;
  let known = loaded;
  /** Each heartbeat asks for the list several times. */
  let listed: readonly Member[] | null = null;
  const listeners: (() => void)[] = [];
  let written = format(known);
  const changes = new Mutex();

  async function write(members: ReadonlyMap<HostId, Member>): Promise<void> {
    const text = format(members);
    if (text === written) return;
    await file.write(text);
    written = text;
  }

  function writeSoon(): void {
    changes.run(() => write(known)).catch(() => void setTimeout(writeSoon, writeAgainMs).unref());
  }

  function hear(entries: readonly Member[], sender?: HostId): boolean {
    const before = known;
    known = merged(known, entries, sender);
    // Each new session brings the whole list, and rarely anything new.
    const isKnown = (member: Member) => isDeepStrictEqual(member, before.get(member.name));
    if ([...known.values()].every(isKnown)) return false;
    listed = null;
    for (const listener of listeners) listener();
    return format(known) !== format(before);
  }

  function merge(entries: readonly Member[], sender?: HostId): Promise<boolean> {
    return changes.run(async () => {
      await write(merged(known, entries, sender));
      return hear(entries, sender); // other entries may have arrived meanwhile
    });
  }

  return {
    list: () => (listed ??= sorted(known).filter((member) => !member.removed)),
    all: () => sorted(known),
    async remove(name) {
      const member = known.get(name);
      if (member === undefined) return;
      const entries = [{ ...member, removed: true as const }];
      let isGivenUp = false;
      const saved = changes.run(async () => {
        if (!isGivenUp) await write(merged(known, entries, undefined));
        if (!isGivenUp) hear(entries);
      });
      if ((await Promise.race([saved, pause(savedWithinMs, null, { ref: false })])) !== null)
        return;
      isGivenUp = true;
      writeSoon(); // the write may still end, and then the file must say what is in effect
      const text = `Cannot save the removal of ${name}: the device of ${path} does not answer`;
      throw new HoldfastError('timeout', text);
    },
    get: (name) => known.get(name),
    onChange: (listener) => void listeners.push(listener),
    merge,
    mergeInBackground(entries, sender) {
      const hasChanged = hear(entries, sender);
      if (hasChanged) writeSoon();
      return hasChanged;
    },
  };
}

function merged(
  known: ReadonlyMap<HostId, Member>,
  entries: readonly Member[],
  sender: HostId | undefined,
): ReadonlyMap<HostId, Member> {
  const next = new Map(known);
  for (const member of entries) {
    const before = next.get(member.name);
    if (installationOf(member) > installationOf(before)) {
      next.set(member.name, member);
      continue;
    }
    if (before?.removed || installationOf(member) < installationOf(before)) continue;
    if (member.removed) next.set(member.name, { ...(before ?? member), removed: true });
    else if (before === undefined || member.name === sender || isLater(member, before))
      next.set(member.name, member);
    const generation = Math.max(member.generation ?? 1, before?.generation ?? 1);
    if (generation > 1) next.set(member.name, { ...(next.get(member.name) ?? member), generation });
  }
  return next;
}

export function installationOf(member: Member | undefined): number {
  return member?.installation ?? 1;
}

/** The changed entry, with a timestamp that makes it win over the earlier one even when other hosts relay it. */
export function changed(before: Member, entry: Member): Member {
  const { changedAtMs = 0 } = before;
  const isSame = isDeepStrictEqual({ ...entry, changedAtMs }, { ...before, changedAtMs });
  return isSame ? before : { ...entry, changedAtMs: Math.max(Date.now(), changedAtMs + 1) };
}

const isLater = (one: Member, other: Member): boolean =>
  (one.changedAtMs ?? 0) > (other.changedAtMs ?? 0);

/** The members in a message or file; throws `bad-request` naming what is wrong. */
export function readMembers(value: JsonValue | undefined): Member[] {
  if (!Array.isArray(value))
    throw new HoldfastError('bad-request', 'The member list is not an array');
  return value.map((entry: JsonValue) => {
    const member = entry as Record<string, JsonValue> | null;
    const {
      name,
      kind,
      storageAddress,
      haAddress,
      issuer,
      site,
      joinedWith,
      changedAtMs,
      removed,
      ...otherFields
    } = member ?? {};
    const valid =
      typeof name === 'string' &&
      hostNameRule.allows(name) &&
      typeof kind === 'string' &&
      typeof storageAddress === 'string' &&
      parseAddress(storageAddress) !== null &&
      typeof haAddress === 'string' &&
      parseAddress(haAddress) !== null &&
      typeof issuer === 'boolean' &&
      (site === undefined || (typeof site === 'string' && labelRule.allows(site))) &&
      (joinedWith === undefined || typeof joinedWith === 'string') &&
      (changedAtMs === undefined || typeof changedAtMs === 'number') &&
      (otherFields.installation === undefined || isOrdinal(otherFields.installation)) &&
      (otherFields.generation === undefined || isOrdinal(otherFields.generation)) &&
      (removed === undefined || removed === true);
    if (!valid) {
      throw new HoldfastError(
        'bad-request',
        `${JSON.stringify(entry)} is not a valid member entry`,
      );
    }
    return {
      name: name as HostId,
      kind,
      storageAddress,
      haAddress,
      issuer,
      ...definedOf({ site, joinedWith, changedAtMs, removed }),
      ...otherFields,
    };
  });
}

interface MembersFile {
  readonly members: ReadonlyMap<HostId, Member>;
  readonly otherFields: Readonly<Record<string, JsonValue>>;
}

async function load(path: string, file: SmallFile): Promise<MembersFile> {
  try {
    const text = await file.read();
    if (text === null) return { members: new Map(), otherFields: {} };
    const { members, ...otherFields } = JSON.parse(text) as Record<string, JsonValue>;
    return { members: new Map(readMembers(members).map((one) => [one.name, one])), otherFields };
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new HoldfastError('bad-request', `Cannot read ${path}: ${why}`, { cause });
  }
}

function sorted(members: ReadonlyMap<HostId, Member>): Member[] {
  return [...members.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}
