// The changes of a record in which two mirrors share components, because one stripe moves.

import { expect, it } from 'vitest';
import * as records from '../../../test/support/records.ts';
import { componentId, hostId, storeId } from '../../model/ids.ts';
import {
  type Component,
  components,
  componentsOfStripe,
  type DiskRecord,
  placedComponents,
  stripeMoveOf,
} from '../../model/record.ts';
import { isOrphan } from '../block/orphans.ts';
import {
  joined,
  replaced,
  withMirror,
  without,
  withoutMirror,
  withSuccessor,
} from './record-steps.ts';
import { retaining } from './retire-steps.ts';

/** The letter names the host, and the digit the stripe. */
function part(name: string): Component {
  const host = hostId(name.slice(0, 1));
  return { id: componentId(name), host, store: storeId(name), sizeBytes: 2 ** 20 };
}
const ids = (...names: string[]) => new Set(names.map(componentId));
const names = (all: readonly Component[] = []) => all.map(({ id }) => id).join(' ');

const mirrors = ['a', 'b'].map((host) => ({
  stripes: [0, 1, 2].map((at) => part(`${host}${at}`)),
}));
const settled = records.disk(1, {
  policy: { failuresToTolerate: 1, stripes: 3 },
  blueprint: { stripeBytes: 2 ** 20, mirrors },
  inSync: mirrors.flatMap(({ stripes }) => stripes.map(({ id }) => id)),
});
const { fence } = settled;
const begin = (record: DiskRecord, old: string) =>
  withSuccessor(record, fence, componentId(old), part(`${old}new`));
const moving = begin(settled, 'a1') as DiskRecord;
const copied = joined(moving, fence, componentId('a1new'));

it.each([0, 1, 2])('lists each component once while stripe %d moves', (stripe) => {
  const { blueprint } = begin(settled, `a${stripe}`) as DiskRecord;
  expect(stripeMoveOf(blueprint)).toMatchObject({ stripe, from: { id: `a${stripe}` } });
  expect(names(components(blueprint))).toBe(`a0 a1 a2 b0 b1 b2 a${stripe}new`);
  expect(placedComponents(blueprint).map((one) => one.stripe)).toEqual([0, 1, 2, 0, 1, 2, stripe]);
  for (const at of [0, 1, 2])
    expect(componentsOfStripe(blueprint, at)).toHaveLength(at === stripe ? 3 : 2);
});

it('lets one stripe move at a time, within its host, and shares nothing else', () => {
  expect(begin(moving, 'a1')).toBe(moving);
  expect(begin(moving, 'b0')).toBeNull();
  expect(begin(settled, 'a7')).toBeNull();
  expect(withSuccessor(settled, fence, componentId('a1'), part('c1'))).toBeNull();
  expect(withMirror(settled, fence, ['a0', 'a1new', 'a2'].map(part))).toBeNull();
});

it.each([
  ['a1', 'b0 b1 b2 a0 a1new a2'],
  ['a1new', 'a0 a1 a2 b0 b1 b2'],
])('retires only %s when its mirror goes', (gone, left) => {
  const after = retaining(copied, withoutMirror(copied, fence, ids(gone)) as DiskRecord);
  expect([names(components(after.blueprint)), names(after.retired)]).toEqual([left, gone]);
  expect(after.inSync.toSorted()).toEqual(left.split(' ').sort());
  expect(components(copied.blueprint).filter(({ id }) => isOrphan(id, after, copied))).toEqual([]);
});

it('removes no shared component, no other replica, and no last copy of the stripe', () => {
  for (const gone of [ids('a0'), ids('a0', 'a1', 'a2'), ids('a1', 'a1new'), ids('b0', 'b1', 'b2')])
    expect(withoutMirror(copied, fence, gone)).toBeNull();
  expect(withoutMirror(without(moving, fence, ids('b1')), fence, ids('a1'))).toBeNull();
});

it('marks a successor that is given up as in the way, and a replica that has moved not', () => {
  const retired = (record: DiskRecord, gone: string) =>
    retaining(record, withoutMirror(record, fence, ids(gone)) as DiskRecord).retired?.[0];
  expect(retired(moving, 'a1new')?.isInTheWay).toBe(true);
  expect(retired(without(copied, fence, ids('a1')), 'a1')?.isInTheWay).toBeUndefined();
});

it('replaces a shared component in both mirrors, and retires it once', () => {
  const stale = without(moving, fence, ids('a0'));
  const after = retaining(
    stale,
    replaced(stale, fence, componentId('a0'), part('a0new')) as DiskRecord,
  );
  expect(names(components(after.blueprint))).toBe('a0new a1 a2 b0 b1 b2 a1new');
  expect(names(after.retired)).toBe('a0');
});
