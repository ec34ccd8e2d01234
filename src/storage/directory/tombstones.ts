// Garbage collection of tombstones, once nothing is left that could resurrect their objects. Periodically one host asks
// all members which of the old tombstones they know and no longer need. All members drop what all of them confirm. A
// member that misses this syncs its tombstones to the others again, and a later round collects them. Only
// the ids remain (forgotten.ts).
// docs/internals/protocols/register.md, "Tombstones", explains why no live record comes back.

import { compareBallots } from '../../model/ballot.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import {
  joinedAtCreation,
  type ObjectRecord,
  type Tombstone,
  votersOf,
} from '../../model/record.ts';
import type { Peer } from '../../peer/peer.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Registers } from '../register/registers.ts';
import type { Directory } from './directory.ts';
import { createForgotten } from './forgotten.ts';
import type { ConfirmRequest, DirectoryMessages, ObjectVersion } from './messages.ts';

/** How many tombstones are asked about at a time. */
const maxTombstones = 1000;

export interface Tombstones {
  start(): void;
  stop(): void;
}

export function createTombstones(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly log: Log;
  readonly timings: Timings;
  readonly directory: Directory;
  readonly registers: Registers;
  readonly members: () => readonly HostId[];
  readonly isReachable: (host: HostId) => boolean;
  /** Objects that have components on this host. Rejects if that cannot be found out. */
  readonly objectsHere: () => Promise<ReadonlySet<ObjectId>>;
}): Tombstones {
  const { clock, timings, directory, registers } = options;
  const peer = typedPeer<DirectoryMessages>(options.peer);
  const log = options.log.child('tombstones');
  /** Since when this host has known each tombstone. Those that it asked about most recently come last. */
  const knownSinceMs = new Map<ObjectId, number>();
  let timer: Timer | null = null;

  function notice({ kind, id }: ObjectRecord): void {
    if (kind === 'tombstone') knownSinceMs.set(id, clock.now());
  }
  for (const { record } of directory.entries()) notice(record);
  directory.onChange(notice);
  const forgotten = createForgotten(options);

  const members = () => [...options.members()].sort();

  function isOld(object: ObjectId): boolean {
    const sinceMs = knownSinceMs.get(object) ?? Number.POSITIVE_INFINITY;
    return clock.now() - sinceMs >= timings.tombstoneAgeMs;
  }

  function known([object, ballot]: ObjectVersion): Tombstone | null {
    const entry = directory.get(object);
    if (entry?.record.kind !== 'tombstone') return null;
    return compareBallots(entry.ballot, ballot) === 0 ? entry.record : null;
  }

  /** Whether no store that may come back has an older state of the object, as far as this host's stores go. */
  function isAlone(tombstone: Tombstone): boolean {
    if (tombstone.votersChanged === true) return false;
    return votersOf(tombstone).every(
      ({ host, store, joined }) =>
        joined === joinedAtCreation && (host !== peer.self || store === registers.store),
    );
  }

  /** Returns a test for tombstones: may some host still need to know that the object, or its VM, was removed? */
  function needed(): (tombstone: Tombstone) => boolean {
    const disksOfVms = new Set<ObjectId>();
    const vmsOfDisks = new Set<VmId>();
    for (const { record } of directory.entries()) {
      if (record.kind === 'namespace') for (const disk of record.disks) disksOfVms.add(disk);
      // Disks, and objects of kinds that only newer builds know.
      else if (record.kind !== 'tombstone') vmsOfDisks.add(record.vm);
    }
    return ({ id, vm, endsVm }) => disksOfVms.has(id) || (endsVm === true && vmsOfDisks.has(vm));
  }

  async function confirm({ members: theirs, tombstones }: ConfirmRequest): Promise<ObjectId[]> {
    // A host that only one of the two regards as a member would not be asked.
    if (members().join() !== theirs.join()) return [];
    const isNeeded = needed();
    const found = tombstones.filter((version) => {
      const tombstone = known(version);
      return (
        tombstone !== null &&
        isOld(tombstone.id) &&
        isAlone(tombstone) &&
        !isNeeded(tombstone) &&
        registers.hasNothingBut(...version)
      );
    });
    if (found.length === 0) return [];
    const here = await options.objectsHere();
    await new Promise<void>((resolve, reject) =>
      registers.settle((error) => (error === null ? resolve() : reject(error))),
    );
    return found.map(([object]) => object).filter((object) => !here.has(object));
  }

  peer.on('tombstones.confirm', (_from, request, _payload, reply) => {
    confirm(request).then(
      (confirmed) => reply.ok(confirmed),
      (error: unknown) => reply.fail(new HoldfastError('store-damaged', String(error))),
    );
  });

  peer.on('tombstones.forget', (_from, versions) => {
    for (const version of versions) {
      if (known(version) === null) continue;
      const [object] = version;
      directory.remove(object);
      knownSinceMs.delete(object);
      registers.forget(object, (error) => {
        if (error !== null)
          log.debug(`${object} keeps its tombstone until the next start: ${error.message}`);
      });
    }
  });

  /** The oldest tombstones that may go as far as this host can tell. */
  function next(): ObjectVersion[] {
    const found: ObjectVersion[] = [];
    for (const object of knownSinceMs.keys()) {
      if (found.length === maxTombstones) break;
      const entry = directory.get(object);
      if (entry?.record.kind !== 'tombstone' || !isOld(object) || !isAlone(entry.record)) continue;
      found.push([object, entry.ballot]);
    }
    // Move these to the end, so that tombstones that some host still needs do not hold up the others.
    for (const [object] of found) {
      const sinceMs = knownSinceMs.get(object) as number;
      knownSinceMs.delete(object);
      knownSinceMs.set(object, sinceMs);
    }
    return found;
  }

  async function collect(
    all: readonly HostId[],
    tombstones: readonly ObjectVersion[],
  ): Promise<void> {
    const request: ConfirmRequest = { members: all, tombstones };
    const answers = await Promise.all(
      all.map((host) => peer.ask(host, 'tombstones.confirm', request, timings.directorySyncMs)),
    );
    const confirmed = answers.map((answer) => new Set(answer));
    const gone = tombstones.filter(([object]) => confirmed.every((some) => some.has(object)));
    if (gone.length === 0) return;
    log.debug(`collecting ${gone.length} tombstones`);
    peer.sendAll(all, 'tombstones.forget', gone);
  }

  function poll(): void {
    timer = clock.after(timings.tombstoneIntervalMs, poll);
    forgotten.offer();
    const all = members();
    if (all[0] !== peer.self || !all.every(options.isReachable)) return;
    const tombstones = next();
    if (tombstones.length === 0) return;
    collect(all, tombstones).catch((error: unknown) =>
      log.debug(`cannot collect tombstones now: ${String(error)}`),
    );
  }

  return {
    start: poll,
    stop: () => timer?.cancel(),
  };
}
