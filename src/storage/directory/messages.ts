// The messages that keep the directories of all hosts equal (sync.ts), collect their tombstones (tombstones.ts), and
// spread the ids that remain of these (forgotten.ts).

import type { Ballot } from '../../model/ballot.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { ForgottenId, ForgottenSet } from '../register/forgotten-ids.ts';
import type { DirectoryEntry } from './directory.ts';

export interface DirectoryMessages {
  /** One-way. These records are committed. */
  'directory.announce': Message<readonly DirectoryEntry[]>;
  /** The payload is the sender's bucket digests, as little-endian 32-bit numbers. */
  'directory.compare': Message<ComparePage | null, CompareAnswer>;
  /** The response has as many of the receiver's entries as fit into one message. */
  'directory.fetch': Message<readonly ObjectId[], readonly DirectoryEntry[]>;
  /** The response lists the objects whose tombstones the receiver no longer needs. */
  'tombstones.confirm': Message<ConfirmRequest, readonly ObjectId[]>;
  /** One-way. All members have confirmed these tombstones. */
  'tombstones.forget': Message<readonly ObjectVersion[]>;
  /** One-way. The digest of the sender's mixed ids; not sent if there are none. */
  'tombstones.offer': Message<string>;
  /** Likewise for the ids of removed VMs. */
  'tombstones.offerVms': Message<string>;
  /** Fetches ids from a host that has offered them. */
  'tombstones.forgotten': Message<ForgottenRequest, ForgottenAnswer>;
}

/** An object and the ballot of its record. */
export type ObjectVersion = readonly [ObjectId, Ballot];

/** Limits a comparison. */
export interface ComparePage {
  /** The first bucket to compare. */
  readonly from: number;
  /** The response ends with the bucket in which it reaches this number of objects. */
  readonly objects: number;
}

/** The first buckets that differ, and what the receiver has in them. */
export interface CompareAnswer {
  readonly buckets: readonly number[];
  readonly ballots: readonly ObjectVersion[];
  /** With a `ComparePage`: the characters of each of those entries. */
  readonly sizes?: readonly number[];
}

export interface ConfirmRequest {
  /** The members as the sender knows them. */
  readonly members: readonly HostId[];
  readonly tombstones: readonly ObjectVersion[];
}

export interface ForgottenRequest {
  readonly set: ForgottenSet;
  /** The sender's digest of each bucket. */
  readonly digests: readonly number[];
  /** The first bucket to compare. */
  readonly from: number;
}

export interface ForgottenAnswer {
  /** The receiver's ids in the first buckets that differ. */
  readonly objects: readonly ForgottenId[];
  /** The bucket to continue with; null: no other one differs. */
  readonly next: number | null;
}

/** Directory entries as opaque JSON, for the messages of modules above the store. */
export function encodeEntries(entries: readonly DirectoryEntry[]): JsonValue {
  return entries as unknown as JsonValue;
}

export function decodeEntries(json: JsonValue): readonly DirectoryEntry[] {
  return json as unknown as readonly DirectoryEntry[];
}
