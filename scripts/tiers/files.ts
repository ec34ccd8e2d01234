// Sorts the test files into tiers, by their paths (table.ts) and their opening comments. Each file has exactly one.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { machineTests } from '../test-groups.ts';
import { filesOfSuites, firstTier } from './table.ts';

/** `make test`, `make test-rest`, `make test-long` alone, or a suite of the table. */
export type FileTier = 'test' | 'rest' | 'long' | 'suite';
export type Project = 'virtual' | 'machine*' | 'e2e';

/** Holds the output and the CPU times of each step of `make test` and `make test-rest`. */
export const logFolder = 'build/test-logs';

const read = (file: string): string => readFileSync(file, 'utf8');

export function testFiles(): string[] {
  return ['src', 'test', 'web'].flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.test.ts') && !name.includes('node_modules/'))
      .map((name) => `${folder}/${name}`)
      .sort(),
  );
}

export function projectOf(file: string): Project {
  if (file.startsWith('test/e2e/')) return 'e2e';
  return machineTests.some((folder) => file.startsWith(folder)) ? 'machine*' : 'virtual';
}

/** A line `// @longRun`, or `// @coveredBy PATH` with a quicker test of the same behaviour, keeps a file out of CI. */
export function tierOf(file: string, text = read(file)): FileTier {
  if (filesOfSuites.some((path) => file.startsWith(path))) return 'suite';
  if (/^\/\/ @(coveredBy|longRun)\b/m.test(text)) return 'long';
  return firstTier.some((pattern) => pattern.test(file)) ? 'test' : 'rest';
}

export const filesOf = (tier: FileTier): string[] =>
  testFiles().filter((file) => tierOf(file) === tier);

/** Whether the file reads `SEEDS`, itself or through the fixtures that it imports. */
export function dependsOnSeeds(file: string): boolean {
  const reached = new Set([file]);
  for (const path of reached) {
    const text = read(path);
    if (/env(\['|\.)SEEDS\b/.test(text)) return true;
    for (const [, name = ''] of text.matchAll(/\b(?:from|import)[\s(]+'(\.\.?\/[^']+\.ts)'/g)) {
      const imported = join(dirname(path), name);
      if (imported.startsWith('test/') && existsSync(imported)) reached.add(imported);
    }
  }
  return false;
}

/** The files that CI leaves out, and those that it only samples. */
export const longRunFiles = (): string[] =>
  testFiles().filter(
    (file) => tierOf(file) === 'long' || (tierOf(file) !== 'suite' && dependsOnSeeds(file)),
  );
