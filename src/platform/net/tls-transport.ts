// One network between the hosts, over TLS 1.3. Both sides must present a certificate of the cluster's authority, or the
// handshake fails; only a host's certificate allows a session. In each pair of hosts, the one with the smaller name
// dials and the other accepts, so that there is one session and no tie to break. (A host that does not know the other
// one yet accepts, even if its name is the smaller one.)
//
// In TLS 1.3 a client has finished its handshake before the server has checked its certificate. So the accepting side
// speaks first: a session is up for the dialler when it has read that hello, and for the other side when it has read
// the answer. Frames flow only then. A dial that was given up has carried none, so the newest session with a host may
// always replace the older one.

import { constants } from 'node:crypto';
import type { Socket, TcpNetConnectOpts } from 'node:net';
import { connect, createSecureContext, createServer, type TLSSocket } from 'node:tls';
import { formatAddress, parseAddress } from '../../model/address.ts';
import { HoldfastError } from '../../model/errors.ts';
import { supportedLevel } from '../../model/feature-level.ts';
import type { HostId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import type { SessionEnd, Transport, TransportEvents } from '../../ports/transport.ts';
import { FrameReader, FrameWriter } from './frame-stream.ts';
import { readIdentity, type TlsCredentials } from './identity.ts';
import { type JoinHandler, serveJoin } from './join-channel.ts';
import { levelProtocols, negotiatedLevel } from './level-negotiation.ts';
import { createNameLookup } from './name-lookup.ts';

export interface TlsTransportOptions {
  readonly self: HostId;
  /** `storage` or `HA`, for messages. */
  readonly network: string;
  /** `ADDRESS:PORT`; port 0 takes a free one. */
  readonly address: string;
  readonly credentials: TlsCredentials;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Answers peers that present a join token. Default: they are turned away. */
  readonly onJoin?: JoinHandler;
  /** A session that is silent for this long is broken. The layers above send heartbeats. */
  readonly idleTimeoutMs?: number;
  /** The highest feature level to offer. Default: that of this build. */
  readonly supportedLevel?: number;
}

export interface TlsTransport extends Transport {
  /** Binds the address and resolves to it, with the port that it got. Call it before `start`; until then nobody is
   * served. Rejects with `conflict` if the address is in use. With `mayBeAway`, an address that this machine does not
   * have now is bound as soon as it appears, and the promise resolves to null. */
  listen(options?: { readonly mayBeAway: boolean }): Promise<string | null>;
}

interface Waiting {
  readonly chunks: readonly Uint8Array[];
  readonly sent: () => void;
}

interface Session {
  readonly host: HostId;
  readonly socket: TLSSocket;
  readonly writer: FrameWriter;
  /** Frames that may wait, in their order. */
  waiting: Waiting[];
  state: 'opening' | 'up' | 'broken';
  heardAt: number;
  timer: Timer | null;
}

/** A host that this one dials. */
interface Route {
  readonly host: HostId;
  readonly address: string;
  /** Dialled only now and then, while there is no session: most likely the host is gone for good, or it is the other
   * side that has to dial. */
  readonly isSlow: boolean;
  failures: number;
  /** The number of failures when the host called though it was to be dialled, and was dialled at once; null: it has not
   * called. */
  failuresAtCall: number | null;
  session: Session | null;
  redial: Timer | null;
}

const hello = Buffer.from('holdfast transport 2');
/** Sent instead of the hello to a host that is not admitted. The first release logs that as another protocol; a closed
 * connection would make it suspect its certificate. */
const upgradeRequired = Buffer.from('holdfast upgrade required');
const tooOld = 'its build is older than the feature level of the cluster allows; upgrade it';
const defaultIdleTimeoutMs = 2000;
const connectTimeoutMs = 1500;
/** Time limit for the TCP connection. The kernel of a reachable host answers at once, however busy its daemon is. The
 * system would repeat a lost SYN only after a second, and guests would wait that long when the network comes back. */
const reachTimeoutMs = 400;
/** Errors for an address that is not there now, as that of a network card without a carrier, or for a name that nobody
 * can look up now. */
const awayCodes = ['EADDRNOTAVAIL', 'EAI_AGAIN'];
const listenAgainMs = 1000;
/** After this many failed dials in a row the other side may dial. It may have got another address while this host was
 * away, or may not have announced its new one yet. */
const dialsInVain = 10;
const minRedialMs = 100;
const maxRedialMs = 400;
/** Time between dials of a slow route. Most former hosts are gone for good, but one that is switched on again must
 * hear that it was removed before it starts VMs, which takes it more than 2 s. */
const slowRedialMs = 1000;
/** A peer that answers but reads slowly must not fill this host's memory. */
const maxQueuedBytes = 4 * limits.maxFrameBytes;
/** How much disk data is queued ahead of a heartbeat that comes later: 30 ms on a network of 1 Gbit/s. The rest waits,
 * however much it is: guests have those requests under way, so the data is in memory anyway. */
const maxAheadBytes = 4 * 1024 * 1024;
const maxConnections = 1024;
/** Minimum time between warnings about refused connections, which anybody can cause. */
const refusalLogIntervalMs = 1000;

export function createTlsTransport(options: TlsTransportOptions): TlsTransport {
  const { self, network, credentials, clock, random } = options;
  const log = options.log.child('transport');
  const idleTimeoutMs = options.idleTimeoutMs ?? defaultIdleTimeoutMs;
  const { ca, certificate: cert, key } = credentials;
  const tls = {
    ca,
    cert,
    key,
    minVersion: 'TLSv1.3',
    // No session is ever resumed: each one proves its certificate anew.
    secureOptions: constants.SSL_OP_NO_TICKET,
  } as const;
  const clientContext = createSecureContext(tls);
  const ALPNProtocols = levelProtocols(options.supportedLevel ?? supportedLevel);
  const server = createServer({
    ...tls,
    ...(ALPNProtocols.length > 0 ? { ALPNProtocols } : {}),
    requestCert: true,
    rejectUnauthorized: true,
    handshakeTimeout: connectTimeoutMs,
  });
  server.maxConnections = maxConnections;
  const lookup = createNameLookup();

  let events: TransportEvents | null = null;
  let stopped = false;
  let isAdmitted: (host: HostId, level: number) => boolean = () => true;
  let refusalLoggedAt = Number.NEGATIVE_INFINITY;
  let peers: ReadonlyMap<HostId, string> = new Map();
  let former: ReadonlyMap<HostId, string> = new Map();
  const routes = new Map<HostId, Route>();
  /** The sessions that are up. */
  const sessions = new Map<HostId, Session>();
  /** Every connection, also in its handshake. */
  const sockets = new Set<Socket>();

  server.on('connection', (socket: Socket) => {
    if (events === null || stopped) return void socket.destroy();
    track(socket);
  });
  server.on('tlsClientError', (error, socket) => {
    if (events !== null && !stopped) refuse(socket, error.message);
  });
  server.on('secureConnection', accept);

  function track(socket: Socket): void {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
  }

  function logRefusal(who: string, why: string): void {
    if (clock.now() - refusalLoggedAt < refusalLogIntervalMs) return;
    refusalLoggedAt = clock.now();
    log.warn(`refused a connection from ${who}: ${why}`, { network });
  }

  function refuse(socket: TLSSocket, why: string): void {
    logRefusal(socket.remoteAddress ?? 'a stranger', why);
    socket.destroy();
  }

  const isTooOld = ({ host, socket }: Session) => !isAdmitted(host, negotiatedLevel(socket));

  function accept(socket: TLSSocket): void {
    if (events === null || stopped) return void socket.destroy();
    socket.on('error', () => {}); // `close` follows
    const identity = socket.authorized ? readIdentity(socket.getPeerCertificate()) : null;
    if (identity === null) return refuse(socket, 'its certificate is not one of a host');
    if (identity.role === 'join') {
      if (options.onJoin === undefined) return refuse(socket, 'nobody can join here');
      return serveJoin(socket, identity, options.onJoin, log);
    }
    if (!isAdmitted(identity.name, negotiatedLevel(socket))) {
      logRefusal(identity.name, tooOld);
      return open(identity.name, socket).writer.write([upgradeRequired]);
    }
    // A host that is not known here is accepted: it may know more, such as the cluster's current hosts and their
    // addresses. So is a host that can not be found at the address that is known here.
    const isToBeDialled = identity.name > self && peers.has(identity.name);
    if ((isToBeDialled && !isDialledInVain(identity.name)) || identity.name === self) {
      dialAtOnce(identity.name);
      return refuse(socket, `${identity.name} is to be dialled, not to dial`);
    }
    if (isToBeDialled) {
      const where = `${identity.name} has found this host, which has not found it at ${peers.get(identity.name)}`;
      log.warn(`${where}: other hosts may not either. Is there a firewall?`, { network });
    }
    const session = open(identity.name, socket);
    session.writer.write([hello]);
  }

  /** Whether the host could not be dialled either since it has called. */
  function isDialledInVain(host: HostId): boolean {
    const { failures = 0, failuresAtCall = null } = routes.get(host) ?? {};
    return failuresAtCall !== null && failures > failuresAtCall;
  }

  /** The call of a host that was dialled in vain so far says that the network may be back. */
  function dialAtOnce(host: HostId): void {
    const route = routes.get(host);
    if (route === undefined || route.failures < dialsInVain || route.failuresAtCall !== null)
      return;
    if (route.session !== null) breakUp(route.session, 'it is dialled anew');
    route.redial?.cancel();
    route.failuresAtCall = route.failures;
    dial(route);
  }

  function dial(route: Route): void {
    if (route.isSlow && sessions.has(route.host)) return dialLater(route, slowRedialMs);
    const target = parseAddress(route.address);
    if (target === null) return log.error(`${route.address} is not an address`, { network });
    // A name may have a second address, and that needs its part of the time.
    const where: TcpNetConnectOpts = {
      ...target,
      lookup,
      autoSelectFamilyAttemptTimeout: reachTimeoutMs / 2,
    };
    const socket = connect({
      ...where,
      secureContext: clientContext,
      minVersion: 'TLSv1.3',
      ALPNProtocols,
      servername: route.host,
      checkServerIdentity: (_, certificate) => {
        const identity = readIdentity(certificate);
        if (identity?.role === 'host' && identity.name === route.host) return undefined;
        return new Error(`the certificate at ${route.address} is not that of ${route.host}`);
      },
    });
    track(socket);
    const session = open(route.host, socket);
    const unreached = clock.after(reachTimeoutMs, () => breakUp(session, 'it does not answer'));
    socket.once('connect', () => unreached.cancel());
    socket.once('close', () => unreached.cancel());
    route.session = session;
  }

  function open(host: HostId, socket: TLSSocket): Session {
    const session: Session = {
      host,
      socket,
      writer: new FrameWriter(socket),
      waiting: [],
      state: 'opening',
      heardAt: clock.now(),
      timer: clock.after(connectTimeoutMs, () => breakUp(session, 'the handshake takes too long')),
    };
    const reader = new FrameReader(limits.maxFrameBytes);
    const onFrame = (frame: Uint8Array) => {
      receive(session, frame);
      return session.state !== 'broken';
    };
    let failure = 'it closed the connection';
    socket.setNoDelay(true);
    socket.on('data', (bytes: Buffer) => {
      if (session.state === 'broken') return;
      session.heardAt = clock.now();
      failure = 'it closed the connection';
      if (!reader.push(bytes, onFrame)) breakUp(session, 'a frame is too long');
    });
    socket.on('drain', () => advance(session));
    socket.on('secureConnect', () => {
      failure = 'it does not accept the certificate of this host'; // unless its hello arrives
    });
    let end: SessionEnd = 'closed';
    socket.on('error', (error: NodeJS.ErrnoException) => {
      failure = error.message;
      if (error.code !== 'ECONNRESET') end = 'silent';
    });
    socket.on('close', () => breakUp(session, failure, end));
    return session;
  }

  function receive(session: Session, frame: Uint8Array): void {
    if (session.state === 'up') return events?.frame(session.host, frame);
    if (upgradeRequired.equals(frame)) return breakUp(session, 'it requires a newer build here');
    if (!hello.equals(frame)) return breakUp(session, 'the peer speaks another protocol');
    if (isTooOld(session)) {
      logRefusal(session.host, tooOld);
      return breakUp(session, tooOld);
    }
    if (routes.get(session.host)?.session === session) session.writer.write([hello]);
    const older = sessions.get(session.host);
    if (older !== undefined) breakUp(older, 'a newer session replaces it');
    if (stopped || (session.state as Session['state']) === 'broken') return;
    session.state = 'up';
    sessions.set(session.host, session);
    const route = routes.get(session.host);
    if (route !== undefined) Object.assign(route, { failures: 0, failuresAtCall: null });
    session.timer?.cancel();
    session.timer = clock.after(idleTimeoutMs, () => checkIdle(session));
    log.info(`session with ${session.host} is up`, { network, host: session.host });
    events?.up(session.host);
  }

  function checkIdle(session: Session): void {
    const idleMs = clock.now() - session.heardAt;
    if (idleMs < idleTimeoutMs) {
      session.timer = clock.after(idleTimeoutMs - idleMs, () => checkIdle(session));
      return;
    }
    // If this host itself was stopped, what the peer sent has arrived and is read in this very turn.
    clock.defer(() => {
      if (session.state !== 'up') return;
      if (clock.now() - session.heardAt < idleTimeoutMs) return checkIdle(session);
      breakUp(session, `nothing was heard for ${Math.round(idleMs)} ms`);
    });
  }

  /** Ends a session, once, and dials again if this host had dialled it. */
  function breakUp(session: Session, reason: string, end: SessionEnd = 'silent'): void {
    if (session.state === 'broken') return;
    const wasUp = session.state === 'up';
    session.state = 'broken';
    session.timer?.cancel();
    session.socket.destroy();
    session.waiting = [];
    const { host } = session;
    const route = routes.get(host);
    if (route?.session === session) {
      route.session = null;
      if (!stopped) redial(route, wasUp, reason);
    }
    if (sessions.get(host) !== session) return;
    sessions.delete(host);
    if (stopped) return;
    log.warn(`session with ${host} is down: ${reason}`, { network, host });
    events?.down(host, end);
  }

  const queuedBytes = ({ socket, writer }: Session) => socket.writableLength + writer.pendingBytes;

  function advance(session: Session): void {
    while (queuedBytes(session) < maxAheadBytes) {
      const next = session.waiting.shift();
      if (next === undefined) return;
      session.writer.write(next.chunks);
      next.sent();
    }
  }

  function redial(route: Route, wasUp: boolean, reason: string): void {
    const { host } = route;
    if (!wasUp) {
      const message = `${host} at ${route.address} can not be reached: ${reason}`;
      if (route.failures === 0) log.warn(message, { network, host });
      else log.debug(message, { network, host });
    }
    const quickMs = Math.min(maxRedialMs, minRedialMs * 2 ** Math.min(route.failures, 10));
    route.failures += 1;
    dialLater(route, route.isSlow ? slowRedialMs : quickMs);
  }

  function dialLater(route: Route, withinMs: number): void {
    route.redial = clock.after(withinMs * (0.5 + random.next() / 2), () => dial(route));
  }

  function forget(host: HostId, reason: string): void {
    const route = routes.get(host);
    routes.delete(host);
    route?.redial?.cancel();
    if (route?.session) breakUp(route.session, reason);
    const session = sessions.get(host);
    if (session !== undefined) breakUp(session, reason);
  }

  /** Adds the routes to peers and former hosts that are missing. */
  function reconcile(): void {
    for (const [host, address] of peers) {
      // Hosts with a smaller name should dial this one. But a host that was away while all hosts that it knows were
      // replaced can dial nobody, so it is dialled now and then.
      seek(host, address, host < self);
    }
    for (const [host, address] of former) seek(host, address, true);
  }

  function seek(host: HostId, address: string, isSlow: boolean): void {
    if (routes.has(host)) return;
    const route: Route = {
      ...{ host, address, isSlow, failures: 0, failuresAtCall: null },
      ...{ session: null, redial: null },
    };
    routes.set(host, route);
    if (isSlow) dialLater(route, slowRedialMs);
    else dial(route);
  }

  return {
    listen({ mayBeAway } = { mayBeAway: false }) {
      const target = parseAddress(options.address);
      const what = `The ${network} address ${options.address}`;
      if (target === null) {
        return Promise.reject(new HoldfastError('bad-request', `${what} is not ADDRESS:PORT`));
      }
      return new Promise((resolve, reject) => {
        let isAway = false;
        const failed = (cause: NodeJS.ErrnoException) => {
          server.off('listening', isBound); // each attempt adds it once more
          if (isAway || (mayBeAway && awayCodes.includes(cause.code ?? ''))) {
            if (!isAway) log.error(`${what} is not there, and is waited for: ${cause.message}`);
            isAway = true;
            clock.after(listenAgainMs, bind);
            return resolve(null);
          }
          const code = cause.code === 'EADDRINUSE' ? 'conflict' : 'bad-request';
          const message = `${what} can not be served: ${cause.message}`;
          reject(new HoldfastError(code, message, { cause }));
        };
        const isBound = () => {
          server.off('error', failed);
          server.on('error', (error) => log.error(`listener: ${error.message}`, { network }));
          if (isAway) log.info(`${what} is there`);
          const bound = server.address();
          const port = bound !== null && typeof bound === 'object' ? bound.port : target.port;
          resolve(formatAddress({ host: target.host, port }));
        };
        const bind = () => {
          if (stopped) return;
          server.once('error', failed);
          server.listen({ host: target.host, port: target.port }, isBound);
        };
        bind();
      });
    },

    start(receiver) {
      events = receiver;
      reconcile();
    },

    setPeers(next, nextFormer = new Map()) {
      const previous = [peers, former] as const;
      [peers, former] = [new Map(next), new Map(nextFormer)];
      for (const [index, known] of [peers, former].entries()) {
        for (const [host, address] of previous[index] ?? []) {
          if (known.get(host) !== address) forget(host, 'the cluster has other members now');
        }
      }
      if (events !== null && !stopped) reconcile();
    },

    admit(next) {
      isAdmitted = next;
      for (const session of [...sessions.values()]) if (isTooOld(session)) breakUp(session, tooOld);
    },

    send(to, chunks, sent) {
      const session = sessions.get(to);
      if (session === undefined || session.socket.destroyed) return false;
      if (queuedBytes(session) > maxQueuedBytes) {
        // Deferred, because the caller of `send` does not expect to be called back from within.
        clock.defer(() => breakUp(session, 'the peer reads too slowly'));
        return false;
      }
      if (sent === undefined) session.writer.write(chunks);
      else {
        session.waiting.push({ chunks, sent });
        advance(session);
      }
      return true;
    },

    async stop() {
      stopped = true;
      for (const host of [...routes.keys(), ...sessions.keys()]) forget(host, 'this host stops');
      for (const socket of sockets) socket.destroy();
      if (server.listening) await new Promise((resolve) => server.close(resolve));
    },
  };
}
