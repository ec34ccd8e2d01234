// The transport of one network between hosts, over mutual TLS 1.3. Both sides must present a certificate from the
// cluster's CA, and only a host certificate allows a session. In each pair of hosts, the one with the smaller name
// dials and the other accepts, so there is one session and no tie to break. (A host that does not know the other one
// yet accepts, even if its own name is smaller.)
//
// In TLS 1.3 the client finishes its handshake before the server has verified the client's certificate. So the
// accepting side sends the first hello: the session is up for the dialler when it reads that hello, and for the
// acceptor when it reads the reply. Frames flow only then. An abandoned dial has carried no frames, so the newest
// session with a host may always replace an older one.

import { constants } from 'node:crypto';
import type { Server as Listener, Socket } from 'node:net';
import {
  createSecureContext,
  createServer,
  type SecureContext,
  type SecureContextOptions,
  type Server,
  TLSSocket,
} from 'node:tls';
import { supportedLevel } from '../../model/feature-level.ts';
import { type HoldRequest, isHoldRequest } from '../../model/ha/keeper.ts';
import type { HostId } from '../../model/ids.ts';
import { type CertificateVersion, isOlder } from '../../model/revocation.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import type { Transport, TransportEvents } from '../../ports/transport.ts';
import { acceptSmallSegments, dialSmallSegments } from '../linux/small-segments.ts';
import { bindServer } from './bind.ts';
import { createSortingListener, type SortingEvents } from './data/sorting-listener.ts';
import { type HostIdentity, hostAt, readIdentity, type TlsCredentials } from './identity.ts';
import { type JoinHandler, serveJoin } from './join-channel.ts';
import { readJsonLines } from './json-lines.ts';
import { keepAliveMs, keeperProtocol } from './keeper-connections.ts';
import { levelProtocols, negotiatedLevel } from './level-negotiation.ts';
import { migrationProtocol } from './migration-streams.ts';
import { TlsDialer } from './tls-dialer.ts';
import { handshakeTimeoutFor, type SessionClose, TlsSession } from './tls-session.ts';
import { hasForeignPeer } from './trust.ts';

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
  /** A witness's connections have small segments, so that they pass any tunnel. */
  readonly isWitness?: boolean;
  /** Serves peers that present a join token. Default: they are refused. */
  readonly onJoin?: JoinHandler;
  /** Takes the connections of hosts that send a migrating guest. Default: they are refused. */
  readonly onMigrationStream?: (host: HostId, socket: TLSSocket) => void;
  /** The same, if QEMU encrypts. */
  readonly onMigrationChannel?: SortingEvents['channel'];
  /** Takes the connections of other hosts' workers. Default: they are refused. */
  readonly onWorkerConnection?: SortingEvents['worker'];
  /** Takes the requests of members' keepers. Default: their connections are refused. */
  readonly onHoldRequest?: (host: HostId, request: HoldRequest) => void;
  /** The member entry of a host. A certificate that is older than it gets no session. */
  readonly memberOf?: (
    host: HostId,
  ) => (CertificateVersion & { readonly removed?: true; readonly kind?: string }) | undefined;
  /** Another host has refused this one, because a later installation has its name. */
  readonly onSuperseded?: (by: HostId) => void;
  /** A session that receives nothing for this long is closed. The layers above send heartbeats. */
  readonly idleTimeoutMs?: number;
  /** The highest feature level to offer. Default: that of this build. */
  readonly supportedLevel?: number;
}

interface ListenOptions {
  /** If this machine does not have the address yet, resolve to null and bind it as soon as it appears. */
  readonly waitForAddress: boolean;
}

