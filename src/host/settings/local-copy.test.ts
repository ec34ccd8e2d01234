import { expect, it } from 'vitest';
import { HoldfastError } from '../../model/errors.ts';
import { merged } from '../../peer/replicated-map.ts';
import type { Member } from '../members.ts';
import { digestOf, type Entry, mergeRules } from './entries.ts';
import { LocalCopy } from './local-copy.ts';

const entry = (counter: number, more: Partial<Entry> = {}): Entry => ({
  kind: 'token',
  key: 'h1',
  version: [counter, 'h1'],
  value: counter,
  ...more,
});

function copyWith(members: readonly object[], write = async () => {}): LocalCopy {
  const loaded = { entries: new Map(), incomplete: false };
  const lists = { list: () => members as Member[], removed: () => [] };
  return new LocalCopy(
    {
      file: { read: async () => null, write },
      loaded,
      members: lists,
      clock: { wallTime: () => 0 },
    },
    () => {},
  );
}

it('keeps a revocation against later versions, in any order', () => {
  const revoked = entry(2, { value: null, final: true });
  for (const order of [
    [entry(1), revoked, entry(9)],
    [entry(9), entry(1), revoked],
  ]) {
    expect([...merged(mergeRules, new Map(), order).values()]).toEqual([revoked]);
  }
});

it('chooses the same of two entries that have one version', () => {
  const both = [entry(1), entry(1, { value: 'other' })];
  expect(digestOf(merged(mergeRules, new Map(), both))).toBe(
    digestOf(merged(mergeRules, new Map(), both.toReversed())),
  );
});

it('ignores the entries of an earlier host of the same name, but not those of an unknown host', () => {
  const copy = copyWith([{ name: 'h1', installation: 2 }]);
  const kept = [entry(1, { installation: 2 }), entry(2, { key: 'h7', installation: 1 })];
  copy.receive([entry(9, { installation: 1 }), ...kept]);
  expect([...copy.entries.values()]).toEqual(kept);
});

it('with a full disk, applies the entries of other hosts but not its own', async () => {
  const copy = copyWith([], () => Promise.reject(new HoldfastError('disk-full', 'no space')));
  copy.receive([entry(1)]);
  await expect(copy.add(() => entry(2))).rejects.toMatchObject({ code: 'disk-full' });
  expect([...copy.entries.values()]).toEqual([entry(1)]);
});
