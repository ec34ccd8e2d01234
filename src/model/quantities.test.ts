import { describe, expect, it } from 'vitest';
import { fc } from '../../test/support/fast-check.ts';
import {
  formatDuration,
  formatSize,
  parseBoolean,
  parseDuration,
  parseSize,
  readDuration,
  readSize,
  sizeNote,
} from './quantities.ts';

const natural = fc.oneof(
  fc.maxSafeNat(),
  fc
    .tuple(
      fc.nat(8191),
      fc.constantFrom(1, 1024, 2 ** 20, 2 ** 30, 2 ** 40, 1000, 60_000, 3_600_000),
    )
    .map(([count, unit]) => count * unit),
);

describe('sizes', () => {
  it.each<readonly [string | number, number]>([
    ['96MiB', 96 * 2 ** 20],
    ['1GiB', 2 ** 30],
    ['1.5GiB', 1.5 * 2 ** 30],
    ['512KiB', 512 * 1024],
    ['0', 0],
    ['4096', 4096],
    ['7B', 7],
    [' 1 TiB ', 2 ** 40],
    [268435456, 268435456],
    ...['2G', '2g', '2Gi', '2GB', '2gb', '2 gib', '2048M', '2097152k', '2\u00a0G'].map(
      (text) => [text, 2 ** 31] as const,
    ),
    ['1.5G', 1536 * 2 ** 20],
    ['.5T', 2 ** 39],
    ['1.1GiB', 1127 * 2 ** 20],
    ['1.1M', 282 * 4096],
  ])('%s is understood', (text, bytes) => {
    expect(parseSize(text)).toBe(bytes);
  });

  it.each(['', 'MiB', '1e3', 'NaN', '1i', '1G 1M', '1constructor'])('%s is refused', (text) => {
    expect(parseSize(text)).toBeNull();
  });

  it.each([
    ['-1', 'cannot be negative'],
    ['+2G', 'not an increase'],
    ['1,5G', 'decimals or thousands'],
    [0.5, '0.5 needs a unit'],
    ['2 gigs', 'not gigs'],
    ['99999999TiB', 'too large'],
  ])('%s is refused with its cause', (text, cause) => {
    expect(readSize(text).problem).toContain(cause);
  });

  it('names the missing unit of a bare number that is too small', () => {
    const range = { minBytes: 2 ** 24, maxBytes: 2 ** 40 };
    expect(readSize('2048', range).problem).toBe(
      'expected a size from 16MiB to 1TiB: the unit is missing, so 2048 means bytes',
    );
    expect(readSize('2M', { minBytes: 2 ** 24 }).problem).toBe('expected a size of at least 16MiB');
    expect(readSize(2 ** 24, range).value).toBe(2 ** 24);
  });

  it('says which size it took where another could be expected', () => {
    expect(sizeNote('2GB')).toBe('2GB is read as 2GiB (2147483648 bytes)');
    expect(sizeNote('1.1G')).toBe('1.1G is rounded up to 1127MiB (1181745152 bytes)');
    expect(['2G', '1.5GiB', '7B', 'much'].map(sizeNote)).toEqual([null, null, null, null]);
  });

  it('reads back what it formats', async () => {
    await fc.assert(fc.property(natural, (bytes) => parseSize(formatSize(bytes)) === bytes));
    expect(formatSize(96 * 2 ** 20)).toBe('96MiB');
    expect(formatSize(1000)).toBe('1000');
  });
});

describe('durations', () => {
  it.each([
    ['500ms', 500],
    ['10s', 10_000],
    ['1.5s', 1500],
    ['5m', 300_000],
    ['2h', 7_200_000],
    ['0ms', 0],
    ['0', 0],
    ['1.1s', 1100],
    ['5 min', 300_000],
    ['5 Minutes', 300_000],
    ['1h30m', 5_400_000],
    ['1 hour 30 min', 5_400_000],
    ['7d', 604_800_000],
    ['1w', 604_800_000],
  ])('%s is understood', (text, durationMs) => {
    expect(parseDuration(text)).toBe(durationMs);
  });

  it.each(['', '-5s', 's', '1h and 5m', '99999999999w', 'constructor', '1toString'])(
    '%s is refused',
    (text) => {
      expect(parseDuration(text)).toBeNull();
    },
  );

  it.each([
    [5, 'the unit of 5 is missing'],
    ['1h30', 'the unit of 30 is missing'],
    ['5M', 'minutes or months'],
    ['1y', 'vary in length'],
    ['1:30', 'which part is minutes'],
    ['1m1m', 'each unit once'],
    ['0.5ms', 'not a whole number'],
  ])('%s is refused with its cause', (text, cause) => {
    expect(readDuration(text).problem).toContain(cause);
  });

  it('reads back what it formats', async () => {
    await fc.assert(fc.property(natural, (ms) => parseDuration(formatDuration(ms)) === ms));
    expect(formatDuration(4000)).toBe('4s');
  });
});

it('reads booleans in the spellings of YAML 1.1 and QEMU', () => {
  expect(['yes', 'On', 'TRUE', true].map(parseBoolean)).toEqual([true, true, true, true]);
  expect(['no', 'Off', 'FALSE', false].map(parseBoolean)).toEqual([false, false, false, false]);
  expect(['', '1', 'maybe'].map(parseBoolean)).toEqual([null, null, null]);
});
