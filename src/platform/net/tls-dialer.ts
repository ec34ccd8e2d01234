// The outgoing side of the TLS transport: dials each known host, verifies its certificate, and redials with jittered
// exponential backoff.

import type { TcpNetConnectOpts } from 'node:net';
import { connect, type SecureContext, type TLSSocket } from 'node:tls';
import { parseAddress } from '../../model/address.ts';
import type { HostId } from '../../model/ids.ts';
import { backoffMs, withJitter } from '../../model/primitives/backoff.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import { DialQueue } from './dial-queue.ts';
import { readIdentity } from './identity.ts';
import { createNameLookup } from './name-lookup.ts';
import type { SessionClose, TlsSession } from './tls-session.ts';

/** Timeout of the TCP connect. The kernel of a reachable host answers at once, however busy its daemon is. TCP would
 * retransmit a lost SYN only after a second, and guests would wait that long when the network comes back. */
const connectTimeoutMs = 400;
/** The same if one end is a witness. */
const farConnectTimeoutMs = 900;
/** After this many consecutive failures the other side may dial instead. Its address may have changed while this host
 * was down, or it may not have announced the new one yet. */
const failuresBeforeReversal = 10;
/** From this many refused dials in a row on, the certificate is suspected. Dials on a slow route may be out of turn,
 * and those are refused until the other side has given up its own. */
const suspectRefusals = { inTurn: 3, slow: failuresBeforeReversal + 5 };
const minRedialMs = 100;
const maxRedialMs = 400;
/** Interval between dials of a slow route. Most former hosts never return, but one that is powered on again must learn
 * of its removal before it starts VMs, which takes it more than 2 s. */
const slowRedialMs = 1000;
/** A member whose port is closed has no daemon. Its next daemon calls this host, which then redials at once. So if there
 * are more than a few such members, each of them adds `closedRedialMs` to the interval of all. The same goes
 * for handshakes that time out: repeating many of them at once would prolong the overload that causes it. */
const fewClosed = 4;
const closedRedialMs = 250;
/** The same for a port that has been closed since this daemon started, as while a large cluster is powered on. */
const neverOpenRedialMs = 2000;
/** With more routes than this, dials take turns. A starting daemon makes this many at once. */
const fewRoutes = 8;

/** `inTurn`: this host should dial. `outOfTurn`: the other one should. `former`: the other one was removed. */
type RouteKind = 'inTurn' | 'outOfTurn' | 'former';

export interface TlsDialerOptions {
  readonly network: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly protocols: string[];
  secureContext(): SecureContext;
  /** Whether a session with the host is up, whichever side dialled. */
  isConnected(host: HostId): boolean;
  isStopped(): boolean;
  /** Whether that host or this one is a witness. */
  isFar(host: HostId): boolean;
  openSession(host: HostId, socket: TLSSocket): TlsSession;
}

/** A host that this one dials. */
interface Route {
  readonly host: HostId;
  readonly address: string;
  /** Dialled rarely, and only while there is no session: the host was removed, or is the side that should dial. */
  readonly isSlow: boolean;
  readonly isMember: boolean;
  /** The last dial to this member found its port closed, or its daemon unresponsive. */
  isClosed: boolean;
  wasEverOpen: boolean;
  /** By the last dial. */
  hasOtherCa: boolean;
  isQueued: boolean;
  /** A slow route has no timer while the other side's session is up. */
  isParked: boolean;
  failures: number;
  /** Consecutive dials that the host closed after the TLS handshake. */
  refusals: number;
  /** `failures` at the moment when the host dialled in out of turn and was redialled; null if it has not. */
  failuresAtCall: number | null;
  session: TlsSession | null;
  redial: Timer | null;
}

export class TlsDialer {
  readonly #options: TlsDialerOptions;
  readonly #routes = new Map<HostId, Route>();
  readonly #queue: DialQueue;
  readonly #lookup = createNameLookup();

  constructor(options: TlsDialerOptions) {
    this.#options = options;
    this.#queue = new DialQueue(options.clock);
  }

  hosts(): Iterable<HostId> {
    return this.#routes.keys();
  }

