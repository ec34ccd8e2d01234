import { describe, expect, it } from 'vitest';
import { DiskError, HoldfastError } from '../../model/errors.ts';
import { unexpectedErrorIn } from './unexpected-errors.ts';

describe('a logged exception', () => {
  it('is unexpected in the message and in a field', () => {
    const error = String(new TypeError('x is undefined'));
    expect(unexpectedErrorIn('error', `failed: ${error}`)).toBe(`failed: ${error}`);
    expect(unexpectedErrorIn('error', 'failed', { count: 1, reason: error })).toBe(
      `failed: ${error}`,
    );
  });

  it('is unexpected at a lower level only if it shows a programming mistake', () => {
    expect(unexpectedErrorIn('debug', String(new RangeError('bad')))).toBe('RangeError: bad');
    expect(unexpectedErrorIn('debug', String(new Error('not yet')))).toBeNull();
    expect(unexpectedErrorIn('error', String(new Error('not yet')))).toBe('Error: not yet');
  });

  it("is expected if it is one of the product's own", () => {
    for (const error of [new HoldfastError('conflict', 'taken'), new DiskError('full', 'full')]) {
      expect(unexpectedErrorIn('error', String(error), { reason: String(error) })).toBeNull();
    }
  });
});