const hello = Buffer.from('holdfast transport 2');
/** Sent instead of the hello to a host that is not admitted. A closed connection would make it suspect its certificate. */
const upgradeRequired = Buffer.from('holdfast upgrade required');
/** Sent instead of the hello to a former installation of a host, which may not know that it was removed. */
const superseded = Buffer.from('holdfast superseded');
/** Sent instead of the hello to a host whose certificate was rotated out. It remains a member. */
const revoked = Buffer.from('holdfast revoked');
const formerInstallation: Refusal = {
  greeting: superseded,
  why: 'it is a former installation of that host; stop its daemon',
};
const rotatedOut: Refusal = { greeting: revoked, why: 'its certificate was rotated out' };
const tooOld = 'its build is older than the feature level of the cluster allows; upgrade it';
const formerCa = 'its certificate is from a CA that is no longer trusted';
const defaultIdleTimeoutMs = 2000;
/** The most accepted connections of a listener. Those that it has passed to I/O workers are limited to as many again. */
export const maxConnections = 1024;
/** Minimum interval between warnings about refused connections, which anybody can cause. */
const refusalLogIntervalMs = 1000;

interface Refusal {
  readonly greeting: Uint8Array;
  readonly why: string;
}

type Addresses = ReadonlyMap<HostId, string>;

