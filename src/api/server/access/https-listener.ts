// The HTTPS port of one host. It follows the cluster setting, and hands its requests to the same routes as the Unix
// socket. A port that cannot be opened is reported and retried; it never stops the daemon. A new certificate is
// taken up while the port stays open.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { createSecureContext, type TLSSocket } from 'node:tls';
import type { Access } from '../../../manager/access/access.ts';
import { formatAddress } from '../../../model/address.ts';
import { Mutex } from '../../../model/primitives/mutex.ts';
import { revocationListPath } from '../../../model/revocation.ts';
import type { Log } from '../../../ports/log.ts';
import type { RemoteAccessReply } from '../../../schema/access/access.ts';
import { hostCertificateProtocol } from '../../../schema/protocol.ts';
import type { App } from '../app.ts';
import { isForWebUi, serveWebFile } from '../browser/web-files.ts';
import { routeUpgrade } from '../console-upgrade.ts';
import { turns } from '../turns.ts';
import { AddressPort, localIp } from './address-port.ts';
import { Connections, maxConnections } from './connections.ts';
import { inTurn } from './pipelining.ts';

export interface HttpsOptions {
  readonly address: string;
  /** Null: the cluster's port. */
  readonly port: number | null;
  /** Where clients reach the port; null: at its address. */
  readonly url: string | null;
  /** The built web UI. The manual is beside it. */
  readonly webFolder: string;
  /** The revoked certificates of hosts, as `formatRevocations` writes them. */
  revoked?(): string;
  /** Tells the other hosts the URL, each time that the port is opened. */
  announce(): Promise<void>;
  /** Reads the PEM texts. It is called every few seconds while the port is open. */
  credentials(): Promise<Credentials>;
  /** Registers a listener for changes that should not wait for the next read. */
  onNewCredentials?(listener: () => void): void;
  readonly clusterAddress?: {
    readonly holder: { readonly heldIp: string | null; onChange(listener: () => void): void };
    /** Null: the host's own. */
    credentials(ip: string): Credentials | null;
  };
}

interface Credentials {
  /** Begins with the server's certificate. */
  readonly chain: string;
  readonly key: string;
}

export type ListenerStatus = Pick<
  RemoteAccessReply,
  'url' | 'fingerprint' | 'isRootCa' | 'certificateFingerprint' | 'problem'
>;

/** Fewer than on the Unix socket, because anybody may connect, and each handshake takes a millisecond. */
const acceptsPerBudget = 8;
const retryMs = 5000;
/** The request that has closed the port still gets its reply. */
const drainMs = 5000;

export const serverLimits = {
  minVersion: 'TLSv1.3',
  handshakeTimeout: 10_000,
  headersTimeout: 10_000,
  requestTimeout: 30_000,
  connectionsCheckingInterval: 2000,
  // The cursor of a log may have 64 KiB.
  maxHeaderSize: 80 * 1024,
} as const;

/** No `Strict-Transport-Security`: it would apply to every other service under the host's name too. */
const securityHeaders = new Map([
  ['cache-control', 'no-store'],
  ['content-security-policy', "default-src 'none'; frame-ancestors 'none'"],
  ['cross-origin-resource-policy', 'same-origin'],
  ['referrer-policy', 'no-referrer'],
  ['x-content-type-options', 'nosniff'],
  ['x-frame-options', 'DENY'],
]);

const closedStatus: ListenerStatus = {
  url: null,
  fingerprint: null,
  isRootCa: false,
  certificateFingerprint: null,
  problem: null,
};

/** Throws if the key is not that of the certificate. */
function fingerprintsOf({ chain, key }: Credentials) {
  const own = new X509Certificate(chain);
  if (!own.checkPrivateKey(createPrivateKey(key))) {
    throw new Error('the key does not belong to the certificate');
  }
  const last = new X509Certificate(
    chain.slice(Math.max(0, chain.lastIndexOf('-----BEGIN CERTIFICATE-----'))),
  );
  return {
    fingerprint: last.fingerprint256,
    isRootCa: last.verify(last.publicKey),
    certificateFingerprint: own.fingerprint256,
  };
}

export class HttpsListener {
  readonly connections = new Connections();
  readonly #app: App;
  readonly #access: Access;
  readonly #options: HttpsOptions;
  readonly #log: Log;
  #open: { readonly server: Server; readonly port: number } | null = null;
  #credentials: Credentials | null = null;
  readonly #addressPort = new AddressPort();
  #heldIp: string | null = null;
  /** The chain that the next connection gets. */
  #presented = '';
  #status = closedStatus;
  readonly #syncs = new Mutex();
  #stopFollowing: (() => void) | null = null;

  constructor(app: App, access: Access, options: HttpsOptions, log: Log) {
    this.#app = app;
    this.#access = access;
    this.#options = options;
    this.#log = log;
  }

