// Finds the test files that `make test` leaves to `make test-long`. Such a file names the quicker tests of the same
// behaviour in its opening comment, each in a line `// @coveredBy PATH`.

import { readdirSync, readFileSync } from 'node:fs';

export function testFiles(): string[] {
  return ['src', 'test', 'web'].flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.test.ts'))
      .map((name) => `${folder}/${name}`),
  );
}

/** By file, the files that cover it. */
export function coveredTests(): Map<string, string[]> {
  const coversOf = (file: string): string[] =>
    [...readFileSync(file, 'utf8').matchAll(/^\/\/ @coveredBy (.*)$/gm)].map(
      ([, path = '']) => path,
    );
  const all = testFiles().map((file) => [file, coversOf(file)] as const);
  return new Map(all.filter(([, covers]) => covers.length > 0));
}
