// Keeps the worker's connection. It is made on first use, and replaced if it is blocklisted or stays silent.

import type { MonitorMap } from '../../../model/storage/monitors.ts';
import type { StorageProblem } from '../../../model/storage-problem.ts';
import type { ProbeResult } from '../../../ports/disk-provider.ts';
import { monotonicMs, type ProbeRequest, type Setup } from '../calls.ts';
import { Connection, noMonitors } from './connection.ts';
import { errno, hasErrno, isDenied, StorageError } from './errors.ts';
import { Fencer } from './fence.ts';
import { ImagePools } from './image-pools.ts';
import { readMonitorMap } from './monitor-map.ts';
import { Pings } from './pings.ts';
import { PoolMap } from './pool-map.ts';
import { StorageProber } from './storage-prober.ts';
import { joined, late, until } from './waiting.ts';

export interface Session {
  readonly connection: Connection;
  readonly map: PoolMap;
  readonly prober: StorageProber;
  readonly fencer: Fencer;
}

/** A connection outlives the revocation of its key, but a new guest needs a new one. So probes make one now and then. */
const renewAfterMs = 15_000;
/** The same while there is a problem. After a long outage, TCP's backoff would keep the old one silent for minutes. */
const retryAfterMs = 3000;
const connectTimeoutMs = 8000;
/** An attempt to connect that takes this long counts as failed. */
const unansweredAfterMs = 15_000;
const monitorMapAgeMs = 10_000;

export class Connector {
  #setup: Setup;
  readonly #imagePools = new ImagePools();
  #session: Session | null = null;
  /** Why Ceph refused the latest attempt to connect. */
  #refusal: StorageError | null = null;
  #triedAtMs = 0;
  #isSilent = false;
  /** Since when attempts to connect have had no answer. */
  #unansweredSinceMs: number | null = null;
  #connect = joined(() => this.#attempt());
  #monitors: MonitorMap | null = null;
  #monitorsAskedAtMs = 0;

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

  async probe(request: ProbeRequest, deadlineMs: number): Promise<ProbeResult> {
    this.#useMonitors(request.monHost);
    const isWell = this.#refusal === null && !this.#isSilent && this.#unansweredSinceMs === null;
    const isDue = monotonicMs() - this.#triedAtMs > (isWell ? renewAfterMs : retryAfterMs);
    if (isDue) this.#connect().catch(() => undefined);
    if (this.#refusal !== null) return { problem: this.#refusal.problem, unaffected: [] };
    const work = ({ connection, prober }: Session): Promise<ProbeResult> => {
      this.#askForMonitors(connection);
      return prober.probe(request, deadlineMs);
    };
    const found = await this.run(work, deadlineMs).catch(
      (error: Error): ProbeResult => ({ problem: this.#problemOf(error), unaffected: [] }),
    );
    this.#isSilent =
      found.problem?.kind === 'no-monitors' || found.problem?.kind === 'unresponsive';
    const monitors = this.#monitors;
    this.#monitors = null;
    return { ...this.#withNewClients(found), ...(monitors === null ? {} : { monitors }) };
  }

  /** The old connection follows the monitors wherever they go, but a start and a failover need a new one. */
  #withNewClients(found: ProbeResult): ProbeResult {
    const unansweredMs = monotonicMs() - (this.#unansweredSinceMs ?? Infinity);
    const concernsAll = found.problem !== null && found.affected === undefined;
    if (concernsAll || unansweredMs < unansweredAfterMs) return found;
    const problem = { ...noMonitors(this.#setup).problem };
    if (found.problem === null) problem.reachesOsds = true;
    return { problem, unaffected: [] };
  }

  #useMonitors(monHost: string): void {
    const { options } = this.#setup;
    if (monHost === options['mon_host']) return;
    this.#setup = { ...this.#setup, options: { ...options, mon_host: monHost } };
    // An attempt at the former addresses may go on for most of a minute.
    this.#connect = joined(() => this.#attempt());
    [this.#triedAtMs, this.#unansweredSinceMs] = [0, null];
  }

  #askForMonitors(connection: Connection): void {
    if (monotonicMs() - this.#monitorsAskedAtMs < monitorMapAgeMs) return;
    this.#monitorsAskedAtMs = monotonicMs();
    readMonitorMap(connection).then(
      (monitors) => (this.#monitors = monitors),
      () => undefined, // the probe reports silent monitors
    );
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
    this.#unansweredSinceMs ??= monotonicMs();
    const setup = this.#setup;
    const connection = await Connection.open(setup).catch((error: unknown) => {
      const isRefusal = error instanceof StorageError && error.problem.kind !== 'no-monitors';
      if (setup === this.#setup) this.#refusal = isRefusal ? error : null;
      throw error;
    });
    this.#unansweredSinceMs = null;
    const wasRefused = this.#refusal !== null;
    this.#refusal = null;
    if (this.#session !== null && !this.#isSilent && !wasRefused) {
      connection.retire();
      return this.#session;
    }
    const map = new PoolMap(connection);
    const pings = new Pings(connection);
    const prober = new StorageProber(connection, map, pings, this.#imagePools);
    const session = { connection, map, prober, fencer: new Fencer(connection, map, pings) };
    this.#replace(session);
    return session;
  }

  #replace(session: Session | null): void {
    this.#session?.connection.retire();
    this.#session = session;
  }
}
