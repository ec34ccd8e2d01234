// Parses what a client sends: bytes in, events out. The parser is a synchronous state machine. Its caller pushes the
// bytes that have arrived and asks for the next event as long as it can take more work; that is all there is to
// back-pressure. The result does not depend on how the bytes were cut into chunks. (NBD protocol document,
// doc/proto.md; the fixed newstyle handshake only.)
//
// Requests are *not* carried out here. The parser only knows the size and mode of the export, to refuse requests that
// can never succeed.

import { takeBuffer } from '../../../ports/buffers.ts';
import {
  blockSizes,
  command,
  commandFlag,
  handshakeFlag,
  lengths,
  magic,
  maxOptionBytes,
  maxOptions,
  maxSkippedOptionBytes,
  type NbdExport,
  nbdError,
  option,
  optionReply,
} from '../../../ports/nbd/wire.ts';
import { type Agreement, answerOption, greeting, refuseOption } from './handshake.ts';
import { Intake } from './input-buffer.ts';

/** Holds the requests that arrive together. What it gets of the data of a write is copied from there. */
const scratchBytes = 128 * 1024;
/** From this size on, the rest of a write's data is received in its place, although that takes a read of its own. */
const minDirectBytes = 32 * 1024;
const noData = new Uint8Array(0);

/** What the parser waits for. */
type State =
  /** The client's answer to the greeting. */
  | 'clientFlags'
  /** The header of an option. */
  | 'option'
  /** The rest of an option whose header has been read. */
  | 'optionData'
  /** The header of a request. */
  | 'request'
  /** The data of a write, which is put into one buffer. */
  | 'payload'
  /** Bytes of something that was refused; they are skipped. */
  | 'skip'
  /** Nothing more, but the end still has to be reported: the client broke off the handshake. */
  | 'goodbye'
  /** Nothing more: the client said goodbye, or broke the protocol. */
  | 'ended';

/** A request. All have the same shape, because there are a hundred thousand of them per second. */
export interface NbdRequest {
  readonly kind: 'request';
  readonly command: number;
  readonly cookieHigh: number;
  readonly cookieLow: number;
  readonly offset: number;
  readonly length: number;
  readonly fua: boolean;
  /** The flags as they came, see `commandFlag`. */
  readonly flags: number;
  /** The data of a write, with one reference for the receiver of the event; null for all other commands. */
  readonly bytes: Uint8Array | null;
  /** The NBD error with which the request is refused; 0 if it is not refused. */
  readonly refusal: number;
}

export type NbdEvent =
  | NbdRequest
  /** A part of the handshake, to be sent as it is. */
  | { readonly kind: 'answer'; readonly bytes: Uint8Array }
  /** The client said goodbye: answer the requests in progress, then close. */
  | { readonly kind: 'end' }
  /** The client cannot be understood or served: close at once. */
  | { readonly kind: 'violation'; readonly reason: string };

/** All that another parser needs to continue between two requests. */
export interface ParserState {
  readonly agreement: Agreement;
  readonly backlog: Uint8Array;
}

