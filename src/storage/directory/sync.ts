// Anti-entropy between the directories of all hosts. Each commit is announced to all hosts at once. If the digests of
// two hosts (in their heartbeats) still differ, one asks the other which objects differ, bucket by bucket. It sends its
// newer records and fetches the other's, round by round, until nothing is left. On a witness's line, which may be
// narrow, the rounds are small, and so are bursts of announcements.

import { type Ballot, compareBallots } from '../../model/ballot.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { mapInPool } from '../../model/primitives/pool.ts';
import type { Environment } from '../../peer/environment.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { promised } from '../../ports/disk-calls.ts';
import type { Log } from '../../ports/log.ts';
import { bucketCount, type Directory, type DirectoryEntry } from './directory.ts';
import type { CompareAnswer, ComparePage, DirectoryMessages } from './messages.ts';

/** Limits of one message. They let a host that has everything to learn send heartbeats between two messages. */
const maxObjectsPerComparison = 2000;
const maxEntriesPerMessage = 500;
const maxCharactersPerMessage = 4 * 1024 * 1024;
/** A message about more objects than this is handled like a slice of a long computation. */
const maxObjectsAtOnce = 64;
/** Towards a far host. `characters` bounds one message, and the announcements of one heartbeat interval. A record that is
 * not known here counts as `unknownCharacters`. */
const far = { objectsPerPage: 64, characters: 24 * 1024, unknownCharacters: 2048 };
const wholeDirectory: ComparePage = { from: 0, objects: maxObjectsPerComparison };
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

