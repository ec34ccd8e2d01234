// Hosts that write and gossip at random converge on the same map, in whatever order.

import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../test/support/seeded-random.ts';
import { limits } from '../../../model/limits.ts';
import { merged } from '../../../peer/replicated-map.ts';
import {
  chosenDefault,
  digestOf,
  type Entry,
  entriesOf,
  mergeRules,
  newEntry,
  nextCounter,
  type PolicyMap,
  policyNamed,
  readPolicyMap,
} from './policy-map.ts';

const empty: PolicyMap = new Map();
const joined = (map: PolicyMap, other: PolicyMap) => merged(mergeRules, map, other.values());
const withPolicy = (map: PolicyMap, name: string, value: Entry['value'], host: string) =>
  merged(mergeRules, map, [newEntry(map, name, value, [nextCounter(map), host])]);
const withDefault = (map: PolicyMap, name: string, host: string) => withPolicy(map, '', name, host);

describe('maps of policies', () => {
  it.each(Array.from({ length: 200 }, (_, seed) => seed))('converge (seed %d)', (seed) => {
    const random = new SeededRandom(seed);
    const pick = (count: number) => Math.floor(random.next() * count);
    const names = ['gold', 'silver', 'x'];
    const maps = [empty, empty, empty, empty];
    /** What was told and has not arrived: it may arrive late, twice or never. */
    const told: PolicyMap[] = [];
    for (let step = 0; step < 60; step += 1) {
      const at = pick(maps.length);
      const map = maps[at] as PolicyMap;
      const name = names[pick(names.length)] as string;
      const host = `h${at}`;
      const kind = pick(5);
      if (kind === 0) maps[at] = withPolicy(map, name, null, host);
      else if (kind === 1) maps[at] = withDefault(map, name, host);
      else if (kind === 2) {
        const policy = { failuresToTolerate: pick(4), stripes: 1 + pick(12) };
        maps[at] = withPolicy(map, name, pick(2) === 0 ? policy : { ...policy, thick: true }, host);
      } else if (kind === 3) told.push(readPolicyMap(JSON.parse(JSON.stringify(entriesOf(map)))));
      else if (told.length > 0) maps[at] = joined(map, told[pick(told.length)] as PolicyMap);
    }
    const forwards = maps.reduce(joined, empty);
    const backwards = [...maps].reverse().reduce(joined, empty);
    expect(entriesOf(forwards)).toEqual(entriesOf(backwards));
    expect(digestOf(forwards)).toBe(digestOf(backwards));
    // Nothing that any of them has is news to it, and the very map is given back.
    for (const map of maps) expect(joined(forwards, map)).toBe(forwards);
  });

  it('keep limits beside the layout, and refuse limits that they do not know', () => {
    const bronze = { failuresToTolerate: 1, stripes: 1, limits: { iops: 500 } };
    const [entry] = entriesOf(withPolicy(empty, 'bronze', bronze, 'h1'));
    expect(entry[3]).toEqual({ layout: [1, 1, false], limits: { iops: 500 } });
    const read = (more: object) =>
      policyNamed(readPolicyMap([entry.with(3, { ...entry[3], ...more })]), 'bronze');
    expect(read({})).toEqual(bronze);
    for (const rates of [{ iops: 0 }, { burst: 5 }, { iops: 5, readIops: 5 }, null])
      expect(read({ limits: rates })).toBeNull();
    expect(read({ weight: 5 })).toBeNull();
  });

  it('a removal is not undone by an old telling, and a new policy of the name is', () => {
    const gold = { failuresToTolerate: 1, stripes: 2 };
    const made = withPolicy(empty, 'gold', gold, 'h1');
    const removed = withPolicy(made, 'gold', null, 'h2');
    expect(policyNamed(joined(removed, made), 'gold')).toBeNull();
    expect(policyNamed(joined(made, removed), 'gold')).toBeNull();
    const again = withPolicy(removed, 'gold', gold, 'h1');
    expect(policyNamed(joined(removed, again), 'gold')).toEqual(gold);
    expect(chosenDefault(withDefault(again, 'gold', 'h1'))).toBe('gold');
  });

  it.each([[null], [[['gold', 0, 'h1', null]]], [[['gold', 1, 'h1']]]])('refuses %j', (entries) => {
    expect(() => readPolicyMap(entries)).toThrow(/polic/);
  });

  it.each([
    [['gold', 1, 'h1', [4, 1, false]]],
    [['gold', 1, 'h1', [1, 13, false]]],
    [['gold', 1, 'h1', [1, 1, false, 'tape']]],
    [['gold', 1, 'h1', { erasure: [4, 2] }]],
    [['gold', 1, 'h1', 'silver']],
    [['', 1, 'h1', [1, 1, false]]],
  ])('keeps %j, and does not apply it', (entry) => {
    const map = withPolicy(readPolicyMap([entry]), 'other', null, 'h2');
    expect(entriesOf(map)).toContainEqual(entry);
    expect([policyNamed(map, 'gold'), chosenDefault(map)]).toEqual([null, null]);
  });

  it('keeps further fields of a policy that it can apply', () => {
    const entry = ['gold', 1, 'h1', [1, 2, false, null, null, 'note'], { by: 'ada' }];
    const map = joined(empty, readPolicyMap([entry]));
    expect(policyNamed(map, 'gold')).toEqual({ failuresToTolerate: 1, stripes: 2 });
    expect(entriesOf(map)).toEqual([entry]);
  });

  it('that grew beyond the limit when two partitions merged can still be changed', () => {
    const half = (host: string) =>
      Array.from({ length: 0.6 * limits.maxPolicies }, (_, index) => `${host}-${index}`).reduce(
        (map, name) => withPolicy(map, name, { failuresToTolerate: 1, stripes: 1 }, host),
        empty,
      );
    const both = joined(half('a'), half('b'));
    expect(both.size).toBeGreaterThan(limits.maxPolicies);
    expect(policyNamed(withPolicy(both, 'a-1', null, 'a'), 'a-1')).toBe(null);
    expect(chosenDefault(withDefault(both, 'a-2', 'a'))).toBe('a-2');
    expect(() => withPolicy(both, 'c', { failuresToTolerate: 1, stripes: 1 }, 'a')).toThrow(
      'limit',
    );
  });
});

it('hosts agree on a policy after an upgrade, though one of them knew only a part of it', () => {
  const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' } as const;
  const whole = withPolicy(new Map(), 'quick', policy, 'host-1');
  const part = readPolicyMap([['quick', 1, 'host-1', [1, 1, false]]]);
  expect(policyNamed(joined(part, whole), 'quick')).toEqual(policy);
  expect(joined(whole, part)).toBe(whole);
});
