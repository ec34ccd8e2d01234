// Serves one disk to local programs, above all to QEMU, as an NBD export on a stream listener. Several connections may
// be open at once, and an error of one affects only that one. (NBD protocol document, doc/proto.md: fixed newstyle,
// simple and structured replies, flush, FUA, trim, write zeroes, block status by `base:allocation`, multi-conn; no TLS,
// because the socket's file mode is the access control.)

import type { IoCounters } from '../../../model/monitoring/disk-io.ts';
import type { Log } from '../../../ports/log.ts';
import type { NbdExport } from '../../../ports/nbd/wire.ts';
import type { DetachedSockets, Listener, Stream, Streams } from '../../../ports/streams.ts';
import type { BlockDevice } from '../../block/block-device.ts';
import type { DiskGaps, GapSource } from '../disk-gaps.ts';
import { Connection, type SharedCounters } from './connection.ts';
import type { ParserState } from './protocol.ts';

/**
 * Limit of clients at the same time. Further ones are turned away, because each may make the host hold some memory. But
 * a client that has not finished its handshake makes room for a new one.
 */
const maxConnections = 64;
/** Limit in bytes for the answers that clients do not take, all clients together. Above it the client with the most of
 * them is dropped: clients that read nothing must not fill this host's memory. One client alone never comes near it. */
export const maxUnsentBytes = 384 * 1024 * 1024;

export interface NbdServerOptions {
  readonly streams: Streams;
  /** Path to listen on. */
  readonly path: string;
  /** The name that clients ask for; the empty name is served too. */
  readonly exportName: string;
  readonly device: BlockDevice;
  readonly readOnly?: boolean;
  /** Those of the device. They are closed with the server. */
  readonly gaps?: DiskGaps;
  /** Passes `NbdServer.setMetered` to the device. */
  readonly setMetered?: (isMetered: boolean) => void;
  readonly log: Log;
  /** Continues the server that has detached these. */
  readonly clients?: DetachedClients;
}

export interface NbdServer {
  readonly path: string;
  /** Number of clients that are connected now. */
  readonly connections: number;
  /** Number of requests since the server started; each connection counts as one as well. */
  readonly requests: number;
  /** Number of requests that are not answered yet. */
  readonly inFlight: number;
  readonly io: Readonly<IoCounters>;
  /** Drops the clients, which learn the device's present size when they reconnect. */
  disconnect(): void;
  /** While this is set, the scan of QEMU's mirror job finds holes unallocated, and the job leaves them out. See
   * docs/internals/protocols/disk-move.md, "Empty space". */
  setScanned(isScanned: boolean): void;
  /** See `MeteredDevice.setMetered`. */
  setMetered(isMetered: boolean): Promise<void>;
  /** See `DiskGaps.set`. */
  setGaps(source: GapSource | undefined): Promise<void>;
  /**
   * Disconnects all clients and stops listening. From the call on nothing more reaches the device. What the device has
   * begun completes, and its results are dropped. Clients must repeat unanswered requests; QEMU does so when the export
   * is served again.
   */
  close(): Promise<void>;
}

/** A server on its way to another thread. */
export interface DetachedClients {
  readonly sockets: DetachedSockets;
  readonly parsers: readonly ParserState[];
  readonly shared: SharedCounters;
}

export interface MovableNbdServer extends NbdServer {
  /** While it is held, no further request begins. */
  hold(isHeld: boolean): void;
  /** No client is in its handshake or in a request. */
  isAtRest(): boolean;
  /** Ends this server, and leaves its sockets open. Null: that is not possible now, and nothing has changed. */
  detach(): DetachedClients | null;
}

