// A simulated network between the hosts. It behaves like TCP, as the port promises: a session delivers its frames in
// order, or breaks. So a lost packet is a late frame that delays all frames behind it. A cut link is silent until both
// ends time out, and what was sent on it is then lost. Links are cut and healed per direction. A frame that is
// too large for a link blocks its direction of the session in the same way, but new sessions can be opened. The sessions
// of a witness have small segments, so no frame is too large for them.

import { sinkPayload } from '../../manager/hosts/qualification/participant/link-meter.ts';
import { supportedLevel } from '../../model/feature-level.ts';
import type { HostId } from '../../model/ids.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import type { SessionEnd, Transport, TransportEvents } from '../../ports/transport.ts';
import type { DataConnection } from '../../ports/workers.ts';
import { probePayload } from '../../storage/link/messages.ts';
import type { SeededRandom } from './random.ts';
import { allocateFromSlab, joinInto } from './slab.ts';
import type { Receiver, VirtualTime } from './time.ts';

export interface NetworkProfile {
  readonly minDelayMs: number;
  readonly maxDelayMs: number;
  /** Probability that a frame must be sent again. */
  loss: number;
  /** Silence after which an end of a session gives it up. */
  readonly giveUpMs: number;
  /** How long after a daemon's start those others call it that are to call. On the real network this takes up to 400 ms
   * (`maxRedialMs`). */
  redialMs: number;
  /** TCP's first retransmission time-out; each further one is twice as long. */
  readonly retransmitMs: number;

  // Faults that TCP excludes, for the tests of protocols that must survive them all the same.
  /** Probability that a frame never arrives. */
  readonly drop: number;
  /** Probability that a frame arrives twice. */
  readonly duplicate: number;
  /** Frames of one session may overtake each other. */
  readonly reorder: boolean;
  /** A frame that runs into a cut link is lost even if its session outlives the cut. */
  readonly dropsWhileCut: boolean;
}

/** A long or narrow line between two hosts. */
export interface Line {
  /** Added in each direction. */
  readonly delayMs: number;
  /** Of each connection, in each direction; absent: frames take no time by their size. */
  readonly bitsPerSecond?: number;
  /** Connections with the same queue share that rate. */
  readonly queue?: { lastSentMs: number };
}

const manners: NetworkProfile = {
  minDelayMs: 0.2,
  maxDelayMs: 0.5,
  loss: 0,
  giveUpMs: 2000,
  redialMs: 0,
  retransmitMs: 200,
  drop: 0,
  duplicate: 0,
  reorder: false,
  dropsWhileCut: false,
};

/** The largest frame that fits into a packet of 1500 bytes, after the headers of IP, TCP and TLS. */
const smallFrameBytes = 1420;

const usualBytesPerSecond = 1.1e9;

/** Removed hosts are called less often, and each time only for a moment: `slowRedialMs` and `reachTimeoutMs` of the
 * real network. */
const formerCallMs = 1400;

/** A program that may be frozen. */
export interface Listener extends Receiver {
  readonly isFrozen: boolean;
}

interface Endpoint {
  readonly host: HostId;
  readonly receiver: Listener;
  /** The highest feature level that its build supports. */
  readonly level: number;
  isAdmitted: (host: HostId, level: number) => boolean;
  isOffline: boolean;
  hasSmallSegments: boolean;
  events: TransportEvents | null;
  peers: ReadonlySet<HostId>;
  former: ReadonlySet<HostId>;
  readonly sessions: Map<HostId, Session>;
}

function newEndpoint(
  host: HostId,
  receiver: Listener,
  level: number,
  isWitness: boolean,
): Endpoint {
  return {
    host,
    receiver,
    level,
    isAdmitted: () => true,
    isOffline: false,
    hasSmallSegments: isWitness,
    events: null,
    peers: new Set(),
    former: new Set(),
    sessions: new Map(),
  };
}

/** One direction of a session. */
interface Direction {
  /** When the last frame under way arrives. No later frame arrives before it, which keeps the order. */
  lastArrivalMs: number;
  /** When the last frame will have entered a line with a rate. */
  lastSentMs: number;
  /** Frames that ran into a cut link and are sent again when it is healed. */
  stuck: Uint8Array[];
  /** The receiving process has been notified of the session. */
  isTold: boolean;
}

