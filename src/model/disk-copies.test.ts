import { expect, it } from 'vitest';
import { copiesOf, layoutComponents, namedComponents } from './disk-copies.ts';

const mirrors = (...all: string[]) => ({
  stripeBytes: 1,
  mirrors: all.map((ids) => ({ stripes: ids.split(' ').map((id) => ({ id })) })),
});
const record = {
  blueprint: mirrors('a0 a1', 'a0 moved'),
  next: mirrors('t0'),
  retired: [{ id: 'oldPartial', partial: {} }, { id: 'old' }],
  partials: [{ id: 'p' }],
};
const ids = (components) => components.map(({ id }) => id).join(' ');

it('lists each component of a disk once, with its role', () => {
  expect(copiesOf(record).map(({ role, component }) => `${component.id}: ${role}`)).toEqual([
    'a0: replica',
    'a1: replica',
    'moved: moving',
    't0: target',
    'oldPartial: retiredPartial',
    'old: retired',
    'p: partial',
  ]);
  expect(ids(layoutComponents(record))).toBe('a0 a1 moved t0');
  expect(ids(namedComponents(record, ['target', 'partial']))).toBe('a0 a1 moved oldPartial old');
});
