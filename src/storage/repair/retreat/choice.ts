// Chooses the voters of an object while some of its home voters are away. It tries each further failure of a host or a site
// on a few groups, and takes the group that survives most of them and all that the home voters would survive. See
// docs/internals/protocols/vote-retreat.md.

import type { HostId } from '../../../model/ids.ts';
import { isMajority, majority, type Seat } from '../../../model/record.ts';

export interface Situation {
  readonly home: readonly Seat[];
  readonly current: readonly Seat[];
  /** Present hosts that could vote, the preferred ones first. */
  readonly spares: readonly Seat[];
  readonly isPresent: (seat: Seat) => boolean;
  /** The voter counts as away because it is about to stop, but it still votes. */
  readonly isStillUp: (seat: Seat) => boolean;
  readonly siteOf: (host: HostId) => string;
  readonly isWitness: (host: HostId) => boolean;
  /** Hosts whose joint failure stops the VM even if all others are up, because they have its only current data. */
  readonly anchor: readonly HostId[] | null;
}

export interface Choice {
  readonly seats: readonly Seat[];
  /** The group gives up the failure of the anchor, which the home voters would survive. */
  readonly isOneSided: boolean;
}

/** The hosts that one failure takes. */
type Failure = (host: HostId) => boolean;

/** Of equally good groups, `home` wins, and then `current`. Null: no acceptable group has a majority that is present. */
export function bestGroup(situation: Situation): Choice | null {
  const { home, current, isPresent } = situation;
  const groups = [home, current, ...candidates(situation)];
  const failures = failuresOf(groups.flat(), situation);
  let best: (Choice & { readonly fatal: number }) | null = null;
  for (const seats of groups) {
    const choice = survives(seats, isPresent) ? judge(seats, situation) : null;
    if (choice === null || isPremature(seats, situation)) continue;
    const fatal = failures.filter((takes) => !survives(seats, isPresent, takes)).length;
    if (best === null || fatal < best.fatal) best = { ...choice, fatal };
  }
  return best;
}

/** Null: the group would not survive a failure that the VM survives with its home voters, with or without the return of the
 * hosts that are away. */
export function judge(seats: readonly Seat[], situation: Situation): Choice | null {
  const { home, isPresent, anchor } = situation;
  const lost = failuresOf([...home, ...seats], situation).filter((takes) =>
    [isPresent, () => true].some(
      (isUp) => survives(home, isUp, takes) && !survives(seats, isUp, takes),
    ),
  );
  const stopsVmAnyway = (takes: Failure): boolean => anchor?.every(takes) === true;
  return lost.every(stopsVmAnyway) ? { seats, isOneSided: lost.length > 0 } : null;
}

/** Whether the group has fewer votes to spare than the home voters while the hosts that are about to stop are still up. It can
 * wait until they have stopped, if the home voters keep their majority then. */
function isPremature(seats: readonly Seat[], { home, isPresent, isStillUp }: Situation): boolean {
  const toSpare = (group: readonly Seat[]): number =>
    group.filter((seat) => isPresent(seat) || isStillUp(seat)).length - majority(group.length);
  return home.some(isStillUp) && survives(home, isPresent) && toSpare(seats) < toSpare(home);
}

function survives(
  seats: readonly Seat[],
  isUp: (seat: Seat) => boolean,
  takes: Failure = () => false,
): boolean {
  return isMajority(seats, (seat) => isUp(seat) && !takes(seat.host));
}

function failuresOf(seats: readonly Seat[], { siteOf }: Situation): Failure[] {
  const hosts = [...new Set(seats.map(({ host }) => host))];
  const sites = [...new Set(hosts.map(siteOf))];
  return [
    ...hosts.map((failed) => (host: HostId) => host === failed),
    ...sites.map((failed) => (host: HostId) => siteOf(host) === failed),
  ];
}

/** The groups that are worth trying, beginning with the smallest change. */
function candidates(situation: Situation): (readonly Seat[])[] {
  const { home, isPresent, siteOf, isWitness } = situation;
  const isAt = (site: string) => (seat: Seat) => siteOf(seat.host) === site;
  const inSite = substituted(home, situation, (spare, away) => isAt(siteOf(away.host))(spare));
  const spread = substituted(
    inSite,
    situation,
    (spare, _away, group) => !group.some(isAt(siteOf(spare.host))),
  );
  const anywhere = substituted(spread, situation, () => true);
  const sites = new Set(spread.filter(isPresent).map(({ host }) => siteOf(host)));
  const added = [...sites].flatMap((site) => sparesFor(spread, situation).find(isAt(site)) ?? []);
  const grown = added.length < 2 ? [] : [[...spread, ...added.slice(0, 2)]];
  const present = anywhere
    .filter(isPresent)
    .sort((a, b) => Number(isWitness(a.host)) - Number(isWitness(b.host)));
  const shrunk = present.map((_, last) => present.slice(0, last + 1)).reverse();
  return [spread, anywhere, ...grown, ...shrunk.filter(({ length }) => length % 2 === 1)];
}

/** Replaces each voter that is away by the first spare host that fits. Substitutes come last, so that the first reachable
 * voter, which looks after a stopped VM, stays the same. */
function substituted(
  seats: readonly Seat[],
  situation: Situation,
  fits: (spare: Seat, away: Seat, group: readonly Seat[]) => boolean,
): readonly Seat[] {
  let group = seats;
  for (const away of seats.filter((seat) => !situation.isPresent(seat))) {
    const spare = sparesFor(group, situation).find((one) => fits(one, away, group));
    if (spare !== undefined) group = [...group.filter((seat) => seat !== away), spare];
  }
  return group;
}

function sparesFor(group: readonly Seat[], { spares }: Situation): Seat[] {
  return spares.filter(({ host }) => group.every((seat) => seat.host !== host));
}
