// Keeps the worker's connection. It is made on first use, and replaced if it is blocklisted or stays silent.

import type { StorageProblem } from '../../../model/storage-problem.ts';
import { monotonicMs, type Setup } from '../calls.ts';
import { Connection, noMonitors } from './connection.ts';
import { errno, hasErrno, isDenied, StorageError } from './errors.ts';
import { Fencer } from './fence.ts';
import { Pings } from './pings.ts';
import { PoolMap } from './pool-map.ts';
import { Prober } from './prober.ts';
import { joined, late, until } from './waiting.ts';

export interface Session {
  readonly connection: Connection;
  readonly map: PoolMap;
  readonly prober: Prober;
  readonly fencer: Fencer;
}

/** A connection outlives the revocation of its key, but a new guest needs a new one. So probes make one now and then. */
const renewAfterMs = 15_000;
/** The same while there is a problem. After a long outage, TCP's backoff would keep the old one silent for minutes. */
const retryAfterMs = 3000;
const connectTimeoutMs = 8000;

export class Connector {
  readonly #setup: Setup;
  #session: Session | null = null;
  /** Why Ceph refused the latest attempt to connect. */
  #refusal: StorageError | null = null;
  #triedAtMs = 0;
  #isSilent = false;
  readonly #connect = joined(() => this.#attempt());

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** Runs the work; on a new connection again if this one turns out to be blocklisted. */
  async run<T>(work: (session: Session) => Promise<T>, deadlineMs: number): Promise<T> {
    for (let isFirst = true; ; isFirst = false) {
      const session = this.#session ?? (await this.#inTime(this.#connect(), deadlineMs));
      try {
        return await session.connection.use(() => work(session));
      } catch (error) {
        // A pool that was created again has a new id.
        const isGone = error instanceof StorageError && error.problem.kind === 'no-pool';
        if (!isGone && !hasErrno(error, errno.ESHUTDOWN)) throw error;
        if (this.#session === session) this.#replace(null);
        if (!isFirst) throw error;
      }
    }
  }

  /** A connection for the caller alone, who retires it. */
  async separate(deadlineMs: number): Promise<Connection> {
    const opened = Connection.open(this.#setup);
    return this.#inTime(opened, deadlineMs).catch((error: unknown) => {
      opened.then(
        (connection) => connection.retire(),
        () => undefined,
      );
      throw error;
    });
  }

  async probe(deadlineMs: number): Promise<StorageProblem | null> {
    const isWell = this.#refusal === null && !this.#isSilent;
    const isDue = monotonicMs() - this.#triedAtMs > (isWell ? renewAfterMs : retryAfterMs);
    if (isDue) this.#connect().catch(() => undefined);
    if (this.#refusal !== null) return this.#refusal.problem;
    const problem = await this.run(({ prober }) => prober.probe(deadlineMs), deadlineMs).catch(
      (error: Error) => this.#problemOf(error),
    );
    this.#isSilent = problem?.kind === 'no-monitors' || problem?.kind === 'unresponsive';
    return problem;
  }

  #problemOf(error: Error): StorageProblem {
    if (error instanceof StorageError) return error.problem;
    if (hasErrno(error, errno.ETIMEDOUT)) return noMonitors(this.#setup).problem;
    return { kind: isDenied(error) ? 'denied' : 'unusable', detail: error.message };
  }

  async #inTime<T>(connecting: Promise<T>, deadlineMs: number): Promise<T> {
    const made = await until(Math.min(deadlineMs, monotonicMs() + connectTimeoutMs), connecting);
    if (made === late) throw noMonitors(this.#setup);
    return made;
  }

  async #attempt(): Promise<Session> {
    this.#triedAtMs = monotonicMs();
    const connection = await Connection.open(this.#setup).catch((error: unknown) => {
      const isRefusal = error instanceof StorageError && error.problem.kind !== 'no-monitors';
      this.#refusal = isRefusal ? error : null;
      throw error;
    });
    const wasRefused = this.#refusal !== null;
    this.#refusal = null;
    if (this.#session !== null && !this.#isSilent && !wasRefused) {
      connection.retire();
      return this.#session;
    }
    const map = new PoolMap(connection);
    const pings = new Pings(connection);
    const prober = new Prober(connection, map, pings);
    const session = { connection, map, prober, fencer: new Fencer(connection, map, pings) };
    this.#replace(session);
    return session;
  }

  #replace(session: Session | null): void {
    this.#session?.connection.retire();
    this.#session = session;
  }
}
