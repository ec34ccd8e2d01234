// A keeper's connections to voters. Each is a mutual TLS 1.3 connection to the usual port of one network, and the listener tells it
// from a session by its ALPN name. Only the keeper sends, and only while its daemon is silent. TCP's keepalive finds the
// connections whose other end has gone meanwhile.

import { connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { parseAddress } from '../../model/address.ts';
import type { HostId } from '../../model/ids.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import { readIdentity, type TlsCredentials } from './identity.ts';
import { jsonLine } from './json-lines.ts';

export const keeperProtocol = 'holdfast-keeper-1';
export const keepAliveMs = 10_000;

const redial = { minMs: 250, maxMs: 10_000 };
/** TCP would wait longer and longer between its attempts to reach a host that is down. */
const connectTimeoutMs = 1500;
const handshakeTimeoutMs = 10_000;

interface Route {
  readonly host: HostId;
  readonly address: string;
  socket: TLSSocket | null;
  isUp: boolean;
  failures: number;
  timer?: NodeJS.Timeout;
}

export class KeeperConnections {
  readonly #credentials: TlsCredentials;
  #context: SecureContext | undefined;
  /** By host and address. */
  readonly #routes = new Map<string, Route>();

  constructor(credentials: TlsCredentials) {
    this.#credentials = credentials;
  }

  setRoutes(routes: readonly (readonly [host: HostId, address: string])[]): void {
    const wanted = new Map(routes.map((route) => [route.join(' '), route]));
    for (const [key, route] of this.#routes) {
      if (wanted.has(key)) continue;
      this.#routes.delete(key);
      clearTimeout(route.timer);
      route.socket?.removeAllListeners('close').destroy();
    }
    for (const [key, [host, address]] of wanted) {
      if (this.#routes.has(key)) continue;
      const route: Route = { host, address, socket: null, isUp: false, failures: 0 };
      this.#routes.set(key, route);
      this.#dial(route);
    }
  }

  /** Also redials at once where there is no connection. */
  send(message: unknown): void {
    const line = jsonLine(message);
    for (const route of this.#routes.values()) {
      if (route.socket === null) this.#dial(route);
      else if (route.isUp && route.socket.writableLength === 0) route.socket.write(line);
    }
  }

  #dial(route: Route): void {
    const target = parseAddress(route.address);
    if (target === null) return;
    const { ca, certificate: cert, key } = this.#credentials;
    this.#context ??= createSecureContext({ ca, cert, key, minVersion: 'TLSv1.3' });
    const socket = connect({
      ...target,
      secureContext: this.#context,
      ALPNProtocols: [keeperProtocol],
      checkServerIdentity(_, certificate) {
        const identity = readIdentity(certificate);
        if (identity?.role === 'host' && identity.name === route.host) return undefined;
        return new Error(`the certificate at ${route.address} is not that of ${route.host}`);
      },
    });
    const after = (delayMs: number, action: () => void): void => {
      clearTimeout(route.timer);
      route.timer = setTimeout(action, delayMs);
    };
    route.socket = socket;
    // Deferred: a keeper that was starved may not have seen yet that it is connected.
    after(connectTimeoutMs, () => setImmediate(() => socket.connecting && socket.destroy()));
    socket.once('connect', () => after(handshakeTimeoutMs, () => socket.destroy()));
    socket.once('secureConnect', () => {
      route.isUp = true;
      socket.setNoDelay(true).setKeepAlive(true, keepAliveMs);
      // A voter refuses a certificate only after this event, so only a connection that lasts ends the back-off.
      after(redial.maxMs, () => {
        route.failures = 0;
      });
    });
    socket.on('error', () => {}); // `close` follows
    socket.resume().once('close', () => {
      route.socket = null;
      route.isUp = false;
      after(backoffMs(redial, route.failures), () => this.#dial(route));
      route.failures += 1;
    });
  }
}
