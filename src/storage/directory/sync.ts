// Anti-entropy between the directories of all hosts. Each commit is announced to all hosts at once. If the digests of
// two hosts (in their heartbeats) still differ, one asks the other which objects differ, bucket by bucket. It sends its
// newer records and fetches the other's, round by round, until nothing is left.

import { type Ballot, compareBallots } from '../../model/ballot.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import { mapInPool } from '../../model/primitives/pool.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { bucketCount, type Directory, type DirectoryEntry } from './directory.ts';
import type { CompareAnswer, DirectoryMessages } from './messages.ts';

/** Limits of one message. They let a host that has everything to learn send heartbeats between two messages. */
const maxObjectsPerComparison = 2000;
const maxEntriesPerMessage = 500;
const maxCharactersPerMessage = 4 * 1024 * 1024;
/** How many hosts this one compares with at a time. Most hosts know the same, so a host that has just been started would
 * get everything from each of them. */
const maxComparisons = 3;

/** Two digests that differ, when this pair was first seen, and when the directories began to differ. */
interface Difference {
  readonly theirs: string;
  readonly ours: string;
  readonly seenAtMs: number;
  readonly firstSeenAtMs: number;
}

interface DirectorySyncOptions {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly log: Log;
  readonly timings: Timings;
  readonly directory: Directory;
  /** Only members' records are accepted: a removed host may still send records of objects whose tombstones are gone. */
  readonly isMember: (host: HostId) => boolean;
}

