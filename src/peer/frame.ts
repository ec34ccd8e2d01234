// The wire format between hosts: a frame has a fixed header, a body and a raw payload. The body is JSON that names the
// message's type, or a compact binary form for a few types. The payload (disk data) is never copied into it.
//
// Header, 20 bytes, big-endian: magic u32, version u8, kind u8, form u8, reserved u8, request id u32, body length u32,
// payload length u32. Form 0 is JSON, `[type, body]`. Form 1 has no body and no type, which the caller knows: a reply
// that only reports success, or a `working` keepalive. Forms from 2 on are those of `compact.ts`. TLS protects
// integrity on the wire.

import { HoldfastError } from '../model/errors.ts';
import type { JsonValue } from '../model/json.ts';
import { limits } from '../model/limits.ts';
import {
  formOf,
  forms,
  maxCompactBytes,
  putUint32,
  readCompact,
  uint32At,
  writeCompact,
} from './compact.ts';

/** `working`: the request is being worked on, and will be answered. */
export type FrameKind = 'oneWay' | 'request' | 'reply' | 'failure' | 'working';

export interface Frame {
  readonly kind: FrameKind;
  readonly requestId: number;
  /** Empty for a decoded reply whose body is null: the caller knows what it asked. */
  readonly type: string;
  readonly body: JsonValue;
  readonly payload: Uint8Array;
}

const magic = 0x48464d31; // "HFM1"
const version = 2;
const headerBytes = 20;
const jsonForm = 0;
const nothingForm = 1;
const firstCompactForm = 2;
const kinds: readonly FrameKind[] = ['oneWay', 'request', 'reply', 'failure', 'working'];
const kindCodes: Readonly<Record<FrameKind, number>> = {
  oneWay: 0,
  request: 1,
  reply: 2,
  failure: 3,
  working: 4,
};
const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true });

export const noPayload = new Uint8Array(0);
const nothing = { type: '', body: null } as const;

/** Small frames are cut from slabs, because getting a buffer for each takes longer than filling it (0.5 us of the 1.1
 * us that a heartbeat took). A part of a slab that was given out is never written to again. */
const slabBytes = 64 * 1024;
const maxSlabFrameBytes = 4096;
let slab = new Uint8Array(0);
let slabUsed = 0;
/** Up to this length a loop over the characters is faster than a call of the encoder. */
const maxLoopedChars = 400;

/** Frames that go to several hosts, each with its decoded content once there is one. Several hosts that live in one
 * process get the very same bytes, and these are parsed only once: with 64 hosts parsing was most of the work. What
 * hosts share in this way is frozen. */
const shared = new WeakMap<Uint8Array, Frame | null>();

/** Returns the chunks to send one after the other; the payload is not copied. */
export function encodeFrame(frame: Frame): Uint8Array[] {
  let form = formFor(frame);
  let head = form === jsonForm ? null : encodeShort(form, frame.body);
  if (head === null) {
    form = jsonForm;
    head = encodeJson(frame);
  }
  const bodyLength = head.length - headerBytes;
  const payloadLength = frame.payload.length;
  putUint32(head, 0, magic);
  head[4] = version;
  head[5] = kindCodes[frame.kind];
  head[6] = form;
  head[7] = 0;
  putUint32(head, 8, frame.requestId);
  putUint32(head, 12, bodyLength);
  putUint32(head, 16, payloadLength);
  return payloadLength === 0 ? [head] : [head, frame.payload];
}

/** Like `encodeFrame`, for a frame without payload that goes to several hosts. */
export function encodeForMany(frame: Frame): Uint8Array[] {
  const chunks = encodeFrame(frame);
  shared.set(chunks[0] as Uint8Array, null);
  return chunks;
}

function formFor({ kind, type, body }: Frame): number {
  if (kind === 'reply' || kind === 'working') return body === null ? nothingForm : jsonForm;
  const form = kind === 'request' ? formOf(type) : -1;
  return form < 0 ? jsonForm : form + firstCompactForm;
}

/** Returns the frame with its header left empty, or null if the body does not fit the form. */
function encodeShort(form: number, body: JsonValue): Uint8Array | null {
  const from = reserve(headerBytes + maxCompactBytes);
  const at = from + headerBytes;
  if (form === nothingForm) return take(headerBytes);
  const end = writeCompact(form - firstCompactForm, body, slab, at);
  if (end >= 0) return take(end - from);
  return null;
}

