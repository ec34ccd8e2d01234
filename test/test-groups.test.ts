// What `make test` leaves out is covered by a test that it runs. After a rename, a test would otherwise change its group
// or lose its cover unnoticed.

import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { coveredTests, testFiles } from '../scripts/covered-tests.ts';
import * as groups from '../scripts/test-groups.ts';

test('the test groups name only paths that exist', () => {
  const paths = Object.values(groups).flat();
  expect(paths.filter((path) => !path.includes('*') && !existsSync(path))).toEqual([]);
});

test('each test that is left to a longer suite names one that is not', () => {
  const covered = coveredTests();
  const files = testFiles();
  const inFiles = files.flatMap((file) =>
    [...readFileSync(file, 'utf8').matchAll(/\binLongRun\(\s*'([^']*)'/g)].map(([, path]) => path),
  );
  const isQuick = (path: string) =>
    files.includes(path) &&
    !covered.has(path) &&
    !/^test\/(suites\/|e2e\/(debian|backup|older-node))/.test(path);
  expect(covered.size).toBeGreaterThan(0);
  expect([...[...covered.values()].flat(), ...inFiles].filter((path) => !isQuick(path))).toEqual(
    [],
  );
});
