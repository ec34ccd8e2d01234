// Garbage collection of tombstones, once nothing is left that could resurrect their objects. Periodically one host asks
// all members which of the old tombstones they know and no longer need. All members drop what all of them confirm. A
// member that misses this syncs its tombstones to the others again, and a later round collects them. Only
// the ids of VMs remain (forgotten.ts).
// docs/internals/protocols/register.md, "Tombstones", explains why no live record comes back.

import { compareBallots } from '../../model/ballot.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, VmId } from '../../model/ids.ts';
import {
  joinedAtCreation,
  type ObjectRecord,
  type Seat,
  type Tombstone,
  votersOf,
} from '../../model/record.ts';
import { namedObjects } from '../../model/storage/kept-spares.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Timer } from '../../ports/clock.ts';
import { promised } from '../../ports/disk-calls.ts';
import type { Log } from '../../ports/log.ts';
import { createForgotten, type Forgotten } from './forgotten.ts';
import type { ConfirmRequest, DirectoryMessages, ObjectVersion } from './messages.ts';
import type { DirectoryParts } from './parts.ts';
import { Shedding } from './shedding.ts';
import { Strays } from './strays.ts';

/** How many tombstones are asked about at a time. */
const maxTombstones = 1000;

interface TombstonesOptions
  extends Pick<
    DirectoryParts,
    | 'peer'
    | 'clock'
    | 'log'
    | 'timings'
    | 'directory'
    | 'registers'
    | 'records'
    | 'sync'
    | 'members'
  > {
  readonly isReachable: (host: HostId) => boolean;
  /** Objects that have components on this host. Rejects if that cannot be found out. */
  readonly objectsHere: () => Promise<ReadonlySet<ObjectId>>;
}

export class Tombstones {
  readonly #options: TombstonesOptions;
  readonly #peer: TypedPeer<DirectoryMessages>;
  readonly #log: Log;
  /** Since when this host has known each tombstone. */
  readonly #knownSinceMs = new Map<ObjectId, number>();
  #timer: Timer | null = null;
  #isCollecting = false;
  #isStopped = false;
  readonly #forgotten: Forgotten;
  readonly #shedding: Shedding;
  readonly #strays: Strays;

