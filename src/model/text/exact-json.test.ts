import { expect, it } from 'vitest';
import { fc } from '../../../test/support/fast-check.ts';
import { inexactNumber } from './exact-json.ts';

it.each([
  '0',
  '-0.0',
  '0e999',
  '1.50',
  '15E-1',
  '100e2',
  '0.1',
  '9007199254740992',
  '1e21',
  '"1e999"',
  '{"\\"1e999":"\\\\"}',
])('%s is stored exactly', (json) => expect(inexactNumber(json)).toBeNull());

it.each([
  ['12345678901234567890', 'it would become 12345678901234567000'],
  ['{"a":["\\\\",9007199254740993]}', 'it would become 9007199254740992'],
  ['3.14159265358979323846', 'it would become 3.141592653589793'],
  ['1e-999', 'it would become 0'],
  ['[-1e999]', 'too large'],
])('%s is not', (json, why) => expect(inexactNumber(json)).toContain(why));

it('accepts whatever JSON.stringify writes', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => inexactNumber(JSON.stringify(value)) === null),
  );
});
