import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../test/support/seeded-random.ts';
import { hostId, storeId } from '../../../model/ids.ts';
import { isMajority, type Seat } from '../../../model/record.ts';
import { bestGroup, type Situation } from './choice.ts';

const seats = (names: string): Seat[] =>
  names
    .split(' ')
    .filter(Boolean)
    .map((name) => ({ host: hostId(name), store: storeId(name) }));

/** A host's first letter is its site, and `w` is a witness. `isAnchored`: only present hosts have the VM's data. */
function situation(all: string, home: string, away: string, isAnchored: boolean): Situation {
  const isPresent = ({ host }: Seat): boolean => !away.split(' ').includes(host);
  const spares = seats(all).filter(isPresent);
  const full = spares.map(({ host }) => host).filter((host) => host !== 'w');
  return {
    home: seats(home),
    current: seats(home),
    spares,
    isPresent,
    isStillUp: () => false,
    siteOf: (host) => host.charAt(0),
    isWitness: (host) => host === 'w',
    anchor: isAnchored ? full : null,
  };
}

const rooms = 'a1 a2 a3 b1 b2 b3 w';
const roomA = 'a1 a2 a3';

it.each([
  ['five hosts', 'h1 h2 h3 h4 h5', 'h1 h2 h3', 'h1', true, 'h2 h3 h4'],
  ['three hosts', 'h1 h2 h3', 'h1 h2 h3', 'h1', true, 'h1 h2 h3'],
  ['five voters', 'h1 h2 h3 h4 h5 h6', 'h1 h2 h3 h4 h5', 'h1', true, 'h1 h2 h3 h4 h5'],
  ['five voters, two away', 'h1 h2 h3 h4 h5', 'h1 h2 h3 h4 h5', 'h1 h2', true, 'h3 h4 h5'],
  ['two nodes', 'a b w', 'a b w', 'a', true, 'b (one-sided)'],
  ['two nodes and a stopped VM', 'a b w', 'a b w', 'a', false, 'a b w'],
  ['two nodes without their witness', 'a b w', 'a b w', 'w', true, 'a b w'],
  ['a host of a room', rooms, 'a1 b1 w', 'a1', true, 'b1 w a2'],
  ['a room', rooms, 'a1 b1 w', roomA, true, 'b1 w b2 (one-sided)'],
  ['a room and a stopped VM', rooms, 'a1 b1 w', roomA, false, 'a1 b1 w'],
  ['a room and the witness', rooms, 'a1 b1 w', `${roomA} w`, true, 'b1 b2 b3 (one-sided)'],
  ['the witness of two rooms', rooms, 'a1 b1 w', 'w', true, 'a1 b1 w a2 b2'],
  ['one of three rooms', 'a1 b1 b2 c1 c2', 'a1 b1 c1', 'a1', true, 'a1 b1 c1 b2 c2'],
])('chooses the voters for %s', (_name, all, home, away, isAnchored, expected) => {
  const choice = bestGroup(situation(all, home, away, isAnchored));
  const hosts = choice?.seats.map(({ host }) => host).join(' ');
  expect(choice?.isOneSided ? `${hosts} (one-sided)` : hosts).toBe(expected);
});

it('gives up no second failure that leaves a host for the data, in random clusters', () => {
  let retreats = 0;
  for (let seed = 1; seed <= 500; seed += 1) {
    const random = new SeededRandom(`choice ${seed}`);
    const hosts = ['w', ...[1, 2, 3, 4, 5, 6].map((at) => `${random.pick(['a', 'b', 'c'])}${at}`)];
    const all = hosts.slice(random.below(2), 4 + random.below(4));
    const home = all.slice(0, all.length >= 5 && random.chance(0.3) ? 5 : 3);
    const first = random.pick([random.pick(home), random.pick(home).charAt(0)]);
    const away = all.filter((host) => host.startsWith(first));
    const given = situation(all.join(' '), home.join(' '), away.join(' '), random.chance(0.5));
    const chosen = bestGroup(given)?.seats ?? given.home;
    if (chosen !== given.home) retreats += 1;
    expect(new Set(chosen.map(({ host }) => host)).size).toBe(chosen.length);
    for (const second of [...all, 'a', 'b', 'c']) {
      if (given.anchor?.every((host) => host.startsWith(second))) continue;
      for (const stillAway of [away, []]) {
        const isUp = ({ host }: Seat) => !host.startsWith(second) && !stillAway.includes(host);
        const isLost = isMajority(given.home, isUp) && !isMajority(chosen, isUp);
        expect(isLost, `seed ${seed}: ${first}, then ${second}`).toBe(false);
      }
    }
  }
  expect(retreats).toBeGreaterThan(100);
});
