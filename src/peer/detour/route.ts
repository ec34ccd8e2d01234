// The storage session with one host, and the path that it takes: directly over the storage network, or on a detour
// through the session of the HA network. The way onto a detour ends the session and begins a new one, because frames
// were lost. The way back keeps it. See docs/internals/protocols/detour.md.

import type { HostId } from '../../model/ids.ts';
import type { SessionEnd, Transport, TransportEvents } from '../../ports/transport.ts';
import type { Environment } from '../environment.ts';
import type { TypedPeer } from '../typed-peer.ts';
import {
  type DetourMessages,
  enterMarker,
  idIn,
  markers,
  type Piece,
  smallPingMarker,
} from './messages.ts';
import { Recovery } from './recovery.ts';
import { Tunnel } from './tunnel.ts';

/** Polls come twice per heartbeat interval, and both hosts send in each interval. */
const pollsForSilence = 3;
/** A detour that no failure has caused is reported only if it lasts. */
const lateStartMs = 5000;

export interface RouteContext extends Pick<Environment, 'clock' | 'random'> {
  readonly direct: Transport;
  readonly ha: TypedPeer<DetourMessages>;
  readonly events: TransportEvents;
  /** Whether that host or this one is a witness. */
  readonly isFar: (host: HostId) => boolean;
}

interface Detour {
  readonly ownId: string;
  readonly otherId: string;
  readonly tunnel: Tunnel;
  readonly reportAtMs: number;
  /** This end sends directly again. */
  isReturning: boolean;
  hasOtherLeft: boolean;
  /** Direct frames that wait for the last ones in the tunnel; null until the other end's `enter`. */
  held: Uint8Array[] | null;
}

export class Route {
  readonly host: HostId;
  /** See `detour.direct`. */
  othersDirectForMs: number | null = null;
  readonly #context: RouteContext;
  readonly #recovery = new Recovery();
  /** The session that the layer above knows. */
  #isUp = false;
  /** There has been one since the host was last lost on the HA network. */
  #wasUp = false;
  /** This end's id of a detour that the other end has not accepted yet. */
  #opening: string | null = null;
  #detour: Detour | null = null;
  #directSinceMs = 0;
  #hasHeard = false;
  #silentPolls = 0;

  constructor(host: HostId, context: RouteContext) {
    this.host = host;
    this.#context = context;
  }

  /** Whether frames to the host take the HA network, or are about to. */
  get isDetoured(): boolean {
    return this.#opening !== null || this.#detour?.isReturning === false;
  }

  get isHealing(): boolean {
    return this.isDetoured && this.#recovery.isHealing;
  }

  get isBlackHole(): boolean {
    return this.isDetoured && this.#recovery.isBlackHole;
  }

  isReported(nowMs: number): boolean {
    return this.#detour?.isReturning === false && nowMs >= this.#detour.reportAtMs;
  }

  /** Null: the direct path is not in use, or is silent. */
  directForMs(nowMs: number): number | null {
    return this.#isUp && !this.isDetoured && !this.#isSilent() ? nowMs - this.#directSinceMs : null;
  }

