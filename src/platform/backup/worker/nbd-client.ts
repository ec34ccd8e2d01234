// A small NBD client for a Unix socket: structured replies, one metadata context, and any number of requests in flight.
// Data that is read goes from the socket straight into the caller's buffer.

import { connect, type Socket } from 'node:net';
import { HoldfastError } from '../../../model/errors.ts';
import type { NbdDisk } from '../../../ports/backup-repositories.ts';

const optionMagic = 0x49484156454f5054n;
const [requestMagic, simpleMagic, structuredMagic] = [0x25609513, 0x67446698, 0x668e33ef];
const options = { go: 7, structuredReplies: 8, setContext: 10 };
const optionReplies = { ack: 1, info: 3, context: 4, firstError: 2 ** 31 };
const commands = { read: 0, write: 1, flush: 3, blockStatus: 7 };
const chunks = { data: 1, hole: 2, status: 5, firstError: 2 ** 15 };
const doneFlag = 1;
const noSpace = 28;
const maxPayloadBytes = 2 ** 24;

interface Extent {
  readonly length: number;
  readonly flags: number;
}

interface Pending {
  readonly offset: number;
  /** For a read. */
  readonly target: Buffer | null;
  filledBytes: number;
  readonly extents: Extent[];
  readonly resolve: (extents: Extent[]) => void;
  readonly reject: (error: Error) => void;
}

/** Yields each buffer that the socket must fill next. */
type Parser<Result = void> = Generator<Buffer, Result, void>;

function* bytes(count: number): Parser<Buffer> {
  if (count > maxPayloadBytes) throw new Error('a reply is too long');
  const buffer = Buffer.allocUnsafe(count);
  if (count > 0) yield buffer;
  return buffer;
}

function uint32(value: number): Buffer {
  const buffer = Buffer.alloc(4);
  buffer.writeUInt32BE(value);
  return buffer;
}

const counted = (text: string): Buffer[] => [uint32(Buffer.byteLength(text)), Buffer.from(text)];

export class NbdClient {
  /** Whether the server has the context that was asked for. */
  hasContext = false;
  readonly #disk: NbdDisk;
  readonly #signal: AbortSignal;
  readonly #pending = new Map<number, Pending>();
  readonly #abort = (): void => this.#fail(this.#signal.reason);
  #socket: Socket | null = null;
  #rejectConnect: (error: Error) => void = () => {};
  #error: Error | null = null;
  #lastCookie = 0;

  constructor(disk: NbdDisk, signal: AbortSignal) {
    this.#disk = disk;
    this.#signal = signal;
  }