/** Rejects if it cannot listen on the path. */
export async function serveNbd(options: NbdServerOptions): Promise<MovableNbdServer> {
  const { streams, path, clients: detached } = options;
  const clients = new Clients(options);
  const { connections, shared } = clients;
  const listener = detached
    ? clients.adopt(detached)
    : await streams.listen(path, (stream) => clients.accept(stream));
  const isAtRest = (): boolean => [...connections].every((one) => one.isAtRest);
  let closing: Promise<void> | null = null;
  return {
    path,
    io: shared.io,
    isAtRest,
    hold: (isHeld) => clients.hold(isHeld),
    detach() {
      if (clients.isClosed || !isAtRest()) return null;
      const all = [...connections];
      const sockets =
        streams.detach?.(
          listener,
          all.map(({ stream }) => stream),
        ) ?? null;
      if (sockets === null) return null;
      options.gaps?.close();
      const parsers = all.map((one) => one.detach());
      return { sockets, parsers, shared: { ...shared, inFlightBytes: 0 } };
    },
    get connections() {
      return connections.size;
    },
    get requests() {
      return shared.requests;
    },
    get inFlight() {
      return [...connections].reduce((sum, one) => sum + one.inFlight, 0);
    },
    setScanned(isScanned) {
      shared.isScanned = isScanned;
    },
    setMetered: async (isMetered) => options.setMetered?.(isMetered),
    setGaps: async (source) => options.gaps?.set(source),
    disconnect() {
      for (const connection of [...connections]) connection.destroy();
    },
    close() {
      clients.isClosed = true;
      options.gaps?.close();
      closing ??= (async () => {
        for (const connection of connections) connection.destroy();
        await listener.close();
      })();
      return closing;
    },
  };
}

class Clients {
  readonly connections = new Set<Connection>();
  readonly shared: SharedCounters;
  isClosed = false;
  readonly #options: NbdServerOptions;
  readonly #disk: NbdExport;
  #isFull = false;
  #isHeld = false;

  constructor(options: NbdServerOptions) {
    const { device } = options;
    const io = { reads: 0, readBytes: 0, writes: 0, writtenBytes: 0 };
    this.shared = options.clients?.shared ?? {
      inFlightBytes: 0,
      requests: 0,
      io,
      isScanned: false,
    };
    this.#options = options;
    this.#disk = {
      name: options.exportName,
      get sizeBytes() {
        return device.sizeBytes;
      },
      readOnly: options.readOnly ?? false,
      canUnmap: device.canUnmap,
      changesContext: device.dirtyBitmap?.context,
    };
  }

  accept(stream: Stream): void {
    const { log, path } = this.#options;
    if (this.isClosed) return stream.destroy();
    if (this.connections.size >= maxConnections) {
      if (!this.#isFull) log.warn('too many NBD clients: rejecting new connections', { path });
      this.#isFull = true;
      const idle = [...this.connections].find((one) => !one.hasEntered);
      if (idle === undefined) return stream.destroy();
      idle.destroy();
    }
    this.shared.requests += 1;
    for (const one of this.connections) one.readOn();
    this.#add(stream);
  }

  adopt({ sockets, parsers }: DetachedClients): Listener {
    const { streams, path } = this.#options;
    const adopted = streams.adopt?.(sockets, path, (stream) => this.accept(stream));
    if (adopted === undefined) throw new Error('streams that detach sockets also adopt them');
    // A change may begin only when it is known which other clients are gone.
    this.hold(true);
    for (const [index, stream] of adopted.streams.entries()) this.#add(stream, parsers[index]);
    this.hold(false);
    return adopted.listener;
  }

  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    for (const one of this.connections) one.hold(isHeld);
  }

  #add(stream: Stream, resumed?: ParserState): void {
    const { connections, shared } = this;
    const { device, log } = this.#options;
    const connection = new Connection({
      ...{ stream, device, log, shared, resumed },
      disk: this.#disk,
      onUnsent: () => this.#lookAtUnsent(),
      beforeChange: () => {
        if (connections.size === 1) return;
        for (const one of connections) if (one !== connection) one.destroyIfGone();
      },
      onClosed: () => {
        connections.delete(connection);
        if (!this.isClosed && connection.inFlight > 0) {
          for (const one of connections) one.awaitEarlierChanges();
        }
        if (connections.size < maxConnections / 2) this.#isFull = false;
      },
    });
    connections.add(connection);
    if (this.#isHeld) connection.hold(true);
    connection.start();
  }

  #lookAtUnsent(): void {
    let sum = 0;
    let most: Connection | null = null;
    for (const one of this.connections) {
      sum += one.unsentBytes;
      if (one.unsentBytes > (most?.unsentBytes ?? 0)) most = one;
    }
    if (sum > maxUnsentBytes)
      most?.drop('it does not take its answers, and the host holds too many');
  }
}
