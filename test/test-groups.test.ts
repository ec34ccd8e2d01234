// Each test file has one tier. After a rename, a test would otherwise change its tier or lose its cover unnoticed.

import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { machineTests } from '../scripts/test-groups.ts';
import { dependsOnSeeds, testFiles, tierOf } from '../scripts/tiers/files.ts';
import { filesOfSuites, firstTier } from '../scripts/tiers/table.ts';

const files = testFiles();

test('the groups and tiers name only files that exist', () => {
  expect(machineTests.filter((path) => !existsSync(path))).toEqual([]);
  const selected = files.filter((file) => tierOf(file) === 'test');
  expect(firstTier.filter((pattern) => !selected.some((file) => pattern.test(file)))).toEqual([]);
  expect(filesOfSuites.filter((path) => !files.some((file) => file.startsWith(path)))).toEqual([]);
});

test("no file's path is part of another's, because Vitest would select both", () => {
  const isInAnother = (file: string) =>
    files.some((other) => other !== file && other.includes(file));
  expect(files.filter(isInAnother)).toEqual([]);
});

test.each([
  ['src/storage/new.test.ts', '', 'test'],
  ['test/virtual/storage/new/new.test.ts', '', 'test'],
  ['test/virtual/cluster/new/new.test.ts', '', 'rest'],
  ['test/new/new.test.ts', '', 'rest'],
  ['test/e2e/new.test.ts', '', 'rest'],
  ['test/e2e/debian-new.test.ts', '', 'suite'],
  ['src/storage/new.test.ts', '// Slow.\n// @longRun\n', 'long'],
])('the new file %s with %j is in the tier %s', (file, text, tier) => {
  expect(tierOf(file, text)).toBe(tier);
});

test('a file depends on the seeds through its fixtures, too', () => {
  expect(dependsOnSeeds('test/support/settles-within.ts')).toBe(true);
  expect(dependsOnSeeds('test/docs.test.ts')).toBe(false);
});

test('CI runs each test that is named as a cover', () => {
  const cover = /(?:\binLongRun\(\s*'|^\/\/ @coveredBy )([^'\n]*)/gm;
  const covers = files.flatMap((file) =>
    [...readFileSync(file, 'utf8').matchAll(cover)].map(([, path]) => path),
  );
  const isInCi = (path: string) => files.includes(path) && ['test', 'rest'].includes(tierOf(path));
  expect(covers.length).toBeGreaterThan(0);
  expect(covers.filter((path) => !isInCi(path))).toEqual([]);
});
