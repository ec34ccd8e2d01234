// One NBD client: its requests go from the stream to the device, and the results go back in whatever order they come.
// The device may take for ever, because I/O waits while storage is away. So everything that a client can make this host
// hold is counted, and above a limit nothing more is read from the client until answers are out.
//
// A closed connection has no further effects: what the device has begun completes there, and its result is dropped. A
// client that is cut off does not know what became of its unanswered requests and sends them again. That makes it safe
// to disconnect at any time.

import { HoldfastError } from '../../../model/errors.ts';
import type { IoCounters } from '../../../model/monitoring/disk-io.ts';
import { releaseBuffer } from '../../../ports/buffers.ts';
import type { Log } from '../../../ports/log.ts';
import {
  command,
  commandFlag,
  longContext,
  type NbdExport,
  nbdError,
} from '../../../ports/nbd/wire.ts';
import type { Stream } from '../../../ports/streams.ts';
import type { BlockDevice, Extent } from '../../block/block-device.ts';
import { leadingZeros, readExtents, statusScanBytes } from './allocation.ts';
import { NbdProtocol, type NbdRequest, type ParserState } from './protocol.ts';
import { Replies } from './replies.ts';

export const connectionBounds = {
  /** Data of requests in progress and of answers that the client has not taken. One more request may come on top. */
  inFlightBytes: 32 * 1024 * 1024,
  inFlightRequests: 1024,
  /** Data of requests in progress of all clients of the disk. Above this each client has one at most. */
  sharedInFlightBytes: 256 * 1024 * 1024,
  /** Unread input above which a stalled client's stream is paused. */
  backlogBytes: 64 * 1024,
  /** More than a socket holds of what its client has sent: QEMU's takes 2 MiB, and the system counts twice as much. */
  socketBytes: 8 * 1024 * 1024,
  /** Unread input above which a client is dropped, in case its stream does not heed the pause. */
  maxBacklogBytes: 64 * 1024 * 1024,
  /** Size of the answers that are collected before they are handed to the stream. */
  batchBytes: 256 * 1024,
} as const;

const changing = new Set<number>([command.write, command.trim, command.writeZeroes]);

/** A mirror job scans its source in requests of 2 GiB, and asks about 16 MiB at most while it copies. */
const minScanBytes = 2 ** 30;

export interface SharedCounters {
  /** See `NbdServer.setScanned`. */
  isScanned: boolean;
  inFlightBytes: number;
  requests: number;
  readonly io: IoCounters;
}

export interface ConnectionOptions {
  readonly stream: Stream;
  readonly device: BlockDevice;
  readonly disk: NbdExport;
  readonly log: Log;
  readonly onClosed: () => void;
  /** Called before a change that has just been received begins. */
  readonly beforeChange: () => void;
  /** Totals of all clients of the disk. */
  readonly shared: SharedCounters;
  /** Called when the client takes its answers more slowly than they come. */
  readonly onUnsent: () => void;
  /** Set for a client that another thread has served so far. */
  readonly resumed?: ParserState | undefined;
}

export class Connection {
  readonly #stream: Stream;
  readonly #device: BlockDevice;
  readonly #log: Log;
  readonly #onClosed: () => void;
  readonly #onUnsent: () => void;
  readonly #beforeChange: () => void;
  readonly #shared: SharedCounters;
  readonly #protocol: NbdProtocol;
  readonly #replies = new Replies();
  /** The data of the reads in `#replies`. */
  #readData: Uint8Array[] = [];
  /** Changes that wait for those of earlier clients, which may have disconnected: what the device still does for them
   * must not undo these changes. Null once there is no need to wait. */
  #early: NbdRequest[] | null = [];
  /** Number of waits for the device that have not ended. */
  #barriers = 0;
  /** Whether input has arrived since `beforeChange` was last called. */
  #hasNewInput = false;
  #inFlightRequests = 0;
  #inFlightBytes = 0;
  /** Bytes written since the stream said that its peer is slow, taken by now or not; 0 while it does not say so. */
  #unsentBytes = 0;
  #deviceErrors = 0;
  #pumping = false;
  #isHeld = false;
  #paused = false;
  /** How much more than usual is read before the stream is paused. */
  #extraBytes = 0;
  /** The client said goodbye. `#ended` is set once all its answers have been written. */
  #ending = false;
  #ended = false;
  #closed = false;

