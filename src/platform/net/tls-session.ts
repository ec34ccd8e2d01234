// One TLS connection to another host: framing, the handshake and idle timeouts, and the send queue. The transport
// decides when a session is up; a session that is closed is never reused.

import type { TLSSocket } from 'node:tls';
import type { HostId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { atTick, type Clock, type Timer } from '../../ports/clock.ts';
import type { SessionEnd } from '../../ports/transport.ts';
import { FrameReader, FrameWriter } from './frame-stream.ts';
import { readSocket } from './socket-input.ts';

export const handshakeTimeoutMs = 1500;
/** Hosts with longer timings than the default also get more time for a handshake. */
export const handshakeTimeoutFor = (idleTimeoutMs: number): number =>
  Math.max(handshakeTimeoutMs, 0.75 * idleTimeoutMs);
/** A peer that responds but reads slowly must not fill this host's memory. */
const maxQueuedBytes = 4 * limits.maxFrameBytes;
/** The most bulk data queued ahead of a later heartbeat: 30 ms at 1 Gbit/s. The backlog behind it is unbounded, because
 * it belongs to guest requests in flight, whose data is in memory anyway. */
const maxAheadBytes = 4 * 1024 * 1024;

/** How a session has failed to come up. `beforeHello`: the other host has rejected this one's certificate, or the dial
 * was out of turn. The two look the same from here. `otherCa`: no trusted CA has signed the other host's.
 * `otherRelease`: the two builds have no feature level in common. */
type DialFailure = 'refused' | 'timedOut' | 'beforeHello' | 'otherCa' | 'otherRelease';

const dialFailures: Readonly<Record<string, DialFailure>> = {
  ECONNREFUSED: 'refused',
  ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL: 'otherRelease',
  SELF_SIGNED_CERT_IN_CHAIN: 'otherCa',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'otherCa',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'otherCa',
  CERT_SIGNATURE_FAILURE: 'otherCa',
};

export interface SessionClose {
  readonly wasUp: boolean;
  readonly reason: string;
  readonly end: SessionEnd;
  readonly dial: DialFailure | undefined;
}

export interface TlsSessionOptions {
  readonly clock: Clock;
  readonly idleTimeoutMs: number;
  /** One end is a witness. The handshake takes three round trips, so it gets twice the time. */
  readonly isFar?: boolean;
  onFrame(session: TlsSession, frame: Uint8Array): void;
  /** Called once, from within `close`. */
  onClose(session: TlsSession, close: SessionClose): void;
}

interface BulkFrame {
  readonly chunks: readonly Uint8Array[];
  readonly sent: () => void;
}

export class TlsSession {
  readonly host: HostId;
  readonly socket: TLSSocket;
  readonly #options: TlsSessionOptions;
  readonly #writer: FrameWriter;
  /** Bulk frames that wait for space in the socket, in order. */
  #backlog: BulkFrame[] = [];
  #state: 'opening' | 'up' | 'closed' = 'opening';
  #lastReceivedAt: number;
  /** The handshake timeout while opening, then the idle timeout. */
  #timer: Timer;

  constructor(host: HostId, socket: TLSSocket, options: TlsSessionOptions) {
    this.host = host;
    this.socket = socket;
    this.#options = options;
    this.#writer = new FrameWriter(socket, () => this.#drainBacklog());
    this.#lastReceivedAt = options.clock.now();
    const timeoutMs = handshakeTimeoutFor(options.idleTimeoutMs) * (options.isFar === true ? 2 : 1);
    this.#timer = options.clock.after(timeoutMs, () =>
      this.close('the handshake timed out', 'silent', 'timedOut'),
    );
    this.#watchSocket();
  }

  get isUp(): boolean {
    return this.#state === 'up';
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** Ends the handshake: from now on only the idle timeout applies. */
  markUp(): void {
    const { clock, idleTimeoutMs } = this.#options;
    this.#state = 'up';
    this.#timer.cancel();
    this.#timer = clock.after(idleTimeoutMs, () => this.#checkIdle());
  }

  /** Writes a frame of the handshake. */
  greet(frame: Uint8Array): void {
    this.#writer.write([frame]);
  }

  /** See `Transport.send`. */
  send(chunks: readonly Uint8Array[], sent?: () => void): boolean {
    if (this.socket.destroyed) return false;
    if (this.#writer.pendingBytes > maxQueuedBytes) {
      // Deferred, because the caller of `send` does not expect a callback from within.
      this.#options.clock.defer(() => this.close('the peer reads too slowly'));
      return false;
    }
    if (sent === undefined) this.#writer.write(chunks);
    else {
      this.#backlog.push({ chunks, sent });
      this.#drainBacklog();
    }
    return true;
  }

  close(reason: string, end: SessionEnd = 'silent', dial?: DialFailure): void {
    if (this.isClosed) return;
    const wasUp = this.isUp;
    this.#state = 'closed';
    this.#timer.cancel();
    this.socket.destroy();
    this.#backlog = [];
    this.#options.onClose(this, { wasUp, reason, end, dial });
  }

  #watchSocket(): void {
    const { socket } = this;
    const reader = new FrameReader(limits.maxFrameBytes);
    const onFrame = (frame: Uint8Array) => {
      this.#options.onFrame(this, frame);
      return !this.isClosed;
    };
    let failure = 'it closed the connection';
    let dial: DialFailure | undefined;
    let end: SessionEnd = 'closed';
    socket.setNoDelay(true);
    readSocket(socket, {
      space: () => reader.space(),
      data: (bytes) => {
        if (this.isClosed) return;
        this.#lastReceivedAt = this.#options.clock.now();
        failure = 'it closed the connection';
        dial = undefined;
        if (!reader.push(bytes, onFrame)) this.close('a frame is too long');
      },
    });
    socket.on('secureConnect', () => {
      failure = 'it closed the connection after the TLS handshake'; // unless its hello arrives
      dial = 'beforeHello';
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      failure = error.message;
      dial = dialFailures[error.code ?? ''];
      if (error.code !== 'ECONNRESET') end = 'silent';
    });
    socket.on('close', () => this.close(failure, end, dial));
  }

  #idleMs(): number {
    return this.#options.clock.now() - this.#lastReceivedAt;
  }

  #checkIdle(): void {
    const { clock, idleTimeoutMs } = this.#options;
    const idleMs = this.#idleMs();
    if (idleMs < idleTimeoutMs / 2) {
      this.#timer = atTick(clock, idleTimeoutMs / 2, () => this.#checkIdle());
      return;
    }
    if (idleMs < idleTimeoutMs) {
      this.#timer = clock.after(idleTimeoutMs - idleMs, () => this.#checkIdle());
      return;
    }
    // If this daemon itself was stalled, the peer's data has arrived and is read in this turn of the event loop.
    clock.defer(() => {
      if (!this.isUp) return;
      if (this.#idleMs() < idleTimeoutMs) return this.#checkIdle();
      this.close(`nothing received for ${Math.round(idleMs)} ms`);
    });
  }

  #drainBacklog(): void {
    while (this.#writer.pendingBytes < maxAheadBytes) {
      const next = this.#backlog.shift();
      if (next === undefined) return;
      this.#writer.write(next.chunks);
      next.sent();
    }
  }
}
