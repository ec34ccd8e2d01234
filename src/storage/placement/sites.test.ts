import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { type HostId, hostId, storeId } from '../../model/ids.ts';
import { wantedVoters } from '../repair/wanted-voters.ts';
import { type PlacementHost, placeObject } from './placement.ts';
import { createSites } from './site-watch.ts';
import { fatalSites, type SiteMember, siteMapOf, siteWithAllCopies } from './sites.ts';

/** `a1` is at site `a`. A witness begins with `w`, and `w-b` is at `b`. `x1` and `w` have no site. */
function membersOf(names: string): SiteMember[] {
  return names.split(' ').map((name) => ({
    host: hostId(name),
    kind: name.startsWith('w') ? 'witness' : 'full',
    site: /^(?:w-)?([a-d])/.exec(name)?.[1] ?? null,
  }));
}

const hosts = (names: string): HostId[] => names.split(' ').map(hostId);
const mirror = { failuresToTolerate: 1, stripes: 1 };

it('names the sites that have all replicas, or leave no majority', () => {
  const { of } = siteMapOf(membersOf('a1 a2 b1 b2 w'));
  expect(fatalSites(of, { replicas: hosts('a1 b1'), voters: hosts('a1 b1 w') })).toEqual([]);
  expect(fatalSites(of, { replicas: hosts('a1 b1'), voters: hosts('a1 b1 b2') })).toEqual(['b']);
  expect(fatalSites(of, { replicas: hosts('a1 a2') })).toEqual(['a']);
  expect(fatalSites(of, { voters: hosts('a1 b1'), votes: 3 })).toEqual(['a', 'b']);
});

it.each([
  ['a1 a2 a3 b1 w-b', 'b'],
  ['a1 b1 b2', 'b'],
  ['b1 b2 a1 a2', 'a'],
  ['a1 a2 b1 b2 w', null],
  ['a1 a2 w-b', null],
  ['a1 x1 x2', null],
  ['a1 a2 x1', null],
  ['x1 x2 w', null],
])('gives the majority of %s to the site %s', (names, prevailing) => {
  expect(siteMapOf(membersOf(names)).prevailing).toBe(prevailing);
});

it('wants a copy of a file at a second site only if that has a full host', () => {
  const siteOf = (names: string, holders: string) =>
    siteWithAllCopies(siteMapOf(membersOf(names)), hosts(holders));
  expect(siteOf('a1 a2 a3 b1', 'a1 a2 a3')).toBe('a');
  expect(siteOf('a1 a2 a3 b1', 'a1 b1')).toBeNull();
  expect(siteOf('a1 a2 a3 w', 'a1 a2 a3')).toBeNull();
});

function watched(names: string) {
  const clock = new VirtualClock();
  const state = { members: membersOf(names), away: [] as string[], nowMs: 0 };
  clock.now = () => state.nowMs;
  const sites = createSites({
    clock,
    members: () => state.members,
    isAvailable: (host) => !state.away.includes(host),
    settledMs: 10,
    goneMs: 100,
  });
  const pass = (ms: number, ...away: string[]): void => {
    state.away = away;
    sites.refresh();
    state.nowMs += ms;
    sites.refresh();
  };
  return { sites, state, pass };
}

const atOneSite = { policy: mirror, replicas: hosts('a1 a2'), voters: hosts('a1 a2 w') };

it('spreads to the steady host of a site whose other host keeps coming and going', () => {
  const { sites, pass } = watched('a1 a2 b1 b2 x1 w');
  pass(10, 'b1', 'b2', 'x1');
  expect(sites.canSpread(atOneSite, 'replicas')).toBe(false);
  pass(8, 'b2', 'x1');
  pass(4, 'x1');
  expect(sites.isSteady(hostId('b1')), 'b2 has just returned').toBe(false);
  pass(4, 'b2', 'x1');
  pass(4, 'x1');
  expect(hosts('b1 b2').map(sites.isSteady)).toEqual([true, false]);
  expect(sites.canSpread(atOneSite, 'replicas')).toBe(true);
});

it('spreads at once to a host that returns from one short absence', () => {
  const { sites, pass } = watched('a1 a2 b1 w');
  const canSpreadAfter = (presentMs: number, awayMs: number): boolean => {
    pass(presentMs);
    pass(awayMs, 'b1');
    pass(0);
    return sites.canSpread(atOneSite, 'replicas');
  };
  expect(canSpreadAfter(10, 99)).toBe(true);
  expect(canSpreadAfter(9, 1), 'it keeps coming and going').toBe(false);
  expect(canSpreadAfter(10, 100), 'it was gone').toBe(false);
});

it('waits until most hosts have a site, and none has got one lately', () => {
  const { sites, state, pass } = watched('a1 a2 b1 b2 w');
  const named = state.members;
  state.members = named.map((one) => (one.host === 'b1' ? one : { ...one, site: null }));
  pass(100);
  expect(sites.canSpread(atOneSite, 'replicas')).toBe(false);
  state.members = named;
  pass(9);
  expect(sites.canSpread(atOneSite, 'replicas')).toBe(false);
  pass(1);
  expect(sites.canSpread(atOneSite, 'replicas')).toBe(true);
});

it('moves a replica for the majority', () => {
  const { sites } = watched('a1 a2 b1 b2 w-b');
  const all = hosts('a1 a2 b1');
  const placement = { policy: { ...mirror, replicas: 3 }, replicas: all, voters: all };
  expect(sites.couldSpread(placement, 'replicas')).toBe(true);
  expect(sites.couldSpread(placement, 'votes')).toBe(false);
});

it('places objects and moves votes to where nothing moves them again', async () => {
  const layouts = fc.array(
    fc.tuple(fc.constantFrom('a', 'a', 'b', 'b', 'c'), fc.nat(4), fc.nat(99)),
    {
      minLength: 5,
      maxLength: 9,
    },
  );
  const property = fc.property(layouts, fc.nat(1), fc.nat(2), (drawn, more, extra) => {
    const names = drawn.map(([site, kind], at) => `${kind === 0 ? 'w-' : ''}${site}${at}`);
    const { sites, state, pass } = watched(names.join(' '));
    pass(10);
    const f = 1 + more;
    const policy = { ...mirror, failuresToTolerate: f, replicas: f + 1 + Math.min(f, extra) };
    fc.pre(state.members.filter(({ kind }) => kind === 'full').length >= policy.replicas);
    const all = state.members.map(
      (one, at): PlacementHost => ({
        ...one,
        store: storeId(one.host),
        freeBytes: 10 + (drawn[at]?.[2] ?? 0),
        prevails: one.site === sites.map().prevailing,
      }),
    );
    const { dataHosts, voters } = placeObject(policy, 1, all);
    const replicas = dataHosts.map(({ host }) => host);
    const others = all.filter(({ host }) => !replicas.includes(host));
    const moved = wantedVoters({
      policy,
      voters: [...dataHosts, ...others].slice(0, 2 * f + 1).map((one) => ({ ...one, joined: 1 })),
      joined: 2,
      data: dataHosts,
      preferred: new Set(),
      isReachable: () => true,
      hosts: all,
      sites,
    });
    for (const group of [voters, moved]) {
      const placement = { policy, replicas, voters: group.map(({ host }) => host) };
      expect(sites.couldSpread(placement, 'replicas')).toBe(false);
      expect(sites.couldSpread(placement, 'votes')).toBe(false);
    }
  });
  await fc.assert(property, { numRuns: 300 });
});