  connect(context: string | null): Promise<void> {
    this.#signal.throwIfAborted();
    this.#signal.addEventListener('abort', this.#abort);
    return new Promise((resolve, reject) => {
      this.#rejectConnect = reject;
      const parser = this.#parse(context, resolve);
      let wanted = parser.next().value as Buffer;
      const callback = (count: number): boolean => {
        try {
          wanted = count < wanted.length ? wanted.subarray(count) : (parser.next().value as Buffer);
        } catch (error) {
          this.#fail(error as Error);
        }
        return true;
      };
      const onread = { buffer: () => wanted, callback };
      this.#socket = connect({ path: this.#disk.socketPath, onread })
        .on('error', (error) => this.#fail(error))
        .on('close', () => this.#fail(new Error('the connection was closed')));
    });
  }

  async read(offset: number, target: Buffer): Promise<void> {
    await this.#request(commands.read, offset, target.length, target);
  }

  async write(offset: number, data: Buffer): Promise<void> {
    const done = this.#request(commands.write, offset, data.length);
    if (this.#error === null) this.#socket?.write(data);
    await done;
  }

  async flush(): Promise<void> {
    await this.#request(commands.flush, 0, 0);
  }

  /** The extents begin at `offset`, and may cover less or more than `length`. */
  async blockStatus(offset: number, length: number): Promise<Extent[]> {
    const extents = await this.#request(commands.blockStatus, offset, length);
    if (extents.length > 0 && extents.every((extent) => extent.length > 0)) return extents;
    throw this.#diskError('its block status is empty');
  }

  close(): void {
    this.#fail(new Error('the connection was closed'));
  }

  #request(type: number, offset: number, length: number, target: Buffer | null = null) {
    return new Promise<Extent[]>((resolve, reject) => {
      if (this.#error !== null) throw this.#error;
      const cookie = (this.#lastCookie += 1);
      this.#pending.set(cookie, { offset, target, filledBytes: 0, extents: [], resolve, reject });
      const header = Buffer.alloc(28);
      header.writeUInt32BE(requestMagic);
      header.writeUInt16BE(type, 6);
      header.writeBigUInt64BE(BigInt(cookie), 8);
      header.writeBigUInt64BE(BigInt(offset), 16);
      header.writeUInt32BE(length, 24);
      this.#socket?.write(header);
    });
  }

  #diskError(why: string, code: 'disk-error' | 'disk-full' = 'disk-error'): HoldfastError {
    return new HoldfastError(code, `I/O on ${this.#disk.name} failed: ${why}`, { todo: '' });
  }

  #fail(cause: Error): void {
    this.#error ??= cause instanceof HoldfastError ? cause : this.#diskError(cause.message);
    this.#signal.removeEventListener('abort', this.#abort);
    this.#socket?.destroy();
    this.#rejectConnect(this.#error);
    for (const { reject } of this.#pending.values()) reject(this.#error);
    this.#pending.clear();
  }

  *#parse(context: string | null, onConnected: () => void): Parser {
    if ((yield* bytes(18)).readBigUInt64BE(8) !== optionMagic) throw new Error('it is not NBD');
    this.#socket?.write(uint32(1)); // fixed newstyle
    const name = counted(this.#disk.exportName);
    const isStructured = (yield* this.#option(options.structuredReplies, [])) !== null;
    if (isStructured && context !== null) {
      const query = [...name, uint32(1), ...counted(context)];
      const replies = yield* this.#option(options.setContext, query);
      this.hasContext = replies?.some(({ type }) => type === optionReplies.context) === true;
    }
    const replies = yield* this.#option(options.go, [...name, Buffer.alloc(2)]);
    const info = replies?.find(
      ({ type, data }) => type === optionReplies.info && data.readUInt16BE() === 0,
    );
    if (info === undefined) throw new Error(`there is no export ${this.#disk.exportName}`);
    if (info.data.readBigUInt64BE(2) < this.#disk.sizeBytes) throw new Error('it is too small');
    onConnected();
    for (;;) yield* this.#reply();
  }

  /** Returns the replies before the acknowledgement; null if the server refuses. */
  *#option(option: number, parts: Buffer[]): Parser<{ type: number; data: Buffer }[] | null> {
    const magic = Buffer.alloc(8);
    magic.writeBigUInt64BE(optionMagic);
    const body = Buffer.concat(parts);
    this.#socket?.write(Buffer.concat([magic, uint32(option), uint32(body.length), body]));
    const replies: { type: number; data: Buffer }[] = [];
    for (;;) {
      const header = yield* bytes(20);
      const type = header.readUInt32BE(12);
      const data = yield* bytes(header.readUInt32BE(16));
      if (type === optionReplies.ack) return replies;
      if (type >= optionReplies.firstError) return null;
      replies.push({ type, data });
    }
  }

  *#reply(): Parser {
    const header = yield* bytes(16);
    const cookie = Number(header.readBigUInt64BE(8));
    const pending = this.#pending.get(cookie);
    if (pending === undefined) throw new Error('a reply has no request');
    const { target } = pending;
    if (header.readUInt32BE() === simpleMagic) {
      if (header.readUInt32BE(4) !== 0) throw this.#refusal(header.readUInt32BE(4));
      if (target !== null) yield target;
    } else {
      if (header.readUInt32BE() !== structuredMagic) throw new Error('a reply is malformed');
      yield* this.#chunk(pending, header.readUInt16BE(6), (yield* bytes(4)).readUInt32BE());
      if ((header.readUInt16BE(4) & doneFlag) === 0) return;
      if (pending.filledBytes !== (target?.length ?? 0)) throw new Error('a read is incomplete');
    }
    this.#pending.delete(cookie);
    pending.resolve(pending.extents);
  }

  *#chunk(pending: Pending, type: number, length: number): Parser {
    const payload = yield* bytes(type === chunks.data ? 8 : length);
    if (type >= chunks.firstError) throw this.#refusal(payload.readUInt32BE());
    if (type === chunks.status) {
      for (let at = 4; at < length; at += 8) {
        const extent = { length: payload.readUInt32BE(at), flags: payload.readUInt32BE(at + 4) };
        pending.extents.push(extent);
      }
    }
    if (type !== chunks.data && type !== chunks.hole) return;
    const at = Number(payload.readBigUInt64BE()) - pending.offset;
    const count = type === chunks.data ? length - 8 : payload.readUInt32BE(8);
    const part = pending.target?.subarray(at, at + count);
    if (at < 0 || count <= 0 || part?.length !== count) throw new Error('a read is malformed');
    pending.filledBytes += count;
    if (type === chunks.data) yield part;
    else part.fill(0);
  }

  #refusal(errno: number): HoldfastError {
    if (errno === noSpace) return this.#diskError('no space is left', 'disk-full');
    return this.#diskError(`its NBD server returned error ${errno}`);
  }
}
