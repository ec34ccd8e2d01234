// The NBD client, for exports on this host. Requests may overlap, and what is read goes from the stream straight into
// its buffer. It does not reconnect: when the stream breaks or the server violates the protocol, all requests fail.

import { HoldfastError } from '../../model/errors.ts';
import { takeBuffer } from '../buffers.ts';
import type { Stream } from '../streams.ts';
import {
  baseAllocation,
  chunkFlagDone,
  chunkType,
  command,
  commandFlag,
  dirtyFlag,
  handshakeFlag,
  info,
  lengths,
  longContext,
  magic,
  nbdError,
  option,
  optionReply,
  transmissionFlag,
} from './wire.ts';

export interface NbdOptions {
  readonly exportName: string;
  /** The metadata context for `blockStatus`. */
  readonly context?: string | undefined;
  /** Asks for each read in one chunk. QEMU's server otherwise answers a read error by closing the connection. */
  readonly isUnfragmented?: boolean | undefined;
  /** Words a failure. `what` continues "The export ...". `errno` is the server's; null if the connection has failed. */
  readonly errorOf?: (what: string, errno: number | null) => Error;
}

interface Extent {
  readonly length: number;
  readonly flags: number;
}

interface Request {
  readonly offset: number;
  readonly length: number;
  readonly flags?: number;
  /** What a write sends. */
  readonly data?: Uint8Array;
  /** Where a read puts its data. */
  readonly target?: Uint8Array;
}

interface Pending extends Request {
  filledBytes: number;
  errno: number;
  readonly extents: Extent[];
  readonly resolve: (extents: Extent[]) => void;
  readonly reject: (error: Error) => void;
}

type Connection = Pick<Stream, 'write' | 'destroy' | 'handle'>;
/** Yields each buffer that the stream must fill next. */
type Parser<Result = void> = Generator<Uint8Array, Result, void>;