  constructor(options: TombstonesOptions) {
    this.#options = options;
    this.#peer = typedPeer<DirectoryMessages>(options.peer);
    this.#log = options.log.child('tombstones');
    for (const { record } of options.directory.entries()) this.#notice(record);
    options.directory.onChange((record) => this.#notice(record));
    this.#forgotten = createForgotten(options);
    this.#shedding = new Shedding({ ...options, self: options.peer.self, log: this.#log });
    this.#strays = new Strays({ ...options, log: this.#log });
    this.#peer.on('tombstones.confirm', (_from, request, _payload, reply) => {
      this.#confirm(request).then(
        (confirmed) => reply.ok(confirmed),
        (error: unknown) => reply.fail(new HoldfastError('store-damaged', String(error))),
      );
    });
    this.#peer.on('tombstones.forget', (_from, versions) => this.#forget(versions));
  }

  start(): void {
    this.#poll();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #notice({ kind, id }: ObjectRecord): void {
    if (kind === 'tombstone') this.#knownSinceMs.set(id, this.#options.clock.now());
  }

  #members(): HostId[] {
    return [...this.#options.members()].sort();
  }

  #isOld(object: ObjectId): boolean {
    const { clock, timings } = this.#options;
    const sinceMs = this.#knownSinceMs.get(object) ?? Number.POSITIVE_INFINITY;
    return clock.now() - sinceMs >= timings.tombstoneAgeMs;
  }

  #known([object, ballot]: ObjectVersion): Tombstone | null {
    const entry = this.#options.directory.get(object);
    if (entry?.record.kind !== 'tombstone') return null;
    return compareBallots(entry.ballot, ballot) === 0 ? entry.record : null;
  }

  /** Whether no store that may come back has an older state of the object, as far as this host's stores go. */
  #isAlone(tombstone: Tombstone): boolean {
    const isAtHand = ({ host, store }: Seat): boolean =>
      host !== this.#peer.self || store === this.#options.registers.store;
    if (tombstone.everVoted !== undefined) return tombstone.everVoted.every(isAtHand);
    if (tombstone.votersChanged === true) return false;
    return votersOf(tombstone).every((one) => one.joined === joinedAtCreation && isAtHand(one));
  }

  /** Returns a test for tombstones: may some host still need to know that the object, or its VM, was removed? */
  #needed(): (tombstone: Tombstone) => boolean {
    const disksOfVms = new Set<ObjectId>();
    const vmsOfDisks = new Set<VmId>();
    for (const { record } of this.#options.directory.entries()) {
      if (record.kind === 'namespace')
        for (const disk of namedObjects(record)) disksOfVms.add(disk);
      // Disks, and objects of kinds that only newer builds know.
      else if (record.kind !== 'tombstone') vmsOfDisks.add(record.vm);
    }
    return ({ id, vm, endsVm }) => disksOfVms.has(id) || (endsVm === true && vmsOfDisks.has(vm));
  }

  async #confirm({ members: theirs, tombstones }: ConfirmRequest): Promise<ObjectId[]> {
    const { registers } = this.#options;
    // A host that only one of the two regards as a member would not be asked.
    if (this.#members().join() !== theirs.join()) return [];
    const isNeeded = this.#needed();
    const found = tombstones.filter((version) => {
      const tombstone = this.#known(version);
      return (
        tombstone !== null &&
        this.#isOld(tombstone.id) &&
        this.#isAlone(tombstone) &&
        !isNeeded(tombstone) &&
        registers.hasNothingBut(...version)
      );
    });
    if (found.length === 0) return [];
    const here = await this.#options.objectsHere();
    await promised((done) => registers.settle(done));
    return found.map(([object]) => object).filter((object) => !here.has(object));
  }

  #forget(versions: readonly ObjectVersion[]): void {
    const { directory, registers } = this.#options;
    for (const version of versions) {
      const tombstone = this.#known(version);
      if (tombstone === null) continue;
      const { id: object, vm, endsVm } = tombstone;
      directory.remove(object);
      this.#knownSinceMs.delete(object);
      registers.forget({ object, dropped: true, ...(endsVm && { vm }) }, (error) => {
        if (error !== null)
          this.#log.debug(`${object} keeps its tombstone until the next start: ${error.message}`);
      });
    }
  }

  /** The tombstones that may go as far as this host can tell, the oldest first. Each slice is found when it is asked for. */
  *#due(): IterableIterator<ObjectVersion[]> {
    let found: ObjectVersion[] = [];
    for (const object of this.#knownSinceMs.keys()) {
      const entry = this.#options.directory.get(object);
      if (entry?.record.kind !== 'tombstone') continue;
      if (!this.#isOld(object) || !this.#isAlone(entry.record)) continue;
      if (found.push([object, entry.ballot]) < maxTombstones) continue;
      yield found;
      found = [];
    }
    if (found.length > 0) yield found;
  }

  async #collectAll(all: readonly HostId[]): Promise<void> {
    this.#isCollecting = true;
    try {
      for (const slice of this.#due()) {
        await this.#collect(all, slice);
        if (this.#isStopped) return;
      }
    } catch (error) {
      this.#log.debug(`cannot collect tombstones now: ${String(error)}`);
    } finally {
      this.#isCollecting = false;
    }
  }

  async #collect(all: readonly HostId[], tombstones: readonly ObjectVersion[]): Promise<void> {
    const request: ConfirmRequest = { members: all, tombstones };
    const answers = await Promise.all(
      all.map((host) =>
        this.#peer.ask(host, 'tombstones.confirm', request, this.#options.timings.directorySyncMs),
      ),
    );
    const confirmed = answers.map((answer) => new Set(answer));
    const gone = tombstones.filter(([object]) => confirmed.every((some) => some.has(object)));
    if (gone.length === 0) return;
    this.#log.debug(`collecting ${gone.length} tombstones`);
    this.#peer.sendAll(all, 'tombstones.forget', gone);
  }

  #poll(): void {
    const { clock, timings } = this.#options;
    this.#timer = clock.after(timings.tombstoneIntervalMs, () => this.#poll());
    this.#forgotten.offer();
    this.#shedding.look();
    const all = this.#members();
    if (all[0] !== this.#peer.self || !all.every(this.#options.isReachable))
      return this.#strays.reset();
    this.#strays.look();
    if (!this.#isCollecting) void this.#collectAll(all);
  }
}