export class DirectorySync {
  readonly #options: DirectorySyncOptions;
  readonly #peer: TypedPeer<DirectoryMessages>;
  readonly #log: Log;
  readonly #suspicious = new Map<HostId, Difference>();
  readonly #comparing = new Set<HostId>();
  /** When a host last asked this one for a comparison. That host sends and fetches, so this one need not. */
  readonly #askedAtMs = new Map<HostId, number>();
  /** Hosts with a new session, or with much to catch up with. These are compared with even while directories change. */
  readonly #fresh = new Set<HostId>();
  readonly #compared = new Set<HostId>();
  #comparedInMotionAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: DirectorySyncOptions) {
    this.#options = options;
    this.#peer = typedPeer<DirectoryMessages>(options.peer);
    this.#log = options.log.child('directory');
    this.#peer.onSession((host, up) => {
      if (up) this.#fresh.add(host);
      else this.#fresh.delete(host);
    });
    this.#peer.on('directory.announce', (from, entries) => {
      if (options.isMember(from)) this.#take(entries);
    });
    this.#peer.on('directory.compare', (from, _body, payload, reply) =>
      reply.ok(this.#differences(from, payload)),
    );
    this.#peer.on('directory.fetch', (_from, wanted, _payload, reply) => {
      const known = wanted.flatMap((object) => options.directory.get(object) ?? []);
      reply.ok(fitting(known));
    });
  }

  /** Sends a committed record to all connected hosts except `notified`, which learn of it as voters. */
  announce(entry: DirectoryEntry, notified: readonly HostId[]): void {
    const others = this.#peer
      .connected()
      .filter((host) => host !== this.#peer.self && !notified.includes(host));
    if (others.length === 0) return;
    this.#peer.sendAll(others, 'directory.announce', [entry]);
  }

  /** Fetches these objects from the host, which is known to have something newer of them. */
  want(host: HostId, objects: readonly ObjectId[]): void {
    this.#fetch(host, objects.slice(0, maxEntriesPerMessage)).then(
      (entries) => this.#take(entries),
      (error: unknown) => this.#log.debug(`records not fetched: ${String(error)}`, { host }),
    );
  }

  /** Resolves once this host knows what all these hosts know of the objects. Rejects if one does not answer. */
  async fetchFrom(hosts: readonly HostId[], objects: readonly ObjectId[]): Promise<void> {
    for (const entries of await Promise.all(hosts.map((host) => this.#fetch(host, objects)))) {
      this.#take(entries);
    }
  }

  /** A host's heartbeat carried this digest of its directory. */
  onDigest(host: HostId, digest: string): void {
    if (host === this.#peer.self || digest === this.#options.directory.digest()) {
      this.#suspicious.delete(host);
      this.#noteCaughtUp(host);
      return;
    }
    if (this.#options.isMember(host) && this.#isWorthComparing(host, digest))
      this.#compareWith(host);
  }

  /** Resolves once this host knows what the hosts know that it has just connected to, as far as they answer. */
  async caughtUp(): Promise<void> {
    const met = [...this.#fresh].filter(this.#options.isMember);
    await mapInPool(met.reverse(), maxComparisons, (host) =>
      Promise.allSettled([this.#catchUp(host).then(() => this.#noteCaughtUp(host))]),
    );
  }

  /** Whether this daemon has, at some time, known all that the host knew. */
  hasCompared(host: HostId): boolean {
    return this.#compared.has(host);
  }

  #noteCaughtUp(host: HostId): void {
    this.#fresh.delete(host);
    this.#compared.add(host);
  }

  #take(entries: readonly DirectoryEntry[]): void {
    for (const entry of entries) this.#options.directory.update(entry);
  }

  #differences(from: HostId, payload: Uint8Array): CompareAnswer {
    const { clock, directory } = this.#options;
    this.#askedAtMs.set(from, clock.now());
    const theirs = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
    const ours = directory.bucketDigests();
    const buckets: number[] = [];
    const ballots: [ObjectId, Ballot][] = [];
    for (let bucket = 0; bucket < bucketCount; bucket += 1) {
      if (theirs.getUint32(bucket * 4, true) === ours[bucket]) continue;
      if (ballots.length >= maxObjectsPerComparison) break;
      buckets.push(bucket);
      for (const { record, ballot } of directory.bucket(bucket)) ballots.push([record.id, ballot]);
    }
    return { buckets, ballots };
  }

  /** Continues until both hosts have the same. A host that does not answer is asked again at its next heartbeats. */
  async #catchUp(host: HostId): Promise<void> {
    const { directory } = this.#options;
    for (;;) {
      const { buckets, ballots } = await this.#compare(host);
      if (buckets.length === 0) return;
      const theirs = new Map(ballots);
      const isNewer = (mine: Ballot | null, other: Ballot | null | undefined) =>
        compareBallots(mine, other ?? null) > 0;
      const newer: DirectoryEntry[] = [];
      for (const bucket of buckets) {
        for (const entry of directory.bucket(bucket)) {
          if (isNewer(entry.ballot, theirs.get(entry.record.id))) newer.push(entry);
        }
        if (newer.length > maxEntriesPerMessage) break;
      }
      const wanted = ballots
        .filter(([object, ballot]) => isNewer(ballot, directory.get(object)?.ballot))
        .map(([object]) => object);
      // What does not fit still differs in the next round.
      const sent = fitting(newer);
      if (sent.length > 0) this.#peer.send(host, 'directory.announce', sent);
      const learned = await this.#fetch(host, wanted.slice(0, maxEntriesPerMessage));
      this.#take(learned);
      if (sent.length === newer.length && learned.length === wanted.length) {
        if (ballots.length < maxObjectsPerComparison) return;
      }
    }
  }

  #compare(host: HostId): Promise<CompareAnswer> {
    const { directory, timings } = this.#options;
    const digests = new Uint8Array(bucketCount * 4);
    const view = new DataView(digests.buffer);
    for (const [bucket, digest] of directory.bucketDigests().entries()) {
      view.setUint32(bucket * 4, digest, true);
    }
    return new Promise((resolve, reject) => {
      this.#peer.request(
        host,
        'directory.compare',
        null,
        digests,
        timings.directorySyncMs,
        (error, body) => (error === null ? resolve(body) : reject(error)),
      );
    });
  }

  async #fetch(host: HostId, objects: readonly ObjectId[]): Promise<readonly DirectoryEntry[]> {
    if (objects.length === 0) return [];
    return await this.#peer.ask(
      host,
      'directory.fetch',
      objects,
      this.#options.timings.directorySyncMs,
    );
  }

  #compareWith(host: HostId): void {
    const { clock, timings } = this.#options;
    if (this.#comparing.has(host) || this.#comparing.size >= maxComparisons) return;
    const sinceMs = clock.now() - (this.#askedAtMs.get(host) ?? Number.NEGATIVE_INFINITY);
    if (sinceMs < timings.heartbeatIntervalMs) return;
    this.#comparing.add(host);
    this.#catchUp(host)
      .then(
        () => this.#noteCaughtUp(host),
        (error: unknown) => this.#log.debug(`directories not compared: ${String(error)}`, { host }),
      )
      .finally(() => this.#comparing.delete(host));
  }

  /**
   * A difference counts only if it lasts for a heartbeat: usually announcements are just on their way. While either
   * side keeps changing there is always a difference, which says nothing, and a comparison takes time in proportion to
   * the directory. So in that case only one host is compared with in each interval. (With 64 hosts and 20,000 objects
   * comparing was nine tenths of all work while VMs were made.)
   */
  #isWorthComparing(host: HostId, theirs: string): boolean {
    const { clock, directory, timings } = this.#options;
    const nowMs = clock.now();
    const ours = directory.digest();
    const before = this.#suspicious.get(host);
    const isSame = before?.theirs === theirs && before.ours === ours;
    if (before === undefined || !isSame) {
      const { firstSeenAtMs } = before ?? { firstSeenAtMs: nowMs };
      this.#suspicious.set(host, { theirs, ours, seenAtMs: nowMs, firstSeenAtMs });
    }
    if (before === undefined) return false;
    if (isSame && nowMs - before.seenAtMs >= timings.heartbeatIntervalMs / 2) return true;
    if (this.#fresh.has(host))
      return nowMs - before.firstSeenAtMs >= timings.heartbeatIntervalMs / 2;
    if (nowMs - before.firstSeenAtMs < timings.directorySyncMs) return false;
    if (nowMs - this.#comparedInMotionAtMs < timings.directorySyncMs) return false;
    this.#comparedInMotionAtMs = nowMs;
    return true;
  }
}

/** As many of the first entries as fit into one message, but at least one. */
function fitting(entries: readonly DirectoryEntry[]): DirectoryEntry[] {
  let characters = 0;
  const first: DirectoryEntry[] = [];
  for (const entry of entries.slice(0, maxEntriesPerMessage)) {
    characters += JSON.stringify(entry).length;
    if (first.length > 0 && characters > maxCharactersPerMessage) break;
    first.push(entry);
  }
  return first;
}
