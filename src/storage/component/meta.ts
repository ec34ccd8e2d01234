// The format of a component's header: its object, the newest fence that it accepted, and the device incarnation under
// which it last had all acknowledged writes. Two checksummed slots are written alternately, so that a torn write leaves
// the older state readable.

import type { ComponentId, ObjectId } from '../../model/ids.ts';
import { crc32 } from '../../model/primitives/crc32.ts';
import type { Fence } from '../../model/record.ts';
import type { Versions } from '../block/messages.ts';
import { damaged } from './damage.ts';

export interface ComponentMeta {
  readonly component: ComponentId;
  readonly object: ObjectId;
  readonly sizeBytes: number;
  /** The sizes that it had before it grew, ascending. They give the layout of the data file. */
  readonly formerSizes?: readonly number[];
  readonly fence: Fence;
  /** `LocalDisk.incarnation` when all acknowledged writes were last there for certain. If the disk has another one now,
   * writes that were not flushed may be lost. Empty: a sync has failed. */
  readonly incarnation: string;
  /** The sequence number of the last slot that a release with a piece log wrote. */
  readonly logSequence?: number;
  /** Format 2 has both of these, and format 1 neither. */
  readonly log?: LogArea;
  readonly proof?: Proof;
  /** The data file has lost blocks, and not all of them are marked as bad yet. */
  readonly isMending?: true;
  /** See `BadBlockList`. */
  readonly badBlocks?: readonly number[];
  /** The ring's records before `start` are retired. With `bytes`, it is in use, and its file must be whole. */
  readonly ring?: { readonly start: number; readonly bytes?: number };
}

/** The checksum log has two segments. They follow the table that the data file had at `afterSizeBytes`. */
export interface LogArea {
  readonly afterSizeBytes: number;
  readonly segmentBytes: number;
}

export interface LogPosition {
  readonly generation: number;
  /** In the generation's segment. */
  readonly offset: number;
  /** The checksum of the record before this position. */
  readonly link: number;
}

/** What the header vouches for: the top of the chain of checksums. */
export interface Proof extends Versions {
  /** The table has all changes before this position. */
  readonly start: LogPosition;
  /** The log was durable up to here, and the summary has this root there. */
  readonly end: LogPosition;
  readonly root: number;
  /** See `BitmapPages.sequence`. */
  readonly marksSequence: number;
}

export type ProvenMeta = ComponentMeta & { readonly log: LogArea; readonly proof: Proof };

export const isProven = (meta: ComponentMeta): meta is ProvenMeta => meta.proof !== undefined;

/** The proof of a table that has nothing in its log. */
export function proofOf(root: number, generation: number, versions?: Versions): Proof {
  const start = { generation, offset: 0, link: 0 };
  const { version = 0, confirmed = 0 } = versions ?? {};
  return { start, end: start, root, version, confirmed, marksSequence: 0 };
}

export const slotBytes = 4096;
const headerBytes = 16;
const magic = 0x48464331; // "HFC1"

/** Encodes one slot: magic, sequence, length, checksum of all the rest, JSON. */
export function encodeSlot(meta: ComponentMeta, sequence: number): Uint8Array {
  const body = new TextEncoder().encode(JSON.stringify(meta));
  const slot = new Uint8Array(slotBytes);
  if (headerBytes + body.length > slotBytes)
    throw new Error('component meta does not fit its slot');
  const view = new DataView(slot.buffer);
  view.setUint32(0, magic);
  view.setUint32(4, sequence);
  view.setUint32(8, body.length);
  slot.set(body, headerBytes);
  view.setUint32(12, checksum(slot, body.length));
  return slot;
}

/** Encodes the slot that follows the one with this sequence number, and says where it goes. */
export function nextSlot(
  meta: ComponentMeta,
  sequence: number,
): { readonly offset: number; readonly bytes: Uint8Array } {
  const next = sequence + 1;
  return {
    offset: (next % 2) * slotBytes,
    bytes: encodeSlot({ ...meta, logSequence: next }, next),
  };
}

export interface Slots {
  readonly meta: ComponentMeta;
  readonly sequence: number;
  /** No release without a piece log has written to the component since the log was stored. Such a release changes the
   * header when it is fenced, before its first write. A damaged slot may have been that change. */
  readonly isLogCurrent: boolean;
}

/** Returns the newer one of the slots that are intact; throws `damaged` if none is. */
export function decodeSlots(bytes: Uint8Array, name: string): Slots {
  const whole = [0, 1]
    .map((index) => decodeSlot(bytes.subarray(index * slotBytes, (index + 1) * slotBytes)))
    .filter((slot) => slot !== null)
    .sort((a, b) => b.sequence - a.sequence);
  const file = `components/${name}.head`;
  if (whole[0] === undefined) throw damaged(file, 'neither copy of its header is intact');
  const { meta, sequence } = whole[0];
  if (whole.some((slot) => slot.meta.component !== name))
    throw damaged(file, 'it belongs to another replica');
  return { meta, sequence, isLogCurrent: whole.length === 2 && meta.logSequence === sequence };
}

function decodeSlot(slot: Uint8Array): { meta: ComponentMeta; sequence: number } | null {
  const view = new DataView(slot.buffer, slot.byteOffset, slot.byteLength);
  const length = view.getUint32(8);
  if (view.getUint32(0) !== magic || headerBytes + length > slotBytes) return null;
  if (view.getUint32(12) !== checksum(slot, length)) return null;
  const text = new TextDecoder().decode(slot.subarray(headerBytes, headerBytes + length));
  return { meta: JSON.parse(text) as ComponentMeta, sequence: view.getUint32(4) };
}

function checksum(slot: Uint8Array, length: number): number {
  return crc32(slot.subarray(headerBytes, headerBytes + length), crc32(slot.subarray(0, 12)));
}
