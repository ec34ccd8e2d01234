// The room in a VM's record. Users cannot take all of it, so operations that have begun can end, and those cannot take the
// rest, so HA can always write what a failover needs.

import { HoldfastError } from '../errors.ts';
import { action, advise } from '../facts/action.ts';
import { limits } from '../limits.ts';
import { ownerText } from '../names.ts';
import { roundSize } from '../quantities.ts';
import type { NamespaceRecord } from '../record.ts';

/** How large a record may grow by what a user adds, and by the steps of operations and backups. */
export const recordRoom = {
  user: limits.maxRecordBytes - 32 * 1024,
  operation: limits.maxRecordBytes - 16 * 1024,
} as const;

export type RecordWriter = keyof typeof recordRoom;

/** A step that adds no more than this is never refused for room, so that a full record can still lose a snapshot or a disk. */
const minorStepBytes = 1024;

const encoder = new TextEncoder();

export const recordBytes = (record: NamespaceRecord): number =>
  encoder.encode(JSON.stringify(record)).length;

/** Returns `next`, or throws if it is too large for this writer. A record that is too large already may shrink, or grow
 * by `minorBytes`. */
export function withinRoom(
  writer: RecordWriter,
  current: NamespaceRecord | null,
  next: NamespaceRecord,
  minorBytes = 0,
): NamespaceRecord {
  if (next === current) return next;
  const bytes = recordBytes(next);
  if (bytes <= recordRoom[writer]) return next;
  if (current !== null && bytes <= recordBytes(current) + minorBytes) return next;
  throw full(writer, next.name, bytes, current === null);
}

/** For a writer that counts the bytes of a record as it grows. */
export function assertRoom(writer: RecordWriter, name: string, bytes: number): void {
  if (bytes > recordRoom[writer]) throw full(writer, name, bytes, false);
}

function full(writer: RecordWriter, name: string, bytes: number, isNew: boolean): HoldfastError {
  const text = `The record of ${ownerText(name)} is full: it would grow to ${bytes} bytes, and the limit is ${roundSize(recordRoom[writer])}`;
  const snapshots = action('GET /v1/vms/:vm/snapshots', { vm: name });
  const hint = advise`Remove metadata, firewall rules or a snapshot first, or purge its items of the recycle bin; ${snapshots} shows the snapshots.`;
  return new HoldfastError('conflict', text, isNew ? {} : { hint });
}

/** `withinRoom` for a change of the definition that an operation needs to end, or a VM to start. */
export function withinRoomOfStep(current: NamespaceRecord, next: NamespaceRecord): NamespaceRecord {
  return withinRoom('operation', current, next, minorStepBytes);
}