  send(chunks: readonly Uint8Array[], sent?: () => void): boolean {
    if (!this.#isUp) return false;
    if (this.#detour?.isReturning !== false) return this.#sendDirectly(chunks, sent);
    this.#detour.tunnel.send(chunks, sent);
    return true;
  }

  /** `mayOpen`: a new detour is allowed. `isBeat`: true once per heartbeat interval. */
  poll(mayOpen: boolean, isBeat: boolean): void {
    const { ha, clock } = this.#context;
    this.#silentPolls = this.#hasHeard || !ha.isConnected(this.host) ? 0 : this.#silentPolls + 1;
    this.#hasHeard = false;
    const detour = this.#detour;
    if (detour?.isReturning === false) {
      if (this.#silentPolls > pollsForSilence) this.#recovery.interrupted();
      if (this.#silentPolls === 0 && this.#recovery.isComplete(clock.now())) this.#return(detour);
      else if (isBeat) this.#ping();
    } else if (mayOpen && this.#opening === null && this.#isSilent()) {
      ha.send(this.host, 'detour.ask', null);
    }
  }

  // ---- the storage network

  directUp(): void {
    if (this.#opening !== null) return;
    if (this.#detour === null) {
      this.#hasHeard = true;
      this.#directSinceMs = this.#context.clock.now();
      return this.#up();
    }
    this.#recovery.sessionUp();
    this.#ping();
  }

  directDown(end: SessionEnd): void {
    if (this.#opening !== null) return;
    if (this.#detour === null) this.#down(end);
    else if (this.#detour.isReturning) this.#open();
    else if (end === 'silent') this.#recovery.sessionLost();
    else this.#recovery.interrupted();
  }

  directFrame(frame: Uint8Array): void {
    if (this.#opening !== null) return;
    const detour = this.#detour;
    if (detour !== null) return this.#besideDetour(detour, frame);
    const [first] = frame;
    this.#hasHeard = true;
    // The other end still has a detour that this one has lost, so its frames belong to an earlier session.
    if (first === markers.ping || first === markers.enter) this.abort('silent');
    else if (first !== markers.alive) this.#deliver(frame);
  }

  #besideDetour(detour: Detour, frame: Uint8Array): void {
    const [first] = frame;
    if (detour.held !== null) {
      this.#hasHeard = true;
      if (first !== markers.alive) detour.held.push(frame);
    } else if (first === markers.ping) {
      this.#hasHeard = true;
      this.#recovery.pinged(this.#context.clock.now());
    } else if (first === markers.enter && idIn(frame) === detour.ownId) {
      detour.held = [];
      this.#return(detour);
    }
  }

  // ---- the HA network

  /** The host has answered on the HA network, after it has sent a marker on the storage network. */
  answered(graceMs: number): void {
    const { clock, ha } = this.#context;
    // Deferred, so that a daemon that has stalled first reads what has arrived.
    clock.after(graceMs, () =>
      clock.defer(() => {
        if (!this.isDetoured && this.#isSilent() && ha.isConnected(this.host)) this.#open();
      }),
    );
  }

  opened(otherId: string): void {
    const { ha, random } = this.#context;
    // If both ends open at once, the one with the smaller name is accepted.
    if (this.#opening !== null && ha.self < this.host) return;
    this.#endSession('silent');
    const id = random.id();
    ha.send(this.host, 'detour.accept', { id });
    this.#begin(id, otherId);
  }

  accepted(otherId: string): void {
    if (this.#opening !== null) this.#begin(this.#opening, otherId);
  }

  tunnelled(frame: Uint8Array): void {
    if (this.#detour !== null) this.#deliver(frame);
  }

  piece(piece: Piece, bytes: Uint8Array): void {
    const frame = this.#detour?.tunnel.receive(piece, bytes) ?? null;
    if (frame !== null) this.#deliver(frame);
  }

  acknowledged(pieces: number): void {
    this.#detour?.tunnel.acknowledged(pieces);
  }

  left(): void {
    if (this.#detour === null) return;
    this.#detour.hasOtherLeft = true;
    this.#return(this.#detour);
  }

  haDown(end: SessionEnd): void {
    if (this.#opening !== null || this.#detour !== null) this.abort(end);
    this.#wasUp = false;
  }

  /** Ends the session on both paths. The next direct one is new for both ends. */
  abort(end: SessionEnd): void {
    this.#endSession(end);
    this.#context.direct.reset(this.host);
  }

  // ---- changes of path

  #open(): void {
    this.#endSession('silent');
    this.#opening = this.#context.random.id();
    this.#context.ha.send(this.host, 'detour.open', { id: this.#opening });
  }

  #begin(ownId: string, otherId: string): void {
    const { ha, clock } = this.#context;
    const hasFailed = this.#wasUp;
    this.#opening = null;
    this.#detour = {
      ownId,
      otherId,
      tunnel: new Tunnel(this.host, ha, clock),
      reportAtMs: clock.now() + (hasFailed ? 0 : lateStartMs),
      isReturning: false,
      hasOtherLeft: false,
      held: null,
    };
    this.othersDirectForMs = null;
    this.#recovery.begin(hasFailed, clock.now());
    this.#up();
  }

  /** Takes the next step of the way back. */
  #return(detour: Detour): void {
    const { ha, clock } = this.#context;
    if (!detour.isReturning) {
      detour.isReturning = true;
      this.#directSinceMs = clock.now();
      this.#hasHeard = true;
      const waiting = detour.tunnel.close();
      if (!this.#sendDirectly([enterMarker(detour.otherId)])) return this.#open();
      ha.send(this.host, 'detour.leave', null);
      for (const { bytes, sent } of waiting) this.#sendDirectly([bytes], sent);
    }
    if (!detour.hasOtherLeft || detour.held === null) return;
    this.#detour = null;
    this.#recovery.end(clock.now());
    for (const frame of detour.held) this.#deliver(frame);
  }

  #endSession(end: SessionEnd): void {
    this.#detour?.tunnel.close();
    this.#detour = null;
    this.#opening = null;
    this.#down(end);
  }

  #up(): void {
    this.#isUp = true;
    this.#wasUp = true;
    this.#context.events.up(this.host);
  }

  #down(end: SessionEnd): void {
    if (!this.#isUp) return;
    this.#isUp = false;
    this.#context.events.down(this.host, end);
  }

  #deliver(frame: Uint8Array): void {
    if (this.#isUp) this.#context.events.frame(this.host, frame);
  }

  #ping(): void {
    const { clock, isFar } = this.#context;
    this.#sendDirectly([
      isFar(this.host) ? smallPingMarker : this.#recovery.nextMarker(clock.now()),
    ]);
  }

  #sendDirectly(chunks: readonly Uint8Array[], sent?: () => void): boolean {
    return this.#context.direct.send(this.host, chunks, sent);
  }

  #isSilent(): boolean {
    return !this.#hasHeard && this.#silentPolls >= pollsForSilence;
  }
}
