// An NBD client, with which the daemon copies between exports on its own host. It does not reconnect: when the stream
// breaks, all requests fail.

import { HoldfastError } from '../../../model/errors.ts';
import { releaseBuffer, takeBuffer } from '../../../ports/buffers.ts';
import type { Stream } from '../../../ports/streams.ts';
import {
  baseAllocation,
  chunkFlagDone,
  chunkType,
  command,
  commandFlag,
  handshakeFlag,
  info,
  lengths,
  magic,
  nbdError,
  option,
  optionReply,
} from './wire.ts';

interface Pending {
  readonly offset: number;
  /** Where a read puts its data. */
  readonly target: Uint8Array | null;
  zeroBytes: number;
  error: number;
  readonly settle: (error: HoldfastError | null) => void;
}

const spaceBytes = 256 * 1024;
const errorBit = 0x8000;
const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export class NbdClient {
  sizeBytes = 0;
  readonly #stream: Stream;
  readonly #name: string;
  /** `isOwn`: the bytes are in a buffer that this client has taken from the pool. */
  readonly #input: { bytes: Uint8Array; readonly isOwn: boolean }[] = [];
  #space: Uint8Array | null = null;
  readonly #pending = new Map<number, Pending>();
  #wake: (() => void) | null = null;
  #failure: HoldfastError | null = null;
  #lastCookie = 0;
  #hasStatus = false;

  constructor(stream: Stream, exportName: string) {
    this.#stream = stream;
    this.#name = exportName;
    stream.handle({
      space: () => (this.#space ??= takeBuffer(spaceBytes)),
      data: (bytes) => {
        const isOwn = bytes.buffer === this.#space?.buffer;
        if (isOwn) this.#space = null;
        this.#input.push({ bytes, isOwn });
        this.#wake?.();
      },
      drained() {},
      closed: () => this.close(),
    });
  }

  async handshake(): Promise<void> {
    await this.#take(18);
    const name = sized(new TextEncoder().encode(this.#name));
    this.#stream.write([words(handshakeFlag.fixedNewstyle | handshakeFlag.noZeroes)]);
    if ((await this.#option(option.structuredReply, [])) !== null) {
      const query = [words(1), ...sized(new TextEncoder().encode(baseAllocation.name))];
      const contexts = await this.#option(option.setMetaContext, [...name, ...query]);
      this.#hasStatus = contexts?.length === 1;
    }
    const facts = await this.#option(option.go, [...name, new Uint8Array(2)]);
    const described = facts?.find((one) => one.getUint16(0) === info.export);
    if (described === undefined) throw this.#error('does not exist');
    this.sizeBytes = Number(described.getBigUint64(2));
    this.#receive().catch(() => this.close());
  }

  /** The caller gets one reference to the bytes (`ports/buffers.ts`). */
  async read(offset: number, length: number): Promise<Uint8Array> {
    const target = takeBuffer(length).fill(0);
    await this.#request(command.read, { offset, length, target });
    return target;
  }

  /** `data` must not change afterwards. */
  async write(offset: number, data: Uint8Array): Promise<void> {
    await this.#request(command.write, { offset, length: data.length, data });
  }

  async flush(): Promise<void> {
    await this.#request(command.flush, { offset: 0, length: 0 });
  }

  /** How many bytes from `offset` on are known to be zeros. */
  async zeroBytes(offset: number, length: number): Promise<number> {
    if (!this.#hasStatus) return 0;
    const flags = commandFlag.reqOne;
    const { zeroBytes } = await this.#request(command.blockStatus, { offset, length, flags });
    return Math.min(length, zeroBytes);
  }

  /** Requests in progress reject. */
  close(): void {
    this.#failure ??= this.#error('was closed');
    this.#stream.destroy();
    for (const { settle } of this.#pending.values()) settle(this.#failure);
    this.#pending.clear();
    this.#wake?.();
  }

  /** Resolves with the replies before the acknowledgement; null if the option is refused. */
  async #option(code: number, data: readonly Uint8Array[]): Promise<DataView[] | null> {
    const length = data.reduce((sum, part) => sum + part.length, 0);
    this.#stream.write([words(...magic.option, code, length), ...data]);
    for (const replies: DataView[] = []; ; ) {
      const header = await this.#take(20);
      const body = await this.#take(header.getUint32(16));
      if (header.getUint32(12) === optionReply.ack) return replies;
      if ((header.getUint16(12) & errorBit) !== 0) return null;
      replies.push(body);
    }
  }

  #request(
    type: number,
    what: {
      offset: number;
      length: number;
      flags?: number;
      data?: Uint8Array;
      target?: Uint8Array;
    },
  ): Promise<Pending> {
    const { offset, length, flags = 0, data, target = null } = what;
    return new Promise((resolve, reject) => {
      if (this.#failure !== null) throw this.#failure;
      const settle = (error: Error | null) => (error === null ? resolve(pending) : reject(error));
      const pending: Pending = { offset, target, zeroBytes: 0, error: 0, settle };
      this.#lastCookie = (this.#lastCookie + 1) >>> 0;
      this.#pending.set(this.#lastCookie, pending);
      const place = [Math.floor(offset / 2 ** 32), offset % 2 ** 32, length];
      const header = words(magic.request, flags * 2 ** 16 + type, 0, this.#lastCookie, ...place);
      this.#stream.write(data === undefined ? [header] : [header, data]);
    });
  }

  async #receive(): Promise<never> {
    for (;;) {
      const header = await this.#take(lengths.simpleReply);
      const cookie = header.getUint32(12);
      const pending = this.#pending.get(cookie);
      if (pending === undefined) throw this.#error('has answered an unknown request');
      if (header.getUint32(0) === magic.simpleReply) {
        pending.error = header.getUint32(4);
        if (pending.error === 0 && pending.target !== null) await this.#fill(pending.target);
      } else {
        await this.#chunk(pending, header.getUint16(6), (await this.#take(4)).getUint32(0));
        if ((header.getUint16(4) & chunkFlagDone) === 0) continue;
      }
      this.#pending.delete(cookie);
      const { error } = pending;
      if (error === nbdError.enospc) pending.settle(this.#error('has no space left', 'disk-full'));
      else pending.settle(error === 0 ? null : this.#error(`has returned the error ${error}`));
    }
  }

  /** A hole needs nothing: the target is zeros. */
  async #chunk(pending: Pending, type: number, length: number): Promise<void> {
    if (type === chunkType.offsetData) {
      const at = Number((await this.#take(8)).getBigUint64(0)) - pending.offset;
      const part = pending.target?.subarray(at, at + length - 8);
      if (at < 0 || part?.length !== length - 8) throw this.#error('has sent other data');
      return this.#fill(part);
    }
    const body = await this.#take(length);
    if ((type & errorBit) !== 0) pending.error = body.getUint32(0) || nbdError.eio;
    else if (type === chunkType.blockStatus && (body.getUint32(8) & baseAllocation.zero) !== 0) {
      pending.zeroBytes = body.getUint32(4);
    }
  }

  async #take(length: number): Promise<DataView> {
    const bytes = new Uint8Array(length);
    await this.#fill(bytes);
    return viewOf(bytes);
  }

  async #fill(target: Uint8Array): Promise<void> {
    for (let at = 0; at < target.length; ) {
      if (this.#failure !== null) throw this.#failure;
      const next = this.#input[0];
      if (next === undefined) {
        await new Promise<void>((resolve) => (this.#wake = resolve));
        continue;
      }
      const count = Math.min(next.bytes.length, target.length - at);
      target.set(next.bytes.subarray(0, count), at);
      if (count < next.bytes.length) next.bytes = next.bytes.subarray(count);
      else if (this.#input.shift()?.isOwn === true) releaseBuffer(next.bytes);
      at += count;
    }
  }

  #error(what: string, code: 'disk-error' | 'disk-full' = 'disk-error'): HoldfastError {
    return new HoldfastError(code, `The NBD export ${this.#name} ${what}`);
  }
}

function words(...values: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(4 * values.length);
  const view = viewOf(bytes);
  for (const [index, value] of values.entries()) view.setUint32(4 * index, value);
  return bytes;
}

function sized(bytes: Uint8Array): Uint8Array[] {
  return [words(bytes.length), bytes];
}