const maxPayloadBytes = 2 ** 24;
/** Without a `longContext`, a long hole is followed with so many requests at once. */
const statusBatches = [4, 16, 64, 256];
const errorBit = 0x8000;
const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export class NbdClient {
  /** Resolves after the handshake. If it rejects, the client is closed. */
  readonly ready: Promise<NbdClient>;
  sizeBytes = 0;
  /** Whether the server has the context that was asked for. */
  hasContext = false;
  readonly #stream: Connection;
  readonly #options: NbdOptions;
  readonly #pending = new Map<number, Pending>();
  readonly #parser = this.#parse();
  #wanted = this.#parser.next().value;
  #settleReady: (error?: Error) => void = () => {};
  #failure: Error | null = null;
  #lastCookie = 0;
  #hasLongContext = false;
  #readFlags = 0;

  constructor(stream: Connection, options: NbdOptions) {
    this.#stream = stream;
    this.#options = options;
    this.ready = new Promise((resolve, reject) => {
      this.#settleReady = (error) => (error === undefined ? resolve(this) : reject(error));
    });
    stream.handle({
      space: () => this.#wanted,
      data: (bytes) => this.#receive(bytes),
      drained() {},
      closed: () => this.close(),
    });
  }

  /** The caller gets one reference to the bytes (`ports/buffers.ts`). */
  async read(offset: number, length: number): Promise<Uint8Array> {
    // Chunks that overlap would leave a gap, which must not show another disk's data.
    const target = takeBuffer(length).fill(0);
    await this.readInto(offset, target);
    return target;
  }

  async readInto(offset: number, target: Uint8Array): Promise<void> {
    await this.#request(command.read, {
      offset,
      length: target.length,
      flags: this.#readFlags,
      target,
    });
  }

  /** `data` must not change until this has resolved. */
  async write(offset: number, data: Uint8Array): Promise<void> {
    await this.#request(command.write, { offset, length: data.length, data });
  }

  async writeZeros(offset: number, length: number): Promise<void> {
    await this.#request(command.writeZeroes, { offset, length });
  }

  async flush(): Promise<void> {
    await this.#request(command.flush, { offset: 0, length: 0 });
  }

  /** The extents begin at `offset`, and may cover less or more than `length`. */
  async blockStatus(offset: number, length: number): Promise<Extent[]> {
    const extents = await this.#status(offset, length, 0);
    if (extents.length > 0 && extents.every((extent) => extent.length > 0)) return extents;
    throw this.#error('has sent an empty block status');
  }

  /** How many bytes from `offset` on are known to be zeros. Only the context `baseAllocation` tells. */
  async zeroBytes(offset: number, length: number): Promise<number> {
    if (!this.hasContext || this.#options.context !== baseAllocation.name) return 0;
    const { requestBytes } = longContext;
    let zeros = await this.#firstZeros(offset, length);
    if (this.#hasLongContext || zeros !== requestBytes) return zeros;
    for (const most of statusBatches) {
      const count = Math.min(most, Math.ceil((length - zeros) / requestBytes));
      const starts = Array.from({ length: count }, (_, index) => zeros + index * requestBytes);
      // An error ahead is left to the call that begins there.
      const asked = starts.map((at) => this.#firstZeros(offset + at, length - at).catch(() => 0));
      for (const bytes of await Promise.all(asked)) {
        zeros += bytes;
        if (bytes !== requestBytes) return zeros;
      }
    }
    return zeros;
  }

  async #firstZeros(offset: number, length: number): Promise<number> {
    const [first] = await this.#status(offset, length, commandFlag.reqOne);
    const isZero = first !== undefined && (first.flags & baseAllocation.zero) !== 0;
    return isZero ? Math.min(length, first.length) : 0;
  }

  /** How many bytes from `offset` on are known to be unchanged. The context must be that of a dirty bitmap. */
  async cleanBytes(offset: number, length: number): Promise<number> {
    const [first] = await this.#status(offset, length, commandFlag.reqOne);
    return first === undefined || (first.flags & dirtyFlag) !== 0
      ? 0
      : Math.min(length, first.length);
  }

  /** Requests in progress reject. */
  close(what = 'was closed'): void {
    this.#failure ??= this.#error(what);
    this.#stream.destroy();
    this.#settleReady(this.#failure);
    for (const { reject } of this.#pending.values()) reject(this.#failure);
    this.#pending.clear();
  }

  async #status(offset: number, wanted: number, flags: number): Promise<Extent[]> {
    const length = Math.min(wanted, longContext.requestBytes);
    const extents = await this.#request(command.blockStatus, { offset, length, flags });
    if (!this.#hasLongContext) return extents;
    return extents.map((one) => ({
      length: one.length + (one.flags >>> 16) * 2 ** 32,
      flags: one.flags & 0xffff,
    }));
  }

  #request(type: number, request: Request): Promise<Extent[]> {
    const { offset, length, flags = 0, data } = request;
    return new Promise((resolve, reject) => {
      if (this.#failure !== null) throw this.#failure;
      const pending = { ...request, filledBytes: 0, errno: 0, extents: [], resolve, reject };
      this.#lastCookie = (this.#lastCookie + 1) >>> 0;
      this.#pending.set(this.#lastCookie, pending);
      const place = [Math.floor(offset / 2 ** 32), offset % 2 ** 32, length];
      const header = words(magic.request, flags * 2 ** 16 + type, 0, this.#lastCookie, ...place);
      this.#stream.write(data === undefined ? [header] : [header, data]);
    });
  }

  #receive(bytes: Uint8Array): void {
    const isInPlace =
      bytes.buffer === this.#wanted.buffer && bytes.byteOffset === this.#wanted.byteOffset;
    try {
      for (let at = 0; at < bytes.length && this.#failure === null;) {
        const wanted = this.#wanted;
        const count = Math.min(wanted.length, bytes.length - at);
        if (!isInPlace) wanted.set(bytes.subarray(at, at + count));
        at += count;
        this.#wanted = count < wanted.length ? wanted.subarray(count) : this.#parser.next().value;
      }
    } catch (error) {
      this.close(error instanceof RangeError ? 'has sent a short reply' : (error as Error).message);
    }
  }

  *#parse(): Parser<never> {
    yield* this.#handshake();
    this.#settleReady();
    for (;;) yield* this.#reply();
  }

  *#handshake(): Parser {
    if ((yield* take(18)).getUint32(8) !== magic.option[0]) throw new Error('does not speak NBD');
    const { exportName, context } = this.#options;
    const name = sized(exportName);
    this.#stream.write([words(handshakeFlag.fixedNewstyle | handshakeFlag.noZeroes)]);
    if (context !== undefined && (yield* this.#option(option.structuredReply, [])) !== null) {
      const long = longContext.prefix + context;
      const query = [...name, words(2), ...sized(context), ...sized(long)];
      const [chosen, ...others] = (yield* this.#option(option.setMetaContext, query)) ?? [];
      this.hasContext = chosen !== undefined && others.length === 0;
      this.#hasLongContext = new TextDecoder().decode(chosen).endsWith(long);
    }
    const facts = yield* this.#option(option.go, [...name, new Uint8Array(2)]);
    const described = facts?.find((one) => one.getUint16(0) === info.export);
    if (described === undefined) throw new Error('does not exist');
    this.sizeBytes = Number(described.getBigUint64(2));
    if (this.#options.isUnfragmented && (described.getUint16(10) & transmissionFlag.sendDf) !== 0)
      this.#readFlags = commandFlag.df;
  }

  /** Returns the replies before the acknowledgement; null if the option is refused. */
  *#option(code: number, data: readonly Uint8Array[]): Parser<DataView[] | null> {
    const length = data.reduce((sum, part) => sum + part.length, 0);
    this.#stream.write([words(...magic.option, code, length), ...data]);
    for (const replies: DataView[] = []; ;) {
      const header = yield* take(20);
      const body = yield* take(header.getUint32(16));
      if (header.getUint32(12) === optionReply.ack) return replies;
      if ((header.getUint16(12) & errorBit) !== 0) return null;
      replies.push(body);
    }
  }

  *#reply(): Parser {
    const header = yield* take(lengths.simpleReply);
    const cookie = header.getUint32(12);
    const pending = this.#pending.get(cookie);
    if (pending === undefined) throw new Error('has answered an unknown request');
    const { target } = pending;
    if (header.getUint32(0) === magic.simpleReply) {
      pending.errno = header.getUint32(4);
      if (pending.errno === 0 && target !== undefined && target.length > 0) yield target;
    } else if (header.getUint32(0) === magic.structuredReply) {
      yield* chunk(pending, header.getUint16(6), (yield* take(4)).getUint32(0));
      if ((header.getUint16(4) & chunkFlagDone) === 0) return;
      if (pending.errno === 0 && pending.filledBytes !== (target?.length ?? 0)) {
        throw new Error('has sent an incomplete read');
      }
    } else throw new Error('has sent a malformed reply');
    this.#pending.delete(cookie);
    const { errno } = pending;
    if (errno === 0) pending.resolve(pending.extents);
    else if (errno === nbdError.enospc) pending.reject(this.#error('has no space left', errno));
    else pending.reject(this.#error(`has returned the error ${errno}`, errno));
  }

  #error(what: string, errno: number | null = null): Error {
    const { exportName, errorOf } = this.#options;
    return errorOf?.(what, errno) ?? nbdFailure(`The NBD export ${exportName} ${what}`, errno);
  }
}

/** `errno` is the server's; null if the connection has failed. */
export function nbdFailure(text: string, errno: number | null, hint?: string): HoldfastError {
  const code = errno === nbdError.enospc ? 'disk-full' : 'disk-error';
  const details = errno === nbdError.eio ? ({ kind: 'io-error' } as const) : undefined;
  return new HoldfastError(code, text, { hint, details });
}

/** Whether the server has failed just this request. The built-in store does that only for an unreadable block. */
export function isIoError(error: unknown): boolean {
  return error instanceof HoldfastError && error.details?.kind === 'io-error';
}

/** One chunk of a structured reply. */
function* chunk(pending: Pending, type: number, length: number): Parser {
  const isData = type === chunkType.offsetData;
  const body = yield* take(isData ? 8 : length);
  if ((type & errorBit) !== 0) pending.errno = body.getUint32(0) || nbdError.eio;
  else if (type === chunkType.blockStatus) {
    for (let at = 4; at < length; at += 8) {
      pending.extents.push({ length: body.getUint32(at), flags: body.getUint32(at + 4) });
    }
  } else if (isData || type === chunkType.offsetHole) {
    const at = Number(body.getBigUint64(0)) - pending.offset;
    const count = isData ? length - 8 : body.getUint32(8);
    const part = pending.target?.subarray(at, at + count);
    if (at < 0 || count <= 0 || part?.length !== count) throw new Error('has sent other data');
    pending.filledBytes += count;
    if (isData) yield part;
    else part.fill(0);
  }
}

function* take(length: number): Parser<DataView> {
  if (length > maxPayloadBytes) throw new Error('has sent too long a reply');
  const bytes = new Uint8Array(length);
  if (length > 0) yield bytes;
  return viewOf(bytes);
}

function words(...values: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(4 * values.length);
  const view = viewOf(bytes);
  for (const [index, value] of values.entries()) view.setUint32(4 * index, value);
  return bytes;
}

function sized(text: string): Uint8Array[] {
  const bytes = new TextEncoder().encode(text);
  return [words(bytes.length), bytes];
}
