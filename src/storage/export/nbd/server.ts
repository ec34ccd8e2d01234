// Serves one disk to local programs, above all to QEMU, as an NBD export on a stream listener. Several connections may
// be open at once, and an error of one affects only that one. (NBD protocol document, doc/proto.md: fixed newstyle,
// simple and structured replies, flush, FUA, trim, write zeroes, block status by `base:allocation`, multi-conn; no TLS,
// because the socket's file mode is the access control.)

import type { IoCounters } from '../../../model/monitoring/disk-io.ts';
import type { Log } from '../../../ports/log.ts';
import type { NbdExport } from '../../../ports/nbd/wire.ts';
import type { Stream, Streams } from '../../../ports/streams.ts';
import type { BlockDevice } from '../../block/block-device.ts';
import { Connection } from './connection.ts';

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
  readonly log: Log;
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
  /**
   * Disconnects all clients and stops listening. From the call on nothing more reaches the device. What the device has
   * begun completes, and its results are dropped. Clients must repeat unanswered requests; QEMU does so when the export
   * is served again.
   */
  close(): Promise<void>;
}

/** Rejects if it cannot listen on the path. */
export async function serveNbd(options: NbdServerOptions): Promise<NbdServer> {
  const { device, log, path } = options;
  const disk: NbdExport = {
    name: options.exportName,
    get sizeBytes() {
      return device.sizeBytes;
    },
    readOnly: options.readOnly ?? false,
    canUnmap: device.canUnmap,
    changesContext: device.dirtyBitmap?.context,
  };
  const connections = new Set<Connection>();
  const io = { reads: 0, readBytes: 0, writes: 0, writtenBytes: 0 };
  const shared = { inFlightBytes: 0, requests: 0, io };
  let closing: Promise<void> | null = null;
  let full = false;

  function makeRoom(): boolean {
    const idle = [...connections].find((one) => !one.hasEntered);
    idle?.destroy();
    return idle !== undefined;
  }

  function lookAtUnsent(): void {
    let sum = 0;
    let most: Connection | null = null;
    for (const one of connections) {
      sum += one.unsentBytes;
      if (one.unsentBytes > (most?.unsentBytes ?? 0)) most = one;
    }
    if (sum > maxUnsentBytes)
      most?.drop('it does not take its answers, and the host holds too many');
  }

  const accept = (stream: Stream): void => {
    if (closing !== null) return stream.destroy();
    if (connections.size >= maxConnections) {
      if (!full) log.warn('too many NBD clients: rejecting new connections', { path });
      full = true;
      if (!makeRoom()) return stream.destroy();
    }
    shared.requests += 1;
    for (const one of connections) one.readOn();
    const connection = new Connection({
      stream,
      device,
      disk,
      log,
      shared,
      onUnsent: lookAtUnsent,
      beforeChange: () => {
        if (connections.size === 1) return;
        for (const one of connections) if (one !== connection) one.destroyIfGone();
      },
      onClosed: () => {
        connections.delete(connection);
        if (closing === null && connection.inFlight > 0) {
          for (const one of connections) one.awaitEarlierChanges();
        }
        if (connections.size < maxConnections / 2) full = false;
      },
    });
    connections.add(connection);
    connection.start();
  };

  const listener = await options.streams.listen(path, accept);
  return {
    path,
    io,
    get connections() {
      return connections.size;
    },
    get requests() {
      return shared.requests;
    },
    get inFlight() {
      return [...connections].reduce((sum, one) => sum + one.inFlight, 0);
    },
    disconnect() {
      for (const connection of [...connections]) connection.destroy();
    },
    close() {
      closing ??= (async () => {
        for (const connection of connections) connection.destroy();
        await listener.close();
      })();
      return closing;
    },
  };
}