export class NbdProtocol {
  readonly #disk: NbdExport;
  readonly #intake = new Intake();
  readonly #agreement: Agreement = {
    structured: false,
    allocationOf: null,
    noZeroes: false,
  };
  #state: State = 'clientFlags';
  #greeted = false;
  #hasEntered = false;
  #options = 0;
  #optionCode = 0;
  #optionLength = 0;
  #skip = 0;
  #afterSkip: State = 'request';
  /** The write whose data is arriving. */
  #write: NbdRequest | null = null;
  #filled = 0;
  #scratch: Uint8Array | null = null;
  /** The next bytes arrive in their place in the buffer of the write. */
  #isDirect = false;

  constructor(disk: NbdExport, resumed?: ParserState) {
    this.#disk = disk;
    if (resumed === undefined) return;
    Object.assign(this.#agreement, resumed.agreement);
    this.#intake.push(resumed.backlog);
    this.#state = 'request';
    this.#greeted = this.#hasEntered = true;
  }

  get isBetweenRequests(): boolean {
    return this.#state === 'request';
  }

  /** Ends this parser, which must be between requests. */
  detach(): ParserState {
    const backlog = new Uint8Array(this.#intake.available);
    this.#intake.fill(backlog, 0);
    this.#stop();
    return { agreement: this.#agreement, backlog };
  }

  /** Whether the client agreed to structured replies. */
  get structured(): boolean {
    return this.#agreement.structured;
  }

  /** Whether the handshake is over, so that the client may send requests. */
  get hasEntered(): boolean {
    return this.#hasEntered;
  }

  /** Block status is that of the dirty bitmap. */
  get wantsChanges(): boolean {
    return this.#agreement.wantsChanges === true;
  }

  get hasLongContext(): boolean {
    return this.#agreement.isLong === true;
  }

  /** Number of bytes that were pushed and not parsed yet. */
  get backlogBytes(): number {
    return this.#intake.available;
  }

  /** Where the bytes of the next `push` must have been received, if this is called. */
  space(): Uint8Array {
    const bytes = this.#write?.bytes ?? null;
    const isNext = bytes !== null && this.#intake.available === 0;
    this.#isDirect = isNext && bytes.length - this.#filled >= minDirectBytes;
    if (isNext && this.#isDirect) return bytes.subarray(this.#filled);
    this.#intake.detachNewest();
    this.#scratch ??= new Uint8Array(scratchBytes);
    return this.#scratch;
  }

  push(chunk: Uint8Array): void {
    if (this.#isDirect) this.#filled += chunk.length;
    else if (this.#state !== 'ended') this.#intake.push(chunk);
    this.#isDirect = false;
  }

  /** Returns the next event, or null if more bytes are needed. */
  next(): NbdEvent | null {
    if (!this.#greeted) {
      this.#greeted = true;
      return { kind: 'answer', bytes: greeting() };
    }
    for (;;) {
      const before = this.#state;
      const event = this.#step();
      if (event !== null) return event;
      if (this.#state === before) return null;
    }
  }

  /** Handles one message or one change of state. Null without a change of state means that more bytes are needed. */
  #step(): NbdEvent | null {
    switch (this.#state) {
      case 'clientFlags':
        return this.#clientFlags();
      case 'option':
        return this.#option();
      case 'optionData':
        return this.#optionData();
      case 'request':
        return this.#request();
      case 'payload':
        return this.#collect();
      case 'skip':
        this.#skip -= this.#intake.skip(this.#skip);
        if (this.#skip === 0) this.#state = this.#afterSkip;
        return null;
      case 'goodbye':
        return this.#end();
      case 'ended':
        return null;
    }
  }

  #clientFlags(): NbdEvent | null {
    if (!this.#intake.gather(lengths.clientFlags)) return null;
    const flags = this.#intake.u32(0);
    if ((flags & ~(handshakeFlag.fixedNewstyle | handshakeFlag.noZeroes)) !== 0) {
      return this.#violation(`unknown client flags ${hex(flags)}`);
    }
    this.#intake.skip(lengths.clientFlags);
    this.#agreement.noZeroes = (flags & handshakeFlag.noZeroes) !== 0;
    this.#state = 'option';
    return null;
  }

  #option(): NbdEvent | null {
    if (!this.#intake.gather(lengths.optionHeader)) return null;
    if (this.#intake.u32(0) !== magic.option[0] || this.#intake.u32(4) !== magic.option[1]) {
      return this.#violation(`wrong option magic ${hex(this.#intake.u32(0))}`);
    }
    this.#options += 1;
    if (this.#options > maxOptions) return this.#violation(`more than ${maxOptions} options`);
    const code = this.#intake.u32(8);
    const length = this.#intake.u32(12);
    if (length > maxSkippedOptionBytes) {
      return this.#violation(`option ${code} of ${length} bytes`);
    }
    if (length > maxOptionBytes && code === option.exportName) {
      return this.#violation(`export name of ${length} bytes`);
    }
    this.#intake.skip(lengths.optionHeader);
    if (length > maxOptionBytes) {
      this.#skipThen(length, 'option');
      return { kind: 'answer', bytes: refuseOption(code, optionReply.tooBig, 'too long').bytes };
    }
    this.#optionCode = code;
    this.#optionLength = length;
    this.#state = 'optionData';
    return null;
  }

  #optionData(): NbdEvent | null {
    if (!this.#intake.gather(this.#optionLength)) return null;
    const data = this.#intake.take(this.#optionLength) as Uint8Array;
    const answer = answerOption(this.#optionCode, data, this.#disk, this.#agreement);
    if (typeof answer === 'string') return this.#violation(answer);
    this.#state = answer.next === 'end' ? 'goodbye' : answer.next;
    this.#hasEntered = answer.next === 'request';
    return { kind: 'answer', bytes: answer.bytes };
  }

  #request(): NbdEvent | null {
    if (!this.#intake.gather(lengths.request)) return null;
    if (this.#intake.u32(0) !== magic.request) {
      return this.#violation(`wrong request magic ${hex(this.#intake.u32(0))}`);
    }
    const flags = this.#intake.u16(4);
    const code = this.#intake.u16(6);
    const cookieHigh = this.#intake.u32(8);
    const cookieLow = this.#intake.u32(12);
    const offset = this.#intake.u32(16) * 2 ** 32 + this.#intake.u32(20);
    const length = this.#intake.u32(24);
    if (code === command.write && length > blockSizes.maximum) {
      return this.#violation(`write of ${length} bytes`);
    }
    this.#intake.skip(lengths.request);
    if (code === command.disconnect) return this.#end();

    const refusal = this.#refusal(code, flags, offset, length);
    const writes = code === command.write && refusal === 0;
    const request: NbdRequest = {
      kind: 'request',
      command: code,
      cookieHigh,
      cookieLow,
      offset,
      length,
      fua: (flags & commandFlag.fua) !== 0,
      flags,
      bytes: writes && length > 0 ? takeBuffer(length) : writes ? noData : null,
      refusal,
    };
    if (code === command.write && refusal !== 0) this.#skipThen(length, 'request');
    if (!writes) return request;
    this.#write = request;
    this.#filled = 0;
    this.#state = 'payload';
    return null;
  }

  /** Continues to fill the buffer of a write. */
  #collect(): NbdEvent | null {
    const write = this.#write as NbdRequest;
    this.#filled = this.#intake.fill(write.bytes as Uint8Array, this.#filled);
    if (this.#filled < write.length) return null;
    this.#write = null;
    this.#state = 'request';
    return write;
  }

  /** The error of a request that cannot succeed whatever the device does; 0 if it may succeed. */
  #refusal(code: number, flags: number, offset: number, length: number): number {
    if ((flags & ~(commandFlag.fua | this.#allowedFlags(code))) !== 0) return nbdError.einval;
    const { readOnly, canUnmap, sizeBytes } = this.#disk;
    const beyond = offset > sizeBytes - length;
    switch (code) {
      case command.read:
        return beyond || length > blockSizes.maximum ? nbdError.einval : 0;
      case command.write:
        if (readOnly) return nbdError.eperm;
        return beyond ? nbdError.enospc : 0;
      case command.flush:
        return offset === 0 && length === 0 ? 0 : nbdError.einval;
      case command.trim:
        if (readOnly) return nbdError.eperm;
        // This also holds for a disk that takes all its space: a guest that connected before the disk became thick
        // could not bear an error.
        return beyond ? nbdError.einval : 0;
      case command.writeZeroes:
        if (readOnly) return nbdError.eperm;
        if (beyond) return nbdError.enospc;
        // Zeros that must take space have to be written, which is no faster than if the client wrote them.
        if ((flags & commandFlag.fastZero) === 0) return 0;
        return (flags & commandFlag.noHole) === 0 && canUnmap ? 0 : nbdError.enotsup;
      case command.blockStatus:
        if (this.#agreement.allocationOf === null || length === 0) return nbdError.einval;
        return beyond ? nbdError.einval : 0;
      default:
        return nbdError.einval;
    }
  }

  /** The flags that a command may have besides FUA, which means nothing to commands that do not write. */
  #allowedFlags(code: number): number {
    switch (code) {
      case command.read:
        return this.structured ? commandFlag.df : 0;
      case command.writeZeroes:
        return commandFlag.noHole | commandFlag.fastZero;
      case command.blockStatus:
        return commandFlag.reqOne;
      default:
        return 0;
    }
  }

  #skipThen(count: number, then: State): void {
    this.#skip = count;
    this.#afterSkip = then;
    this.#state = 'skip';
  }

  #end(): NbdEvent {
    this.#stop();
    return { kind: 'end' };
  }

  #violation(reason: string): NbdEvent {
    this.#stop();
    return { kind: 'violation', reason };
  }

  #stop(): void {
    this.#state = 'ended';
    this.#intake.clear();
  }
}

function hex(value: number): string {
  return `0x${value.toString(16).padStart(8, '0')}`;
}