class Session {
  readonly a: Endpoint;
  readonly b: Endpoint;
  readonly toA: Direction = { lastArrivalMs: 0, lastSentMs: 0, stuck: [], isTold: false };
  readonly toB: Direction = { lastArrivalMs: 0, lastSentMs: 0, stuck: [], isTold: false };
  /** The ends agree on that when they connect. */
  readonly hasSmallSegments: boolean;
  isBroken = false;

  constructor(a: Endpoint, b: Endpoint) {
    this.hasSmallSegments = a.hasSmallSegments || b.hasSmallSegments;
    this.a = a;
    this.b = b;
  }

  isBetween(a: Endpoint, b: Endpoint): boolean {
    return (this.a === a && this.b === b) || (this.a === b && this.b === a);
  }

  to(host: HostId): Direction {
    return host === this.a.host ? this.toA : this.toB;
  }
}

/** Whether `from` is the one that calls `to`. Of two members, the one with the smaller name calls. A former member is
 * called in the same way, and also by a host that it does not know as a member, because it would never call that
 * host. */
function calls(from: Endpoint, to: Endpoint): boolean {
  const isSmaller = from.host < to.host;
  if (from.peers.has(to.host) && isSmaller) return true;
  return from.former.has(to.host) && (isSmaller || !to.peers.has(from.host));
}

function admitEachOther(a: Endpoint, b: Endpoint): boolean {
  const level = Math.min(a.level, b.level);
  return a.isAdmitted(b.host, level) && b.isAdmitted(a.host, level);
}

export class VirtualNetwork {
  readonly manners: NetworkProfile;
  /** Frames that reached their receiver. */
  delivered = 0;
  readonly #time: VirtualTime;
  /** Sessions with a frozen end, which may time out. */
  readonly #watched = new Set<Session>();
  readonly #random: SeededRandom;
  readonly #endpoints = new Map<HostId, Endpoint>();
  /** From -> to, for links that carry nothing. */
  readonly #cut = new Map<HostId, Set<HostId>>();
  /** From -> to, for links that are slower than the usual. Healing the links does not end that. */
  readonly #lines = new Map<HostId, Map<HostId, Line>>();
  /** Hosts whose own set-up cuts them off. Healing the links does not end that. */
  readonly #unplugged = new Set<HostId>();
  /** Connections between workers. */
  readonly #lanes = new Set<Session>();
  /** Hosts whose workers cannot connect or be connected to, as behind a proxy that passes only TLS. */
  readonly refusesLanes = new Set<HostId>();
  /** By host, for ports that are slower than the usual. Only the frames of bandwidth tests take time by their size. */
  readonly portBytesPerSecond = new Map<HostId, number>();
  /** Of all frames between hosts. */
  sentBytes = 0;
  /** Hosts whose ports drop large frames, in both directions. */
  readonly #blackHoles = new Set<HostId>();

  constructor(time: VirtualTime, random: SeededRandom, changed: Partial<NetworkProfile> = {}) {
    this.#time = time;
    this.#random = random;
    this.manners = { ...manners, ...changed };
  }