/** Returns the frame in JSON, with its header left empty. */
function encodeJson({ type, body }: Frame): Uint8Array {
  const text = JSON.stringify([type, body]);
  return encodeAscii(text) ?? encodeUtf8(text);
}

/** Like `encodeUtf8`, but returns null if the text is too long or not ASCII. */
function encodeAscii(text: string): Uint8Array | null {
  const { length } = text;
  if (length > maxLoopedChars) return null;
  const at = reserve(headerBytes + length) + headerBytes;
  for (let index = 0; index < length; index += 1) {
    const code = text.charCodeAt(index);
    if (code > 0x7f) return null;
    slab[at + index] = code;
  }
  return take(headerBytes + length);
}

function encodeUtf8(text: string): Uint8Array {
  // Each of the `text.length` code units takes at most three bytes.
  const most = headerBytes + text.length * 3;
  if (most <= maxSlabFrameBytes) {
    const at = reserve(most) + headerBytes;
    return take(headerBytes + encoder.encodeInto(text, slab.subarray(at)).written);
  }
  const body = encoder.encode(text);
  const head = new Uint8Array(headerBytes + body.length);
  head.set(body, headerBytes);
  return head;
}

/** Returns where in the slab there is room for this many bytes. */
function reserve(bytes: number): number {
  if (slab.length - slabUsed < bytes) {
    slab = new Uint8Array(slabBytes);
    slabUsed = 0;
  }
  return slabUsed;
}

function take(bytes: number): Uint8Array {
  const taken = slab.subarray(slabUsed, slabUsed + bytes);
  slabUsed += bytes;
  return taken;
}

/** Throws `bad-request` for anything that is not exactly one frame. */
export function decodeFrame(bytes: Uint8Array): Frame {
  const known = shared.get(bytes);
  if (known !== undefined && known !== null) return known;
  const frame = decode(bytes);
  if (known === null) {
    freeze(frame.body);
    shared.set(bytes, frame);
  }
  return frame;
}

function decode(bytes: Uint8Array): Frame {
  if (bytes.length < headerBytes) throw malformed('shorter than its header');
  if (uint32At(bytes, 0) !== magic) throw malformed('wrong magic number');
  if (bytes[4] !== version) throw malformed(`version ${bytes[4]} is not known`);
  const kind = kinds[bytes[5] as number];
  if (kind === undefined) throw malformed('unknown kind');
  const bodyLength = uint32At(bytes, 12);
  const payloadLength = uint32At(bytes, 16);
  if (headerBytes + bodyLength + payloadLength !== bytes.length) throw malformed('wrong length');
  if (bytes.length > limits.maxFrameBytes) throw malformed('too long');
  const { type, body } = decodeBody(
    bytes[6] as number,
    bytes.subarray(headerBytes, headerBytes + bodyLength),
  );
  const payload = payloadLength === 0 ? noPayload : bytes.subarray(headerBytes + bodyLength);
  return { kind, requestId: uint32At(bytes, 8), type, body, payload };
}

function decodeBody(form: number, bytes: Uint8Array): Pick<Frame, 'type' | 'body'> {
  if (form === jsonForm) return parseJson(bytes);
  if (form === nothingForm && bytes.length === 0) return nothing;
  const type = forms[form - firstCompactForm]?.type;
  const body = type === undefined ? null : readCompact(form - firstCompactForm, bytes, 0);
  if (type === undefined || body === null) throw malformed(`body is not of form ${form}`);
  return { type, body };
}

function freeze(value: JsonValue): void {
  if (typeof value !== 'object' || value === null) return;
  for (const one of Object.values(value)) freeze(one);
  Object.freeze(value);
}

function parseJson(bytes: Uint8Array): Pick<Frame, 'type' | 'body'> {
  let parsed: unknown;
  try {
    parsed = JSON.parse(decoder.decode(bytes));
  } catch (error) {
    throw malformed('body is not JSON', error);
  }
  if (!Array.isArray(parsed) || parsed.length !== 2 || typeof parsed[0] !== 'string') {
    throw malformed('body is not [type, value]');
  }
  return { type: parsed[0], body: parsed[1] as JsonValue };
}

function malformed(why: string, cause?: unknown): HoldfastError {
  return new HoldfastError('bad-request', `Malformed frame: ${why}`, { cause });
}
