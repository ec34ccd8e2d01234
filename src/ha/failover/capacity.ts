// The room of the targets as the failover machine counts it: their free memory, less what it has ordered to start there
// and nobody has reported yet. Each room also has the number of starts that its target is working on, and how many it
// may work on.

import { unmetRequirement, unmetText } from '../../model/vm/capabilities.ts';
import { choose, fits, type Target, type Wishes } from '../placement/placement.ts';
import type { Entry } from './entry.ts';
import type { StartPace } from './start-throttle.ts';

export interface Room extends Target {
  freeMemoryBytes: number;
  startsInFlight: number;
  readonly startsAtOnce: number;
  /** The part of its free memory that VMs which come first are about to need. */
  keptBytes: number;
}

export function roomsOf(
  targets: readonly Target[],
  entries: Iterable<Entry>,
  pace: Pick<StartPace, 'startsAtOnce'>,
): Room[] {
  const rooms = targets.map((target) => {
    const startsAtOnce = pace.startsAtOnce(target.host);
    return { ...target, startsInFlight: 0, startsAtOnce, keptBytes: 0 };
  });
  for (const entry of entries) {
    if (entry.stage !== 'starting' && entry.stage !== 'unsettled') continue;
    const room = rooms.find((it) => it.host === entry.target);
    if (room === undefined) continue;
    if (entry.stage === 'starting') room.startsInFlight += 1;
    if (entry.wanted) room.freeMemoryBytes -= entry.candidate.memoryBytes; // else the host reports it
  }
  return rooms;
}

/** True if the VM fits, and the host has more room than when it was last of no use. */
export function isWorthTrying(entry: Entry, room: Room): boolean {
  const tried = entry.tried.get(room.host);
  return fits(entry.candidate, room) && (tried === undefined || room.freeMemoryBytes > tried);
}

/** Keeps room for VMs that can not be placed yet from those that come after them. Nobody knows where they will be
 * placed, so they may need the room of any host. The VMs must be passed in their order. After a large failure there are
 * thousands of them, so those with the same needs are counted together. */
export class RoomReservations {
  readonly #rooms: readonly Room[];
  #rank = Number.NEGATIVE_INFINITY;
  readonly #needs = new Map<string, { readonly need: Entry['candidate']; bytes: number }>();

  constructor(rooms: readonly Room[]) {
    this.#rooms = rooms;
  }

  /** The turn of this VM has come. Room that was kept for VMs of smaller ranks is not available to it. */
  reach({ rank }: Entry): void {
    if (rank === this.#rank) return;
    this.#rank = rank;
    for (const { need, bytes } of this.#needs.values()) {
      for (const room of this.#rooms) if (fits(need, room)) room.keptBytes += bytes;
    }
    this.#needs.clear();
  }

  keep({ candidate }: Entry): void {
    const { memoryBytes, cpus, affinity, requires } = candidate;
    const hosts = affinity?.required === true ? affinity.hosts.join() : '';
    const key = `${memoryBytes} ${cpus} ${hosts} ${JSON.stringify(requires)}`;
    const same = this.#needs.get(key);
    if (same === undefined) this.#needs.set(key, { need: candidate, bytes: memoryBytes });
    else same.bytes += memoryBytes;
  }
}

/** True if the host works on enough starts, or if its room must for now be left to VMs that come first. */
export function isBusy(room: Room, { candidate }: Entry): boolean {
  const isFullOfStarts = room.startsInFlight >= room.startsAtOnce;
  return isFullOfStarts || candidate.memoryBytes > room.freeMemoryBytes - room.keptBytes;
}

/** Takes room for the VM on the best of the hosts that are able, and makes that host its target; null if all are
 * busy. */
export function take(
  entry: Entry,
  able: readonly Room[],
  wishes: Pick<Wishes, 'inVain' | 'crowd' | 'dataHosts'>,
): Room | null {
  const free = able.filter((room) => !isBusy(room, entry));
  const { prefer, affinity } = entry.candidate;
  const host = choose(free, { prefer, affinity, ...wishes });
  const room = free.find((it) => it.host === host);
  if (room === undefined) return null;
  room.startsInFlight += 1;
  room.freeMemoryBytes -= entry.candidate.memoryBytes;
  entry.target = room.host;
  return room;
}

/** Notes that the VM fits on none of these hosts now, and returns why. A host that lacks a bridge or the like is not
 * noted, so that it is tried as soon as it has that. */
export function noteNoRoom(entry: Entry, rooms: readonly Room[]): string {
  const { memoryBytes, cpus, affinity, requires } = entry.candidate;
  const suited = (room: Room): boolean => unmetRequirement(requires, room.offer) === null;
  for (const room of rooms.filter(suited)) entry.tried.set(room.host, room.freeMemoryBytes);
  const only = affinity?.required === true ? affinity.hosts : null;
  const allowed = rooms.filter(({ host }) => only?.includes(host) ?? true);
  const unmet = unmetText(requires, allowed);
  if (unmet !== null && !allowed.some(suited)) return unmet;
  const processors = cpus === 1 ? '1 processor' : `${cpus} processors`;
  const need = `${Math.ceil(memoryBytes / 2 ** 20)} MiB of memory and ${processors}`;
  const nobody = unmet === null ? 'no host' : `${unmet}, and no other host`;
  const where = only === null || unmet !== null ? nobody : `none of ${only.join(', ')}`;
  return `${where} that can reach it has ${need} for it`;
}