  /** The transport of one run of a host's daemon; `receiver` is that run, and `level` what its build supports. */
  attach(host: HostId, receiver: Listener, level = supportedLevel, isWitness = false): Transport {
    const endpoint = newEndpoint(host, receiver, level, isWitness);
    return {
      start: (events) => {
        endpoint.events = events;
        this.#endpoints.set(host, endpoint);
      },
      setPeers: (peers, former = new Map()) => {
        const before = endpoint.peers;
        endpoint.peers = new Set(peers.keys());
        endpoint.former = new Set(former.keys());
        for (const other of before) {
          const session = endpoint.peers.has(other) ? undefined : endpoint.sessions.get(other);
          if (session !== undefined) this.#breakSession(session, 'closed');
        }
        this.#connectAll(endpoint);
      },
      reset: (other) => {
        const session = endpoint.sessions.get(other);
        if (session !== undefined) this.#breakSession(session, 'closed');
      },
      setOffline: (isOffline) => {
        endpoint.isOffline = isOffline;
        if (!isOffline) return this.#connectAll(endpoint);
        for (const session of [...endpoint.sessions.values()])
          this.#breakSession(session, 'closed');
      },
      admit: (isAdmitted) => {
        endpoint.isAdmitted = isAdmitted;
        for (const session of [...endpoint.sessions.values()]) {
          if (!admitEachOther(session.a, session.b)) this.#breakSession(session, 'closed');
        }
      },
      send: (to, chunks, sent) => {
        const session = endpoint.sessions.get(to);
        if (session === undefined || !session.to(host).isTold) return false;
        let isSent = true;
        // A daemon that is frozen while it sends does so when it resumes, on the same session.
        receiver.receive(() => {
          isSent = !session.isBroken && this.#send(session, endpoint, to, chunks);
        });
        sent?.();
        return isSent;
      },
      stop: async () => {
        if (this.#endpoints.get(host) === endpoint) this.detach(host);
      },
    };
  }

  /** Connects two workers at once, and returns their ends. Null: they cannot reach each other. */
  connectWorkers(
    ...ends: [[HostId, Listener], [HostId, Listener]]
  ): [DataConnection, DataConnection] | null {
    const [a, b] = ends.map(([host, receiver]) => newEndpoint(host, receiver, 0, false)) as [
      Endpoint,
      Endpoint,
    ];
    if (!this.#isOpen(a.host, b.host) || b.receiver.isFrozen) return null;
    if (this.refusesLanes.has(a.host) || this.refusesLanes.has(b.host)) return null;
    const session = new Session(a, b);
    session.toA.isTold = true;
    session.toB.isTold = true;
    this.#lanes.add(session);
    return [this.#laneEnd(session, a, b.host), this.#laneEnd(session, b, a.host)];
  }

  get laneCount(): number {
    return this.#lanes.size;
  }

  /** Breaks the connections of a host's workers, and leaves its sessions alone. */
  breakLanes(host: HostId): void {
    for (const lane of this.#lanesOf(host)) this.#breakSession(lane, 'closed');
  }

  #laneEnd(session: Session, end: Endpoint, host: HostId): DataConnection {
    let isClosed = false;
    return {
      host,
      send: (chunks, sent) => {
        if (isClosed) return false;
        end.receiver.receive(
          () => void (session.isBroken || this.#send(session, end, host, chunks)),
        );
        sent?.();
        return true;
      },
      handle(events) {
        end.events = {
          up() {},
          frame: (_from, frame) => void (isClosed || events.frame(frame)),
          down() {
            if (isClosed) return;
            isClosed = true;
            events.closed();
          },
        };
      },
      close: () => {
        end.events?.down(host, 'closed');
        if (this.#isOpen(end.host, host)) this.#breakSession(session, 'closed');
        else this.#time.after(this.#giveUpMs(), () => this.#breakSession(session));
      },
    };
  }

  #lanesOf(host: HostId, other?: HostId): Session[] {
    const has = ({ a, b }: Session, end?: HostId) =>
      end === undefined || a.host === end || b.host === end;
    return [...this.#lanes].filter((lane) => has(lane, host) && has(lane, other));
  }

  /** Ends the sessions of a daemon that is gone: its kernel closes them, or they fall silent (`isSilent`: loss of power),
   * as they do over a cut link. */
  detach(host: HostId, isSilent = false): void {
    const sessions = this.#endpoints.get(host)?.sessions.values() ?? [];
    this.#endpoints.delete(host);
    for (const session of [...sessions, ...this.#lanesOf(host)]) {
      const isHeard = !isSilent && this.#isOpen(session.a.host, session.b.host);
      if (!isHeard) this.#time.after(this.#giveUpMs(), () => this.#breakSession(session));
      else this.#breakSession(session, 'closed');
    }
  }

  cut(from: HostId, to: HostId): void {
    const targets = this.#cut.get(from) ?? new Set();
    this.#cut.set(from, targets.add(to));
    this.#timeOut(from, to);
  }

  #timeOut(from: HostId, to: HostId): void {
    const session = this.#endpoints.get(from)?.sessions.get(to);
    for (const one of [session ?? [], this.#lanesOf(from, to)].flat()) {
      this.#time.after(this.#giveUpMs(), () => {
        if (!this.#isOpen(from, to)) this.#breakSession(one);
      });
    }
  }

  heal(from: HostId, to: HostId): void {
    if (this.#cut.get(from)?.delete(to) === true) this.#resume(from, to);
  }

  setPlugged(host: HostId, isPlugged: boolean): void {
    if (this.#unplugged.has(host) !== isPlugged) return;
    if (isPlugged) this.#unplugged.delete(host);
    else this.#unplugged.add(host);
    for (const other of this.#endpoints.keys()) {
      for (const [from, to] of other === host
        ? []
        : [[host, other] as const, [other, host] as const])
        if (isPlugged) this.#resume(from, to);
        else this.#timeOut(from, to);
    }
  }

  #resume(from: HostId, to: HostId): void {
    if (this.isCut(from, to)) return;
    const session = this.#endpoints.get(from)?.sessions.get(to);
    if (session !== undefined) this.#sendAgain(session, from, to);
    else this.#connectSoon(from, to);
    for (const lane of this.#lanesOf(from, to)) this.#sendAgain(lane, from, to);
  }

  setLine(from: HostId, to: HostId, line: Line): void {
    this.#lines.set(from, (this.#lines.get(from) ?? new Map()).set(to, line));
  }

  dropLargeFrames(host: HostId): void {
    this.#blackHoles.add(host);
  }

  healAll(): void {
    const blackHoles = [...this.#blackHoles];
    this.#blackHoles.clear();
    for (const host of blackHoles) {
      for (const [other, session] of this.#endpoints.get(host)?.sessions ?? []) {
        this.#sendAgain(session, host, other);
        this.#sendAgain(session, other, host);
      }
      for (const lane of this.#lanesOf(host)) {
        this.#sendAgain(lane, lane.a.host, lane.b.host);
        this.#sendAgain(lane, lane.b.host, lane.a.host);
      }
    }
    for (const [from, targets] of this.#cut) for (const to of [...targets]) this.heal(from, to);
  }

  isCut(from: HostId, to: HostId): boolean {
    if (this.#unplugged.size > 0 && (this.#unplugged.has(from) || this.#unplugged.has(to)))
      return true;
    return this.#cut.size > 0 && this.#cut.get(from)?.has(to) === true;
  }

  get isWhole(): boolean {
    const isUncut = [...this.#cut.values()].every((targets) => targets.size === 0);
    return isUncut && this.#blackHoles.size + this.#unplugged.size === 0;
  }

  #isBlackHole({ a, b, hasSmallSegments }: Session): boolean {
    if (this.#blackHoles.size === 0 || hasSmallSegments) return false;
    return this.#blackHoles.has(a.host) || this.#blackHoles.has(b.host);
  }

  #isOpen(a: HostId, b: HostId): boolean {
    return !this.isCut(a, b) && !this.isCut(b, a);
  }

  #giveUpMs(): number {
    return this.manners.giveUpMs * (0.75 + this.#random.next() / 2);
  }

  #connectAll(endpoint: Endpoint): void {
    if (this.#endpoints.get(endpoint.host) !== endpoint) return;
    const { redialMs } = this.manners;
    for (const other of endpoint.peers) {
      if (redialMs === 0 || endpoint.host < other) this.#connect(endpoint.host, other);
      else this.#connectSoon(endpoint.host, other, redialMs);
    }
    for (const other of endpoint.former) this.#connect(endpoint.host, other);
    for (const other of this.#endpoints.values())
      if (other.former.has(endpoint.host))
        this.#connectSoon(endpoint.host, other.host, formerCallMs);
  }

  /** Connects two hosts again after a random delay, which is no longer than the pause between two attempts. */
  #connectSoon(a: HostId, b: HostId, withinMs = this.manners.retransmitMs): void {
    this.#time.after(this.#random.next() * withinMs, () => this.#connect(a, b));
  }

  #connect(hostA: HostId, hostB: HostId): void {
    const a = this.#endpoints.get(hostA);
    const b = this.#endpoints.get(hostB);
    if (a === undefined || b === undefined || a === b) return;
    if (!(calls(a, b) || calls(b, a)) || !this.#isOpen(hostA, hostB)) return;
    if (a.receiver.isFrozen || b.receiver.isFrozen) return this.#connectSoon(hostA, hostB);
    // A session with an earlier run of either host is over when the new run calls.
    for (const old of [a.sessions.get(hostB), b.sessions.get(hostA)]) {
      if (old === undefined) continue;
      if (old.isBetween(a, b)) return;
      this.#breakSession(old);
    }
    if (a.isOffline || b.isOffline || !admitEachOther(a, b)) return;
    const session = new Session(a, b);
    a.sessions.set(hostB, session);
    b.sessions.set(hostA, session);
    this.#tellUp(a, hostB, session);
    this.#tellUp(b, hostA, session);
  }

  #tellUp(endpoint: Endpoint, other: HostId, session: Session): void {
    const tell = () => {
      if (session.isBroken) return;
      session.to(endpoint.host).isTold = true;
      endpoint.events?.up(other);
    };
    this.#time.after(0, tell, endpoint.receiver);
  }

  #breakSession(session: Session, end: SessionEnd = 'silent'): void {
    if (session.isBroken) return;
    session.isBroken = true;
    const { a, b } = session;
    if (a.sessions.get(b.host) === session) a.sessions.delete(b.host);
    if (b.sessions.get(a.host) === session) b.sessions.delete(a.host);
    this.#time.after(0, () => session.toA.isTold && a.events?.down(b.host, end), a.receiver);
    this.#time.after(0, () => session.toB.isTold && b.events?.down(a.host, end), b.receiver);
    if (!this.#lanes.delete(session)) this.#connectSoon(a.host, b.host);
  }

  #send(session: Session, from: Endpoint, to: HostId, chunks: readonly Uint8Array[]): boolean {
    if (chunks[1]?.buffer === sinkPayload.buffer) return this.#sink(session, from.host, to, chunks);
    const frame = chunks.length === 1 ? (chunks[0] as Uint8Array) : concatenate(chunks);
    if (chunks.length > 1) for (const chunk of chunks) releaseBuffer(chunk);
    this.sentBytes += frame.length;
    const delayMs = chunks[1] === probePayload ? this.#probeDelayMs() : this.#delayMs();
    const { giveUpMs, maxDelayMs, drop, duplicate } = this.manners;
    if (drop > 0 && this.#random.chance(drop)) return true;
    if (delayMs > Math.max(giveUpMs, maxDelayMs)) this.#breakSession(session);
    else this.#deliver(session, from.host, to, frame, delayMs);
    if (duplicate > 0 && this.#random.chance(duplicate)) {
      this.#deliver(session, from.host, to, frame.slice(), this.#delayMs());
    }
    return true;
  }

  /** Nobody reads the payload of a bandwidth test, so only its time is simulated. */
  #sink(session: Session, from: HostId, to: HostId, chunks: readonly Uint8Array[]): true {
    const [head, payload] = chunks as [Uint8Array, Uint8Array];
    const rates = [from, to].map((it) => this.portBytesPerSecond.get(it) ?? usualBytesPerSecond);
    this.#lineMs(session.to(to), from, to, payload.length); // the head follows the payload
    const queuedMs = Math.max(this.#delayMs(), session.to(to).lastArrivalMs - this.#time.now());
    const frame = head.fill(0, 16, 20); // the length of the payload
    this.#deliver(
      session,
      from,
      to,
      frame,
      queuedMs + (1000 * payload.length) / Math.min(...rates),
    );
    return true;
  }

  #delayMs(): number {
    const { minDelayMs, maxDelayMs } = this.manners;
    const delayMs = minDelayMs + this.#random.next() * (maxDelayMs - minDelayMs);
    return this.#withLosses(delayMs, this.#random);
  }

  /** Path probes run in the background of every run. They take the least delay and draw from a stream of their own, so
   * that their schedule does not decide the races of other frames. */
  #probeDelayMs(): number {
    return this.#withLosses(this.manners.minDelayMs, this.#random.stream('probes'));
  }

  #withLosses(firstMs: number, random: SeededRandom): number {
    const { loss } = this.manners;
    let delayMs = firstMs;
    let waitMs = this.manners.retransmitMs;
    while (loss > 0 && random.next() < loss) {
      delayMs += waitMs;
      waitMs *= 2;
    }
    return delayMs;
  }

  #deliver(session: Session, from: HostId, to: HostId, frame: Uint8Array, delayMs: number): void {
    const direction = session.to(to);
    const lineMs = this.#lineMs(direction, from, to, frame.length);
    const atMs = Math.max(this.#time.now() + delayMs + lineMs, direction.lastArrivalMs);
    if (!this.manners.reorder) direction.lastArrivalMs = atMs;
    this.#time.at(atMs, this.#arrival(session, from, to, frame));
  }

  /** Queues the bytes on the hosts' line, if they have one, and returns how much later they arrive. */
  #lineMs(direction: Direction, from: HostId, to: HostId, bytes: number): number {
    const line = this.#lines.size === 0 ? undefined : this.#lines.get(from)?.get(to);
    if (line?.bitsPerSecond === undefined) return line?.delayMs ?? 0;
    const nowMs = this.#time.now();
    const sendMs = (8000 * bytes) / line.bitsPerSecond;
    const { queue = direction } = line;
    queue.lastSentMs = Math.max(nowMs, queue.lastSentMs) + sendMs;
    return queue.lastSentMs - nowMs + line.delayMs;
  }

  /** Returns what happens when the frame arrives. */
  #arrival(session: Session, from: HostId, to: HostId, frame: Uint8Array): () => void {
    const direction = session.to(to);
    const receiver = to === session.a.host ? session.a : session.b;
    let hasArrived = false;
    // One function for both the arrival and the reading of a frame, because frames are the most frequent events.
    const proceed = (): void => {
      if (hasArrived) {
        // A frame that waited while its receiver was frozen can still be read if the session has broken since. But a
        // new session discards it.
        if (session.isBroken && receiver.sessions.has(from)) return;
        this.delivered += 1;
        receiver.events?.frame(from, frame);
        return;
      }
      if (session.isBroken) return;
      if (this.isCut(from, to) || direction.stuck.length > 0) {
        if (!this.manners.dropsWhileCut) direction.stuck.push(frame);
        return;
      }
      if (frame.length > smallFrameBytes && this.#isBlackHole(session)) {
        direction.stuck.push(frame);
        this.#time.after(this.#giveUpMs(), () => {
          if (direction.stuck[0] === frame) this.#breakSession(session);
        });
        return;
      }
      hasArrived = true;
      if (receiver.receiver.isFrozen) this.#giveUpIfStill(session, receiver);
      receiver.receiver.receive(proceed);
    };
    return proceed;
  }

  /** Breaks the session if the endpoint stays frozen for too long; frames that have already arrived there are still
   * read. */
  #giveUpIfStill(session: Session, endpoint: Endpoint): void {
    if (this.#watched.has(session)) return;
    this.#watched.add(session);
    this.#time.after(this.#giveUpMs(), () => {
      this.#watched.delete(session);
      if (endpoint.receiver.isFrozen) this.#breakSession(session);
    });
  }

  #sendAgain(session: Session, from: HostId, to: HostId): void {
    this.#time.after(this.#random.next() * this.manners.retransmitMs, () => {
      if (session.isBroken || this.isCut(from, to)) return;
      const direction = session.to(to);
      const frames = direction.stuck;
      direction.stuck = [];
      // Frames that were sent since are still under way, and must not overtake these.
      for (const frame of frames) this.#arrival(session, from, to, frame)();
    });
  }
}

function concatenate(chunks: readonly Uint8Array[]): Uint8Array {
  return joinInto(allocateFromSlab(chunks.reduce((sum, chunk) => sum + chunk.length, 0)), chunks);
}