  /** Starts dialling the host, unless it has a route already. */
  add(host: HostId, address: string, kind: RouteKind): void {
    if (this.#routes.has(host)) return;
    const isSlow = kind !== 'inTurn';
    const route: Route = {
      host,
      address,
      isSlow,
      isMember: kind !== 'former',
      isClosed: false,
      wasEverOpen: false,
      hasOtherCa: false,
      isQueued: false,
      isParked: false,
      failures: 0,
      refusals: 0,
      failuresAtCall: null,
      session: null,
      redial: null,
    };
    this.#routes.set(host, route);
    if (isSlow) this.#dialLater(route, slowRedialMs);
    else this.#dial(route);
  }

  /** Stops dialling the host, and closes the session that was dialled. */
  remove(host: HostId, reason: string): void {
    const route = this.#routes.get(host);
    this.#routes.delete(host);
    route?.redial?.cancel();
    route?.session?.close(reason);
  }

  presentsOtherCa(host: HostId): boolean {
    return this.#routes.get(host)?.hasOtherCa === true && !this.#options.isConnected(host);
  }

  hasDialled(session: TlsSession): boolean {
    return this.#routes.get(session.host)?.session === session;
  }

  /** Whether a dial has failed even after the host itself reached this one. */
  hasFailedSinceCall(host: HostId): boolean {
    const { failures = 0, failuresAtCall = null } = this.#routes.get(host) ?? {};
    return failuresAtCall !== null && failures > failuresAtCall;
  }

  /** The host dialled in out of turn. If dials to it have been failing, the network may be back: redial now. */
  onCall(host: HostId): void {
    const route = this.#routes.get(host);
    if (route === undefined) return;
    if (route.failures < failuresBeforeReversal || route.failuresAtCall !== null) {
      if (!route.isClosed || route.session !== null || this.#options.isConnected(host)) return;
      route.redial?.cancel();
      return this.#dial(route);
    }
    route.session?.close('redialling');
    route.redial?.cancel();
    route.failuresAtCall = route.failures;
    this.#dial(route);
  }

  onSessionUp(host: HostId): void {
    const route = this.#routes.get(host);
    if (route === undefined) return;
    route.isClosed = false;
    route.wasEverOpen = true;
    route.hasOtherCa = false;
    route.failures = 0;
    route.refusals = 0;
    route.failuresAtCall = null;
  }

  /** Redials if this host had dialled the session, or if its route was parked for it. */
  onSessionClosed(session: TlsSession, close: SessionClose): void {
    const { wasUp, dial } = close;
    const route = this.#routes.get(session.host);
    if (route?.isParked === true && wasUp) {
      route.isParked = false;
      this.#dialLater(route, slowRedialMs / 2);
    }
    if (route?.session !== session) return;
    route.session = null;
    if (this.#options.isStopped()) return;
    if (!wasUp) this.#logFailure(route, close);
    route.hasOtherCa = dial === 'otherCa';
    const delayMs = backoffMs({ minMs: minRedialMs, maxMs: maxRedialMs }, route.failures);
    route.failures += 1;
    route.isClosed = route.isMember && (dial === 'refused' || dial === 'timedOut');
    const closed = route.isClosed
      ? [...this.#routes.values()].filter((it) => it.isClosed).length
      : 0;
    route.wasEverOpen ||= dial !== 'refused';
    const eachMs = route.wasEverOpen ? closedRedialMs : neverOpenRedialMs;
    if (closed > fewClosed) this.#dialLater(route, closed * eachMs);
    else this.#dialLater(route, route.isSlow ? slowRedialMs : delayMs);
  }

  #logFailure(route: Route, { reason, dial }: SessionClose): void {
    const { network, log } = this.#options;
    const fields = { network, host: route.host };
    const cause = dial === 'otherRelease' ? 'its release supports other feature levels' : reason;
    const message = `cannot reach ${route.host} at ${route.address}: ${cause}`;
    route.refusals = dial === 'beforeHello' ? route.refusals + 1 : 0;
    if (dial === 'otherCa' && !route.hasOtherCa) {
      log.warn(
        `${message}; it presents another CA, so one of the two may have missed a rotation`,
        fields,
      );
    } else if (route.refusals === suspectRefusals[route.isSlow ? 'slow' : 'inTurn']) {
      const why = 'it may not accept the certificate of this host, and its log has the reason';
      log.warn(`${message}, ${route.refusals} times in a row; ${why}`, fields);
    } else if (route.failures === 0 && route.refusals === 0) log.warn(message, fields);
    else log.debug(message, fields);
  }

  #dial(route: Route): void {
    if (route.isQueued) return;
    if (this.#routes.size <= fewRoutes) return void this.#dialNow(route);
    route.isQueued = true;
    this.#queue.add(() => {
      route.isQueued = false;
      return this.#routes.get(route.host) === route ? this.#dialNow(route) : null;
    });
  }

  #dialNow(route: Route): TLSSocket | null {
    const { network, clock, log, isConnected, openSession } = this.#options;
    route.isParked = route.isSlow && isConnected(route.host);
    if (route.isParked) return null;
    const target = parseAddress(route.address);
    if (target === null) {
      log.error(`${route.address} is not an address`, { network });
      return null;
    }
    const socket = this.#connect(route, target);
    const session = openSession(route.host, socket);
    // Deferred: a busy daemon may not have seen yet that it is connected.
    const timeout = clock.after(this.#connectTimeoutMs(route), () =>
      clock.defer(() => socket.connecting && session.close('the connection timed out')),
    );
    socket.once('connect', () => timeout.cancel());
    socket.once('close', () => timeout.cancel());
    route.session = session;
    return socket;
  }

  #connectTimeoutMs({ host }: Route): number {
    return this.#options.isFar(host) ? farConnectTimeoutMs : connectTimeoutMs;
  }

  #connect(route: Route, target: { host: string; port: number }): TLSSocket {
    const tcp: TcpNetConnectOpts = {
      ...target,
      lookup: this.#lookup,
      // A name may resolve to a second address, which needs its share of the timeout.
      autoSelectFamilyAttemptTimeout: this.#connectTimeoutMs(route) / 2,
    };
    return connect({
      ...tcp,
      secureContext: this.#options.secureContext(),
      minVersion: 'TLSv1.3',
      ALPNProtocols: this.#options.protocols,
      servername: route.host,
      checkServerIdentity: (_, certificate) => {
        const identity = readIdentity(certificate);
        if (identity?.role === 'host' && identity.name === route.host) return undefined;
        return new Error(`the certificate at ${route.address} is not that of ${route.host}`);
      },
    });
  }

  #dialLater(route: Route, withinMs: number): void {
    const { clock, random } = this.#options;
    route.redial = clock.after(withJitter(withinMs, random), () => this.#dial(route));
  }
}