interface DirectorySyncOptions extends Pick<Environment, 'peer' | 'clock' | 'log' | 'timings'> {
  readonly directory: Directory;
  /** Only members' records are accepted: a removed host may still send records of objects whose tombstones are gone. */
  readonly isMember: (host: HostId) => boolean;
  /** See `Topology`. Absent: no host is. */
  readonly isFar?: (host: HostId) => boolean;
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
  /** For fresh hosts that are far: what `caughtUp` has begun to learn from them in the present session. */
  readonly #learning = new Map<HostId, Promise<void>>();
  /** On a witness, all hosts are behind one line, and most know the same. */
  readonly #farLine = new Mutex();
  /** Far hosts from which `want` is fetching. */
  readonly #fetching = new Set<HostId>();
  /** What was announced to far hosts in the present heartbeat interval. */
  #announced = { sinceMs: 0, characters: 0 };
  #comparedInMotionAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: DirectorySyncOptions) {
    this.#options = options;
    this.#peer = typedPeer<DirectoryMessages>(options.peer);
    this.#log = options.log.child('directory');
    this.#peer.onSession((host, up) => {
      this.#learning.delete(host);
      if (up) this.#fresh.add(host);
      else this.#fresh.delete(host);
    });
    this.#peer.serve('directory.announce', (entries, { from }) =>
      this.#inTurn(entries.length, () => {
        if (options.isMember(from)) this.#take(entries);
        return null;
      }),
    );
    this.#peer.serve('directory.compare', (asked, { from, payload }) => {
      this.#askedAtMs.set(from, options.clock.now());
      const page = asked ?? wholeDirectory;
      return this.#inTurn(page.objects, () => this.#differences(page, payload));
    });
    this.#peer.serve('directory.fetch', (wanted) =>
      this.#inTurn(wanted.length, () => {
        const known = wanted.flatMap((object) => options.directory.get(object) ?? []);
        return fitting(known, maxCharactersPerMessage, sizeOf);
      }),
    );
  }

  /** Work on many objects waits for a turn of the clock's budget. After a boot, all hosts may compare with the same one,
   * whose heartbeats must not wait for all of that. */
  #inTurn<Result>(objects: number, work: () => Result): Result | Promise<Result> {
    const { budget } = this.#options.clock;
    if (budget === undefined || objects <= maxObjectsAtOnce) return work();
    return new Promise<void>((resolve) => budget.take(resolve)).then(work);
  }

  /** Sends a committed record to all connected hosts except `notified`, which learn of it as voters. */
  announce(entry: DirectoryEntry, notified: readonly HostId[]): void {
    const others = this.#peer
      .connected()
      .filter((host) => host !== this.#peer.self && !notified.includes(host));
    const near = others.filter((host) => !this.#isFar(host));
    const hosts = near.length === others.length || this.#fitsFarLine(entry) ? others : near;
    if (hosts.length > 0) this.#peer.sendAll(hosts, 'directory.announce', [entry]);
  }

  /** A far host learns the rest of a burst by comparison. */
  #fitsFarLine(entry: DirectoryEntry): boolean {
    const { clock, timings } = this.#options;
    if (clock.now() - this.#announced.sinceMs >= timings.heartbeatIntervalMs)
      this.#announced = { sinceMs: clock.now(), characters: 0 };
    if (this.#announced.characters >= far.characters) return false;
    this.#announced.characters += sizeOf(entry);
    return true;
  }

  #isFar(host: HostId): boolean {
    return this.#options.isFar?.(host) === true;
  }

  /** The first of these objects, as many as a far host may send in one message. */
  #farPortion(
    objects: readonly ObjectId[],
    sizes?: ReadonlyMap<ObjectId, number | undefined>,
  ): ObjectId[] {
    return fitting(objects, far.characters, (object) => {
      const known = this.#options.directory.get(object);
      return sizes?.get(object) ?? (known === null ? far.unknownCharacters : sizeOf(known));
    });
  }

  /** Fetches these objects from the host, which is known to have something newer of them. */
  want(host: HostId, objects: readonly ObjectId[]): void {
    if (this.#fetching.has(host)) return; // a comparison finds them
    const isFar = this.#isFar(host);
    if (isFar) this.#fetching.add(host);
    this.#fetch(host, isFar ? this.#farPortion(objects) : objects.slice(0, maxEntriesPerMessage))
      .then(
        (entries) => this.#take(entries),
        (error: unknown) => this.#log.debug(`records not fetched: ${String(error)}`, { host }),
      )
      .finally(() => this.#fetching.delete(host));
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
      Promise.allSettled([
        this.#isFar(host)
          ? this.#learnFrom(host)
          : this.#catchUp(host).then(() => this.#noteCaughtUp(host)),
      ]),
    );
  }

  /** Sends nothing, because it can take minutes to fill an emptied witness. The host stays fresh, so a comparison does that. */
  #learnFrom(host: HostId): Promise<void> {
    return this.#learning.getOrInsertComputed(host, () => {
      const learning: Promise<void> = this.#farLine
        .run(() => this.#catchUpByPages(host, 'fetch'))
        .then(
          () => void this.#compared.add(host),
          () => void (this.#learning.get(host) === learning && this.#learning.delete(host)),
        );
      return learning;
    });
  }

  /** Whether this daemon has, at some time, known all that the host knew. */
  hasCompared(host: HostId): boolean {
    return this.#compared.has(host);
  }

  /** Whether that has been so in the present session with the host. */
  isCaughtUp(host: HostId): boolean {
    return this.#compared.has(host) && this.#peer.isConnected(host) && !this.#fresh.has(host);
  }

  #noteCaughtUp(host: HostId): void {
    this.#fresh.delete(host);
    this.#compared.add(host);
  }

  #take(entries: readonly DirectoryEntry[]): void {
    for (const entry of entries) this.#options.directory.update(entry);
  }

  #differences(page: ComparePage, payload: Uint8Array): CompareAnswer {
    const { directory } = this.#options;
    const theirs = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
    const ours = directory.bucketDigests();
    const buckets: number[] = [];
    const ballots: [ObjectId, Ballot][] = [];
    for (let bucket = page.from; bucket < bucketCount; bucket += 1) {
      if (theirs.getUint32(bucket * 4, true) === ours[bucket]) continue;
      if (ballots.length >= page.objects) break;
      buckets.push(bucket);
      for (const { record, ballot } of directory.bucket(bucket)) ballots.push([record.id, ballot]);
    }
    if (page === wholeDirectory) return { buckets, ballots };
    return {
      buckets,
      ballots,
      sizes: ballots.map(([object]) => sizeOf(directory.get(object) as DirectoryEntry)),
    };
  }

  /** Continues until both hosts have the same. A host that does not answer is asked again at its next heartbeats. */
  async #catchUp(host: HostId): Promise<void> {
    if (this.#isFar(host)) return this.#catchUpByPages(host, 'exchange');
    for (;;) {
      const answer = await this.#compare(host, null);
      const { buckets, ballots } = answer;
      if (buckets.length === 0) return;
      const { newer, wanted } = this.#news(answer, maxEntriesPerMessage);
      // What does not fit still differs in the next round.
      const sent = fitting(newer, maxCharactersPerMessage, sizeOf);
      if (sent.length > 0) this.#peer.send(host, 'directory.announce', sent);
      const learned = await this.#fetch(host, wanted.slice(0, maxEntriesPerMessage));
      this.#take(learned);
      if (sent.length === newer.length && learned.length === wanted.length) {
        if (ballots.length < maxObjectsPerComparison) return;
      }
    }
  }

  /** One pass over the buckets, with one small message in flight in each direction. */
  async #catchUpByPages(host: HostId, mode: 'exchange' | 'fetch'): Promise<void> {
    const { directorySyncMs } = this.#options.timings;
    for (let from = 0; from < bucketCount;) {
      const answer = await this.#compare(host, { from, objects: far.objectsPerPage });
      if (answer.buckets.length === 0) return;
      const sends = mode === 'exchange';
      const most = sends ? far.objectsPerPage : Number.POSITIVE_INFINITY;
      const { wanted, lastBucket, ...news } = this.#news(answer, most);
      // Many hosts may find the same. A large record is left to the other host, which fetches it from one.
      const newer = news.newer.filter((entry) => sends && sizeOf(entry) <= far.characters);
      const sizes = new Map(answer.ballots.map(([object], at) => [object, answer.sizes?.[at]]));
      while (newer.length + wanted.length > 0) {
        const sent = newer.splice(0, fitting(newer, far.characters, sizeOf).length);
        if (sent.length > 0) this.#peer.send(host, 'directory.announce', sent);
        // Even an empty reply says that the announcement has left the line.
        const asked = wanted.splice(0, this.#farPortion(wanted, sizes).length);
        this.#take(await this.#peer.ask(host, 'directory.fetch', asked, directorySyncMs));
      }
      if (answer.ballots.length < far.objectsPerPage && lastBucket === answer.buckets.at(-1))
        return;
      from = Math.max(from, lastBucket) + 1;
    }
  }

  /** What each host has to learn. `newer` ends with `lastBucket`, in which it exceeds `most` entries. */
  #news({ buckets, ballots }: CompareAnswer, most: number) {
    const { directory } = this.#options;
    const theirs = new Map(ballots);
    const isNewer = (mine: Ballot | null, other: Ballot | null | undefined) =>
      compareBallots(mine, other ?? null) > 0;
    const newer: DirectoryEntry[] = [];
    let lastBucket = 0;
    for (const bucket of buckets) {
      for (const entry of directory.bucket(bucket)) {
        if (isNewer(entry.ballot, theirs.get(entry.record.id))) newer.push(entry);
      }
      lastBucket = bucket;
      if (newer.length > most) break;
    }
    const wanted = ballots
      .filter(([object, ballot]) => isNewer(ballot, directory.get(object)?.ballot))
      .map(([object]) => object);
    return { newer, wanted, lastBucket };
  }

  #compare(host: HostId, page: ComparePage | null): Promise<CompareAnswer> {
    const { directory, timings } = this.#options;
    const digests = new Uint8Array(bucketCount * 4);
    const view = new DataView(digests.buffer);
    for (const [bucket, digest] of directory.bucketDigests().entries()) {
      view.setUint32(bucket * 4, digest, true);
    }
    return promised((done) =>
      this.#peer.request(host, 'directory.compare', page, digests, timings.directorySyncMs, done),
    );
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
    if (this.#isFar(host) && [...this.#comparing].some((other) => this.#isFar(other))) return;
    const sinceMs = clock.now() - (this.#askedAtMs.get(host) ?? Number.NEGATIVE_INFINITY);
    // A far host that has asked sends no large records.
    if (sinceMs < timings.heartbeatIntervalMs && !this.#isFar(host)) return;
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

const sizeOf = (entry: DirectoryEntry): number => JSON.stringify(entry).length;

/** As many of the first items as fit into one message, but at least one. */
function fitting<Item>(
  items: readonly Item[],
  maxCharacters: number,
  size: (item: Item) => number,
): Item[] {
  let characters = 0;
  const first: Item[] = [];
  for (const item of items.slice(0, maxEntriesPerMessage)) {
    characters += size(item);
    if (first.length > 0 && characters > maxCharacters) break;
    first.push(item);
  }
  return first;
}