  constructor(options: ConnectionOptions) {
    this.#stream = options.stream;
    this.#device = options.device;
    this.#log = options.log;
    this.#onClosed = options.onClosed;
    this.#onUnsent = options.onUnsent;
    this.#beforeChange = options.beforeChange;
    this.#shared = options.shared;
    this.#protocol = new NbdProtocol(options.disk, options.resumed);
  }

  get hasEntered(): boolean {
    return this.#protocol.hasEntered;
  }

  /** Bytes of answers that this host holds because the client does not take them. */
  get unsentBytes(): number {
    return this.#stream.unsentBytes;
  }

  /** Number of requests that are not answered yet. */
  get inFlight(): number {
    return this.#inFlightRequests;
  }

  /** Each request that has begun is answered, and the system has taken the answer. */
  get isAtRest(): boolean {
    return this.#protocol.isBetweenRequests && this.inFlight === 0 && this.unsentBytes === 0;
  }

  /** While it is held, no further request begins. */
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.#hasNewInput = true;
    if (!isHeld) this.#pump();
  }

  /** Ends the connection, which must be at rest, and leaves its stream alone. */
  detach(): ParserState {
    this.#close();
    return this.#protocol.detach();
  }

  get stream(): Stream {
    return this.#stream;
  }

  start(): void {
    this.#stream.handle({
      data: (bytes) => this.#received(bytes),
      space: () => this.#protocol.space(),
      drained: () => {
        this.#unsentBytes = 0;
        this.#pump();
      },
      closed: () => this.#close(),
    });
    this.awaitEarlierChanges();
    this.#pump();
  }

  /** Holds this client's further changes back until nothing that the device has begun can land after them. */
  awaitEarlierChanges(): void {
    this.#early ??= [];
    this.#barriers += 1;
    this.#device.settled(() => {
      this.#barriers -= 1;
      if (this.#barriers > 0) return;
      const early = this.#early ?? [];
      this.#early = null;
      for (const request of early) {
        if (this.#closed) this.#finish(request, null, null);
        else this.#change(request);
      }
    });
  }

  /** Disconnects if the client has exited, so that the requests that it has left in its socket never begin. */
  destroyIfGone(): void {
    if (this.#stream.isPeerGone?.() === true) this.destroy();
  }

  /** Called when another client connects: reads on, even if the stream was paused. If this client is gone, the stream
   * tells so only after everything that the client has sent, and nothing of that may begin any more. */
  readOn(): void {
    if (!this.#paused) return;
    this.#extraBytes = this.#protocol.backlogBytes + connectionBounds.socketBytes;
    this.#pauseOrResume();
  }

  /** Disconnects at once. After that nothing of this client reaches the device any more. */
  destroy(): void {
    if (this.#closed) return;
    this.#close();
    this.#stream.destroy();
  }

  #received(bytes: Uint8Array): void {
    if (this.#closed || this.#ending) return;
    this.#protocol.push(bytes);
    this.#hasNewInput = true;
    this.#pump();
    if (this.#protocol.backlogBytes > connectionBounds.maxBacklogBytes) {
      this.drop('more requests than can be held');
    }
  }

  #stalled(): boolean {
    return (
      (this.#isHeld && this.#protocol.isBetweenRequests) ||
      this.#inFlightBytes + this.#unsentBytes >= connectionBounds.inFlightBytes ||
      this.#inFlightRequests >= connectionBounds.inFlightRequests ||
      (this.#inFlightBytes > 0 &&
        this.#shared.inFlightBytes >= connectionBounds.sharedInFlightBytes)
    );
  }

  #hold(bytes: number): void {
    this.#inFlightBytes += bytes;
    this.#shared.inFlightBytes += bytes;
  }

  /** Parses and starts as many requests as the limits allow, then sends the answers that are ready. */
  #pump(): void {
    if (this.#pumping || this.#closed) return;
    this.#pumping = true;
    while (!this.#closed && !this.#stalled()) {
      if (!this.#step()) break;
      if (this.#replies.bytes >= connectionBounds.batchBytes) this.#flush();
    }
    this.#pumping = false;
    if (this.#closed) return;
    this.#flush();
    if (this.#closed) return;
    this.#pauseOrResume();
    if (this.#ending && this.#inFlightRequests === 0 && !this.#ended) {
      this.#ended = true;
      this.#stream.end();
    }
  }

  /** Handles one event of the protocol. Returns false if there is nothing more to do now. */
  #step(): boolean {
    const event = this.#protocol.next();
    if (event === null) return false;
    switch (event.kind) {
      case 'request':
        this.#execute(event);
        return true;
      case 'answer':
        this.#replies.raw(event.bytes);
        return true;
      case 'end':
        this.#ending = true;
        return false;
      case 'violation':
        this.#flush();
        this.drop(event.reason);
        return false;
    }
  }

  #execute(request: NbdRequest): void {
    const structured = this.#protocol.structured;
    if (request.refusal !== 0) return this.#replies.failed(request, request.refusal, structured);
    if (request.length === 0 && request.command !== command.flush) {
      return this.#replies.done(request, structured);
    }
    this.#inFlightRequests += 1;
    this.#shared.requests += 1;
    this.#hold(heldBytes(request));
    if (!changing.has(request.command)) return this.#perform(request);
    if (this.#hasNewInput) this.#beforeChange();
    this.#hasNewInput = false;
    this.#change(request);
  }

  #change(request: NbdRequest): void {
    if (this.#early === null) this.#perform(request);
    else this.#early.push(request);
  }

  #perform(request: NbdRequest): void {
    const finish = (error: HoldfastError | null) => this.#finish(request, error, null);
    const { offset, length, fua } = request;
    switch (request.command) {
      case command.read:
        this.#device.read(offset, length, (error, bytes) => this.#finish(request, error, bytes));
        return;
      case command.write:
        this.#device.write(offset, request.bytes as Uint8Array, fua, finish);
        return;
      case command.trim:
        // This client connected before the disk became thick. Writing zeros all over the range would help nobody.
        if (this.#device.canUnmap) this.#device.zero(offset, length, { unmap: true, fua }, finish);
        else if (fua) this.#device.flush(finish);
        else finish(null);
        return;
      case command.writeZeroes: {
        const unmap = (request.flags & commandFlag.noHole) === 0;
        this.#device.zero(offset, length, { unmap, fua }, finish);
        return;
      }
      case command.blockStatus:
        return this.#answerStatus(request);
      default:
        this.#device.flush(finish);
    }
  }

  #answerStatus(request: NbdRequest): void {
    const { offset } = request;
    const { hasLongContext, wantsChanges } = this.#protocol;
    const isToEnd = hasLongContext && request.length === longContext.requestBytes;
    const length = isToEnd ? this.#device.sizeBytes - offset : request.length;
    const wantsOne = (request.flags & commandFlag.reqOne) !== 0;
    const finish = (error: HoldfastError | null, extents: readonly Extent[]) =>
      this.#finish(request, error, null, extents);
    if (wantsChanges)
      finish(null, this.#device.dirtyBitmap?.extents(offset, length, wantsOne) ?? []);
    else if (this.#device.allocation) this.#device.allocation(offset, length, finish);
    else if (hasLongContext && wantsOne) leadingZeros(this.#device, offset, length, finish);
    else readExtents(this.#device, { offset, length, wantsOne }, finish);
  }

  #hasBareHoles({ length }: NbdRequest): boolean {
    return this.#shared.isScanned && length >= minScanBytes && !this.#protocol.hasLongContext;
  }

  #count(request: NbdRequest): void {
    const { io } = this.#shared;
    if (request.command === command.read) {
      io.reads += 1;
      io.readBytes += request.length;
    } else if (request.command === command.write) {
      io.writes += 1;
      io.writtenBytes += request.length;
    }
  }

  #finish(
    request: NbdRequest,
    failure: HoldfastError | null,
    bytes: Uint8Array | null,
    extents: readonly Extent[] | null = null,
  ): void {
    this.#inFlightRequests -= 1;
    this.#hold(-heldBytes(request));
    if (this.#closed) return;
    const structured = this.#protocol.structured;
    const error = failure ?? wrongLength(request, bytes);
    if (error === null) {
      this.#count(request);
      if (request.bytes !== null) releaseBuffer(request.bytes);
      if (bytes !== null) this.#readData.push(bytes);
      if (extents !== null) this.#replies.extents(request, extents, this.#hasBareHoles(request));
      else if (bytes === null) this.#replies.done(request, structured);
      else this.#replies.data(request, bytes, structured);
    } else if (error.code === 'stopped' || error.code === 'fenced') {
      // The disk is no longer served here. The guest must not take that for a broken disk, so it gets no error.
      this.#log.debug(`disconnected an NBD client: ${error.message}`, { code: error.code });
      return this.destroy();
    } else {
      this.#reportFailure(request, error);
      this.#replies.failed(request, wireError(error), structured, error.message);
    }
    this.#pump();
  }

  /** Logs the first failure at once, and the number of all failures when the client leaves: a guest on a broken disk
   * must not flood the log. */
  #reportFailure(request: NbdRequest, error: HoldfastError): void {
    this.#deviceErrors += 1;
    if (this.#deviceErrors > 1) return;
    const { command: code, offset, length } = request;
    const fields = { code: error.code, command: code, offset, length };
    this.#log.error(`a request of an NBD client failed: ${error.message}`, fields);
  }

  #flush(): void {
    const { bytes } = this.#replies;
    if (bytes === 0) return;
    const fluent = this.#stream.write(this.#replies.take(), this.#takeReadData());
    if (fluent && this.#unsentBytes === 0) return;
    this.#unsentBytes += bytes;
    this.#onUnsent();
  }

  /** Returns the function that releases the data of the answers that are being sent. */
  #takeReadData(): (() => void) | undefined {
    const buffers = this.#readData;
    if (buffers.length === 0) return undefined;
    this.#readData = [];
    return () => {
      for (const bytes of buffers) releaseBuffer(bytes);
    };
  }

  #pauseOrResume(): void {
    const { backlogBytes } = this.#protocol;
    const mostBytes = connectionBounds.backlogBytes + this.#extraBytes;
    const pause = this.#stalled() && backlogBytes >= mostBytes;
    if (pause === this.#paused) return;
    this.#paused = pause;
    if (!pause) return this.#stream.resume();
    this.#stream.pause();
    this.#extraBytes = 0; // it has sent more than a socket holds, so it is not gone
  }

  /** Disconnects because of something that the client does, and logs the reason. */
  drop(reason: string): void {
    this.#log.warn(`dropped an NBD client: ${reason}`);
    this.destroy();
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    if (this.#deviceErrors > 1) {
      this.#log.error('requests of an NBD client failed', { failures: this.#deviceErrors });
    }
    this.#onClosed();
  }
}

/** Bytes that a request in progress makes this host hold. */
function heldBytes({ command: code, length }: NbdRequest): number {
  switch (code) {
    case command.read:
    case command.write:
      return length;
    case command.blockStatus:
      return Math.min(length, statusScanBytes);
    default:
      return 0;
  }
}

/** A reply of another length than the requested one would put the whole stream out of step. */
function wrongLength(request: NbdRequest, bytes: Uint8Array | null): HoldfastError | null {
  if (bytes === null || bytes.length === request.length) return null;
  const text = `the device read ${bytes.length} bytes instead of ${request.length}`;
  return new HoldfastError('disk-error', text);
}

/** The closest of the few errors that the protocol allows. */
function wireError(error: HoldfastError): number {
  if (error.code === 'unreachable') return nbdError.eshutdown;
  return error.code === 'disk-full' ? nbdError.enospc : nbdError.eio;
}