  start(): void {
    const unsubscribe = this.#access.onChange(() => void this.sync());
    this.#options.onNewCredentials?.(() => void this.sync());
    this.#options.clusterAddress?.holder.onChange(() => this.#followAddress());
    const retry = setInterval(() => void this.sync(), retryMs).unref();
    this.#stopFollowing = () => {
      unsubscribe();
      clearInterval(retry);
    };
    this.#followAddress();
  }

  /** Opens, moves or closes the port as the setting says. Never rejects. */
  async sync(): Promise<ListenerStatus> {
    await this.#syncs.run(() => this.#step().then(() => this.#syncAddressPort()));
    return this.#status;
  }

  async close(): Promise<void> {
    this.#stopFollowing?.();
    this.#stopFollowing = null;
    await this.sync();
    for (const socket of this.connections.all()) socket.destroy();
  }

  async #step(): Promise<void> {
    const setting = this.#stopFollowing === null ? null : this.#access.port();
    const port = setting === null ? null : (this.#options.port ?? setting);
    if (this.#open?.port === port) return this.#reload(this.#open.server);
    this.#closePort();
    if (port === null) {
      this.#status = closedStatus;
      return;
    }
    try {
      this.#status = await this.#listen(port);
      this.#log.info('the API is listening', { url: this.#status.url });
    } catch (error) {
      const problem = (error as Error).message;
      if (problem !== this.#status.problem) this.#log.error(`cannot serve HTTPS: ${problem}`);
      this.#status = { ...closedStatus, problem };
    }
  }

  /** Unusable files, as between the replacement of the first and the second, leave the old certificate in use. */
  async #reload(server: Server): Promise<void> {
    try {
      const credentials = await this.#options.credentials();
      const { chain, key } = credentials;
      if (chain !== this.#credentials?.chain || key !== this.#credentials.key) {
        const fingerprints = fingerprintsOf(credentials);
        this.#present(server, credentials);
        this.#credentials = credentials;
        this.#status = { ...this.#status, ...fingerprints };
        this.#log.info('the API has a new certificate', fingerprints);
      }
      this.#status = { ...this.#status, problem: null };
    } catch (error) {
      const problem = `cannot load the new certificate: ${(error as Error).message}`;
      if (problem !== this.#status.problem) this.#log.warn(`HTTPS: ${problem}`);
      this.#status = { ...this.#status, problem };
    }
  }

  /** Clients are disconnected while the address still works, so that they need not wait for a timeout. */
  #followAddress(): void {
    for (const socket of this.connections.all()) {
      if (localIp(socket) === this.#heldIp) socket.destroy();
    }
    this.#heldIp = this.#options.clusterAddress?.holder.heldIp ?? null;
    void this.sync();
  }

  async #syncAddressPort(): Promise<void> {
    const port = this.#access.port();
    if (this.#open === null || port === null) return;
    await this.#addressPort.sync(this.#open.server, this.#heldIp, port).catch((error: Error) => {
      const problem = `cannot listen at the cluster address: ${error.message}`;
      this.#status = { ...this.#status, problem };
    });
  }

  #present(server: Server, { chain, key }: Credentials): void {
    if (chain === this.#presented) return;
    server.setSecureContext({ minVersion: serverLimits.minVersion, cert: chain, key });
    this.#presented = chain;
  }

  /** A browser remembers an exception for one certificate, so all hosts present the same at the cluster address. A
   * client sends no server name for an IP address, so the choice must be made before the handshake. */
  #chooseCertificate(server: Server, socket: Socket): void {
    const chosen = this.#options.clusterAddress?.credentials(localIp(socket)) ?? this.#credentials;
    try {
      if (chosen !== null) this.#present(server, chosen);
    } catch (error) {
      this.#log.warn(`HTTPS: cannot load a certificate: ${(error as Error).message}`);
    }
  }

  #negotiate(socket: TLSSocket, protocols: readonly string[]): string | undefined {
    const own = this.#credentials;
    if (protocols.includes(hostCertificateProtocol) && own !== null)
      socket.setKeyCert(createSecureContext({ cert: own.chain, key: own.key }));
    return protocols.find((one) => one === 'http/1.1');
  }

  #closePort(): void {
    this.#addressPort.close();
    if (this.#open === null) return;
    this.#open.server.close();
    this.#open = null;
    const remaining = this.connections.all();
    setTimeout(() => {
      for (const socket of remaining) socket.destroy();
    }, drainMs).unref();
  }

  async #listen(port: number): Promise<ListenerStatus> {
    const credentials = await this.#options.credentials();
    const { chain, key } = credentials;
    const fingerprints = fingerprintsOf(credentials);
    const serve = inTurn((request, response) => {
      response.setHeaders(securityHeaders);
      if (request.method === 'GET' && request.url === revocationListPath)
        response.setHeader('content-type', 'text/plain').end(this.#options.revoked?.());
      else if (isForWebUi(request))
        this.#app.admission.admitAnonymous(
          request,
          response,
          'web',
          () => void serveWebFile(this.#options.webFolder, request, response),
        );
      else this.#app.routing(request, response);
    });
    const negotiate = this.#negotiate.bind(this);
    const server = createServer(
      {
        ...serverLimits,
        cert: chain,
        key,
        ALPNCallback(this: TLSSocket, { protocols }) {
          return negotiate(this, protocols);
        },
      },
      serve,
    );
    this.#presented = chain;
    server.prependListener('connection', (socket: Socket) =>
      this.#chooseCertificate(server, socket),
    );
    // One more, for which an anonymous connection can make room.
    server.maxConnections = maxConnections + 1;
    server.on('connection', (socket: Socket) => {
      turns.budget.skipPass(acceptsPerBudget);
      this.connections.add(socket);
    });
    server.on('upgrade', (request, socket, head) => {
      routeUpgrade(this.#app, request, socket, head, securityHeaders);
    });
    server.listen(port, this.#options.address);
    await once(server, 'listening');
    server.on('error', (error) => this.#log.warn(`HTTPS: ${error.message}`));
    this.#open = { server, port };
    this.#credentials = credentials;
    const bound = server.address() as AddressInfo;
    const url = `https://${formatAddress({ host: this.#options.address, port: bound.port })}`;
    this.#options.announce().catch((error: Error) => {
      this.#log.warn(`cannot publish the URL of this host: ${error.message}`);
    });
    return { url: this.#options.url ?? url, ...fingerprints, problem: null };
  }
}