export function contextOptions({ ca, certificate, key }: TlsCredentials): SecureContextOptions {
  return {
    ca,
    cert: certificate,
    key,
    minVersion: 'TLSv1.3',
    // No session resumption: every connection proves its certificate.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
}

export class TlsTransport implements Transport {
  readonly #options: TlsTransportOptions;
  readonly #log: Log;
  readonly #server: Server;
  /** What is bound to the address: the server itself, or a listener that passes connections to it. */
  readonly #listener: Listener;
  readonly #dialer: TlsDialer;
  /** The sessions that are up. */
  readonly #sessions = new Map<HostId, TlsSession>();
  /** The newest connection of each host's keeper. */
  readonly #keepers = new Map<HostId, TLSSocket>();
  /** Every connection, including those in their handshake. */
  readonly #sockets = new Set<Socket>();
  #secureContext: SecureContext;
  /** Null: the trusted CAs have never changed, so what TLS has verified holds. */
  #changedCa: string | null = null;
  #events: TransportEvents | null = null;
  #isStopped = false;
  #isOffline = false;
  #isAdmitted: (host: HostId, level: number) => boolean = () => true;
  #refusalLoggedAt = Number.NEGATIVE_INFINITY;
  #peers: Addresses = new Map();
  #former: Addresses = new Map();

  constructor(options: TlsTransportOptions) {
    const { network, credentials, clock, random } = options;
    this.#options = options;
    this.#log = options.log.child('transport');
    const tls = contextOptions(credentials);
    this.#secureContext = createSecureContext(tls);
    const protocols = levelProtocols(options.supportedLevel ?? supportedLevel);
    this.#dialer = new TlsDialer({
      network,
      clock,
      random,
      log: this.#log,
      secureContext: () => this.#secureContext,
      protocols,
      isConnected: (host) => this.#sessions.has(host),
      isStopped: () => this.#isStopped,
      isFar: (host) => this.#isFar(host),
      openSession: (host, socket) => {
        if (options.isWitness) dialSmallSegments(socket);
        this.#track(socket);
        return this.#openSession(host, socket);
      },
    });
    const served = [
      ...protocols,
      ...(options.onMigrationStream ? [migrationProtocol] : []),
      ...(options.onHoldRequest ? [keeperProtocol] : []),
    ];
    this.#server = createServer({
      ...tls,
      ALPNProtocols: served,
      requestCert: true,
      rejectUnauthorized: true,
      handshakeTimeout: handshakeTimeoutFor(options.idleTimeoutMs ?? defaultIdleTimeoutMs),
    });
    const { onWorkerConnection: worker, onMigrationChannel: channel } = options;
    this.#listener =
      worker === undefined && channel === undefined
        ? this.#server
        : createSortingListener({
            worker,
            channel,
            tls: (socket) => this.#server.emit('connection', socket),
          });
    this.#listener.maxConnections = maxConnections;
    if (options.isWitness) acceptSmallSegments(this.#listener);
    this.#listener.on('connection', (socket: Socket) => {
      if (this.#isRunning()) this.#track(socket);
      else socket.destroy();
    });
    this.#server.on('tlsClientError', (error, socket) => {
      const isOld = (error as NodeJS.ErrnoException).code === 'ERR_SSL_NO_APPLICATION_PROTOCOL';
      const old = 'it runs an older release, and needs this one and `holdfast host upgrade-data`';
      if (this.#isRunning()) this.#refuse(socket, isOld ? old : error.message);
    });
    this.#server.on('secureConnection', (socket) => this.#accept(socket));
  }

  /** Binds the address and resolves to it, with the actual port. Call it before `start`; until then connections are
   * dropped. Rejects with `conflict` if the address is in use. */
  listen(how?: ListenOptions): Promise<string | null> {
    const { network, address, clock } = this.#options;
    return bindServer(this.#listener, {
      network,
      address,
      clock,
      log: this.#log,
      waitForAddress: how?.waitForAddress ?? false,
      isStopped: () => this.#isStopped,
    });
  }

  /** New connections present this certificate. Those that exist stay, unless their CA is no longer trusted. */
  setCredentials(credentials: TlsCredentials): void {
    const tls = contextOptions(credentials);
    this.#secureContext = createSecureContext(tls);
    this.#server.setSecureContext(tls);
    const before = this.#changedCa ?? this.#options.credentials.ca;
    if (credentials.ca !== before) this.#changedCa = credentials.ca;
    if (credentials.ca.includes(before)) return;
    for (const session of [...this.#sessions.values()]) {
      if (this.#hasFormerCa(session.socket)) session.close(formerCa);
    }
    for (const socket of this.#sockets) if (this.#hasFormerCa(socket)) socket.destroy();
  }

  /** Closes the sessions whose certificates `memberOf` no longer allows. */
  closeRevoked(): void {
    for (const session of [...this.#sessions.values()]) {
      const identity = hostAt(session.socket);
      const refusal = identity && this.#refusalOf(identity);
      if (refusal) session.close(refusal.why);
    }
  }

  start(events: TransportEvents): void {
    this.#events = events;
    this.#addRoutes();
  }

  setPeers(peers: Addresses, former: Addresses = new Map()): void {
    const [oldPeers, oldFormer] = [this.#peers, this.#former];
    this.#peers = new Map(peers);
    this.#former = new Map(former);
    this.#disconnectChanged(oldPeers, this.#peers);
    this.#disconnectChanged(oldFormer, this.#former);
    if (this.#isRunning()) this.#addRoutes();
  }

  admit(isAdmitted: (host: HostId, level: number) => boolean): void {
    this.#isAdmitted = isAdmitted;
    for (const session of [...this.#sessions.values()]) {
      if (this.#isTooOld(session.host, session.socket)) session.close(tooOld);
    }
  }

  send(to: HostId, chunks: readonly Uint8Array[], sent?: () => void): boolean {
    return this.#sessions.get(to)?.send(chunks, sent) ?? false;
  }

  presentsOtherCa(host: HostId): boolean {
    return this.#dialer.presentsOtherCa(host);
  }

  reset(host: HostId): void {
    this.#sessions.get(host)?.close('this host needs a new one');
  }

  setOffline(isOffline: boolean): void {
    this.#isOffline = isOffline;
    if (isOffline) this.#disconnectAll('this host has gone offline');
    else if (this.#isRunning()) this.#addRoutes();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#disconnectAll('this host is shutting down');
    if (this.#listener.listening) await new Promise((resolve) => this.#listener.close(resolve));
  }

  #disconnectAll(reason: string): void {
    for (const host of [...this.#dialer.hosts(), ...this.#sessions.keys()])
      this.#disconnect(host, reason);
    for (const socket of this.#sockets) socket.destroy();
  }

  #isRunning(): boolean {
    return this.#events !== null && !this.#isStopped && !this.#isOffline;
  }

  #isFar(host: HostId): boolean {
    const { isWitness, memberOf } = this.#options;
    return isWitness === true || memberOf?.(host)?.kind === 'witness';
  }

  #isTooOld(host: HostId, socket: TLSSocket): boolean {
    return !this.#isAdmitted(host, negotiatedLevel(socket));
  }

  #hasFormerCa(socket: Socket): boolean {
    const ca = this.#changedCa;
    return ca !== null && socket instanceof TLSSocket && hasForeignPeer(socket, ca);
  }

  /** A removed host gets a session, in which the layer above only tells it of its removal. */
  #refusalOf(identity: HostIdentity): Refusal | null {
    const member = this.#options.memberOf?.(identity.name);
    if (identity.installation < (member?.installation ?? 1)) return formerInstallation;
    return isOlder(identity, member) && !member?.removed ? rotatedOut : null;
  }

  #addRoutes(): void {
    // The last hosts first: in a large cluster they are the observers of heartbeats.
    for (const [host, address] of [...this.#peers].reverse()) {
      // A host with a smaller name should dial this one. But if every host that it knows was replaced while it was
      // down, it can dial nobody, so it gets a slow route.
      this.#dialer.add(host, address, host < this.#options.self ? 'outOfTurn' : 'inTurn');
    }
    for (const [host, address] of this.#former) this.#dialer.add(host, address, 'former');
  }

  #disconnectChanged(before: Addresses, after: Addresses): void {
    for (const [host, address] of before) {
      if (after.get(host) !== address) this.#disconnect(host, 'the member list has changed');
    }
  }

  #disconnect(host: HostId, reason: string): void {
    this.#dialer.remove(host, reason);
    this.#sessions.get(host)?.close(reason);
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
  }

  #accept(socket: TLSSocket): void {
    if (!this.#isRunning()) return void socket.destroy();
    socket.on('error', () => {}); // `close` follows
    const identity = socket.authorized ? readIdentity(socket.getPeerCertificate()) : null;
    if (identity === null) return this.#refuse(socket, 'it has no host certificate');
    if (this.#hasFormerCa(socket)) return this.#refuse(socket, formerCa);
    this.#track(socket);
    const refusal = identity.role === 'host' && this.#refusalOf(identity);
    if (identity.role === 'host' && refusal) {
      this.#logRefusal(`${identity.name} at ${socket.remoteAddress}`, refusal.why);
      return this.#openSession(identity.name, socket).greet(refusal.greeting);
    }
    if (identity.role === 'host' && socket.alpnProtocol === migrationProtocol) {
      return this.#options.onMigrationStream?.(identity.name, socket);
    }
    if (identity.role === 'host' && socket.alpnProtocol === keeperProtocol) {
      return this.#acceptKeeper(identity, socket);
    }
    if (identity.role !== 'join') return this.#acceptHost(identity.name, socket);
    const { onJoin } = this.#options;
    if (onJoin === undefined) return this.#refuse(socket, 'this listener does not accept joins');
    serveJoin(socket, identity, onJoin, this.#log);
  }

  #acceptKeeper(identity: HostIdentity, socket: TLSSocket): void {
    const { memberOf, onHoldRequest } = this.#options;
    const { name } = identity;
    this.#keepers.get(name)?.destroy();
    this.#keepers.set(name, socket.setKeepAlive(true, keepAliveMs));
    readJsonLines(socket, (request) => {
      // Checked for each request, because the host may be removed or its certificate revoked meanwhile.
      const isMember = memberOf?.(name)?.removed !== true && this.#refusalOf(identity) === null;
      if (isMember && isHoldRequest(request)) onHoldRequest?.(name, request);
      else socket.destroy();
    });
  }

  #acceptHost(host: HostId, socket: TLSSocket): void {
    const { self, network } = this.#options;
    if (this.#isTooOld(host, socket)) {
      this.#logRefusal(host, tooOld);
      return this.#openSession(host, socket).greet(upgradeRequired);
    }
    // An unknown host is accepted: it may have newer membership and addresses. So is a host that cannot be reached at
    // the address known here.
    const isOutOfTurn = host > self && this.#peers.has(host);
    if (host === self) {
      return this.#refuse(socket, `${host} dialled out of turn: that is the name of this host`);
    }
    if (isOutOfTurn && !this.#dialer.hasFailedSinceCall(host)) {
      // This is normal while hosts start.
      this.#log.debug(`${host} dialled out of turn; this host dials it`, { network });
      this.#dialer.onCall(host);
      return void socket.destroy();
    }
    if (isOutOfTurn) {
      const where = `${host} reached this host, but cannot be reached at ${this.#peers.get(host)}`;
      this.#log.warn(`${where}; check its address and firewall`, { network });
    }
    this.#openSession(host, socket).greet(hello);
  }

  #refuse(socket: TLSSocket, why: string): void {
    this.#logRefusal(socket.remoteAddress ?? 'an unknown address', why);
    socket.destroy();
  }

  #logRefusal(who: string, why: string): void {
    const { clock, network } = this.#options;
    if (clock.now() - this.#refusalLoggedAt < refusalLogIntervalMs) return;
    this.#refusalLoggedAt = clock.now();
    this.#log.warn(`refused a connection from ${who}: ${why}`, { network });
  }

  #openSession(host: HostId, socket: TLSSocket): TlsSession {
    let identity: HostIdentity | null = null;
    return new TlsSession(host, socket, {
      clock: this.#options.clock,
      idleTimeoutMs: this.#options.idleTimeoutMs ?? defaultIdleTimeoutMs,
      isFar: this.#isFar(host),
      onFrame: (session, frame) => {
        // Checked for each frame, because the certificate may be revoked while a session is up.
        identity ??= hostAt(socket);
        const why = identity ? this.#refusalOf(identity)?.why : 'it has no host certificate';
        if (why !== undefined) return session.close(why);
        if (session.isUp) this.#events?.frame(host, frame);
        else this.#onHello(session, frame);
      },
      onClose: (session, close) => this.#onClose(session, close),
    });
  }

  #onHello(session: TlsSession, frame: Uint8Array): void {
    const { host } = session;
    if (this.#hasFormerCa(session.socket)) return session.close(formerCa);
    if (superseded.equals(frame)) {
      session.close('another installation has the name of this host');
      return this.#options.onSuperseded?.(host);
    }
    if (revoked.equals(frame))
      return session.close(
        'the certificate of this host was rotated out; remove the host and join it again',
      );
    if (upgradeRequired.equals(frame))
      return session.close('it requires a newer build on this host');
    if (!hello.equals(frame)) return session.close('the peer speaks another protocol');
    if (this.#isTooOld(host, session.socket)) {
      this.#logRefusal(host, tooOld);
      return session.close(tooOld);
    }
    if (this.#dialer.hasDialled(session)) session.greet(hello);
    this.#sessions.get(host)?.close('a newer session replaces it');
    if (!this.#isRunning() || session.isClosed) return;
    session.markUp();
    this.#sessions.set(host, session);
    this.#dialer.onSessionUp(host);
    this.#log.info(`session with ${host} is up`, { network: this.#options.network, host });
    this.#events?.up(host);
  }

  #onClose(session: TlsSession, close: SessionClose): void {
    const { host } = session;
    this.#dialer.onSessionClosed(session, close);
    if (this.#sessions.get(host) !== session) return;
    this.#sessions.delete(host);
    if (this.#isStopped) return;
    const { network } = this.#options;
    this.#log.warn(`session with ${host} is down: ${close.reason}`, { network, host });
    this.#events?.down(host, close.end);
  }
}
