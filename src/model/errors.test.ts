import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { asHoldfastError, DiskError, HoldfastError } from './errors.ts';

it('reports an unknown exception as internal, without advice about devices', () => {
  const error = asHoldfastError(new TypeError('x is undefined'));
  expect(error).toMatchObject({ code: 'internal', message: 'x is undefined' });
  expect(error.hint).not.toMatch(/device/);
  expect(asHoldfastError('a string').code).toBe('internal');
});

it('reports errors of a device or a file as disk errors', () => {
  expect(asHoldfastError(new DiskError('failed', 'EIO')).code).toBe('disk-error');
  let thrown: unknown;
  try {
    readFileSync(`${import.meta.filename}/below-a-file`);
  } catch (error) {
    thrown = error;
  }
  expect(asHoldfastError(thrown).code).toBe('disk-error');
});

it('keeps the code of a HoldfastError, and takes the code that the caller names for others', () => {
  const known = new HoldfastError('fenced', 'epoch 3');
  expect(asHoldfastError(known, 'guest-failed')).toBe(known);
  expect(asHoldfastError(new Error('x'), 'guest-failed').code).toBe('guest-failed');
});

it.each(['', 'VM web: ', 'Cannot migrate VM web: ', 'The migration of VM web failed: '])(
  'has a reason without the subject "%s"',
  (subject) => {
    expect(new HoldfastError('conflict', `${subject}h1: it is full`).reason).toBe('h1: it is full');
  },
);
