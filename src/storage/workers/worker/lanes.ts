// A worker's connections to the workers of other hosts. Each exists only within a session of the two control threads,
// and so inherits its admission rules. A connection carries the requests of the side that made it.

import type { HostId, ObjectId } from '../../../model/ids.ts';
import { createPeer, type Peer } from '../../../peer/peer.ts';
import type { Transport } from '../../../ports/transport.ts';
import type { DataConnection, WorkerPorts } from '../../../ports/workers.ts';
import { shardOf } from '../shards.ts';

/** After an attempt to connect has failed, there is no other for this long. */
const retryMs = 5000;

export interface LanesOptions extends Pick<WorkerPorts, 'clock' | 'log' | 'network'> {
  readonly self: HostId;
  /** See `ControlProcedures.workersOf`. */
  readonly workersOf: (host: HostId, object: ObjectId) => Promise<number>;
  /** Registers the handlers of the component protocol. */
  readonly serve: (peer: Peer) => void;
}

/** What is known of one host during one session. */
interface Remote {
  /** Null: not known yet. */
  workers: number | null;
  retryAtMs: number;
  /** By the other host's worker. */
  readonly lanes: Map<number, Peer>;
  readonly dials: Map<number, Promise<void>>;
  /** Those of both directions. */
  readonly connections: Set<DataConnection>;
}

export class Lanes {
  /** For the components of this worker. */
  readonly local: Peer;
  readonly #options: LanesOptions;
  readonly #remotes = new Map<HostId, Remote>();
  readonly #stopLocal: () => Promise<void>;
  #isStopped = false;

  constructor(options: LanesOptions) {
    this.#options = options;
    const local = this.#peerOn(
      () => false,
      () => {},
    );
    this.local = local;
    this.#stopLocal = local.stop;
    options.serve(local);
    options.network.onConnection((connection) => {
      if (this.#isStopped) return connection.close();
      options.serve(this.#adopt(this.#remote(connection.host), connection, () => {}));
    });
  }

  /** The lane to the worker that has the object on that host, if it is up. */
  get(host: HostId, object: ObjectId): Peer | null {
    const remote = this.#remotes.get(host);
    if (remote?.workers == null || remote.workers === 0) return null;
    return remote.lanes.get(shardOf(object, remote.workers)) ?? null;
  }

  hasNoWorkers(host: HostId): boolean {
    return this.#remotes.get(host)?.workers === 0;
  }

  /** Whether `connect` would make an attempt now. */
  mayConnect(host: HostId): boolean {
    const remote = this.#remotes.get(host);
    if (remote === undefined) return !this.#isStopped;
    return remote.workers !== 0 && this.#options.clock.now() >= remote.retryAtMs;
  }

  /** Resolves when the lane is up, or the attempt has failed. */
  async connect(host: HostId, object: ObjectId): Promise<void> {
    const { clock, workersOf } = this.#options;
    if (!this.mayConnect(host)) return;
    const remote = this.#remote(host);
    try {
      remote.workers = await workersOf(host, object);
    } catch {
      remote.retryAtMs = clock.now() + retryMs;
      return;
    }
    if (remote.workers === 0 || this.#remotes.get(host) !== remote) return;
    const worker = shardOf(object, remote.workers);
    if (remote.lanes.has(worker)) return;
    const dial = remote.dials.getOrInsertComputed(worker, () => this.#dial(host, remote, worker));
    await dial;
    if (remote.dials.get(worker) === dial) remote.dials.delete(worker);
  }

  /** Closes the connections with a host, and forgets what is known of it. */
  reset(host: HostId): void {
    const remote = this.#remotes.get(host);
    this.#remotes.delete(host);
    for (const connection of [...(remote?.connections ?? [])]) connection.close();
  }

  keepOnly(hosts: readonly HostId[]): void {
    for (const host of [...this.#remotes.keys()]) if (!hosts.includes(host)) this.reset(host);
  }

  stop(): void {
    this.#isStopped = true;
    this.keepOnly([]);
    void this.#stopLocal();
  }

  #dial(host: HostId, remote: Remote, worker: number): Promise<void> {
    const { clock, network } = this.#options;
    return new Promise((resolve) =>
      network.connect(host, worker, (connection) => {
        if (connection === null) remote.retryAtMs = clock.now() + retryMs;
        else if (this.#remotes.get(host) !== remote) connection.close();
        else {
          const lane = this.#adopt(remote, connection, () => remote.lanes.delete(worker));
          remote.lanes.set(worker, lane);
        }
        resolve();
      }),
    );
  }

  /** Returns a peer whose only session is this connection. */
  #adopt(remote: Remote, connection: DataConnection, onClosed: () => void): Peer {
    const { host } = connection;
    remote.connections.add(connection);
    return this.#peerOn(
      (_to, chunks, sent) => connection.send(chunks, sent),
      (events) => {
        events.up(host);
        connection.handle({
          frame: (frame) => events.frame(host, frame),
          closed() {
            remote.connections.delete(connection);
            onClosed();
            events.down(host, 'closed');
          },
        });
      },
    );
  }

  #peerOn(send: Transport['send'], start: Transport['start']): ReturnType<typeof createPeer> {
    const { self, clock, log } = this.#options;
    const transport: Transport = {
      send,
      start,
      setPeers() {},
      reset() {},
      setOffline() {},
      admit() {},
      stop: async () => {},
    };
    const peer = createPeer({ self, network: 'storage', transport, clock, log });
    peer.start();
    return peer;
  }

  #remote(host: HostId): Remote {
    return this.#remotes.getOrInsertComputed(host, () => ({
      workers: null,
      retryAtMs: 0,
      lanes: new Map(),
      dials: new Map(),
      connections: new Set(),
    }));
  }
}
