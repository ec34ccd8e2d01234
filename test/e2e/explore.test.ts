// The search for random faults on the compiled program, on all processors: it finds nothing in the
// product, and it finds each of a list of deliberate mistakes in a copy of it.

import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { describe, expect, it } from 'vitest';
import { type PlantedBug, plantedBugs } from '../simulator/planted-bugs.ts';

interface Explored {
  readonly ok: boolean;
  readonly seeds: number;
  readonly faults: number;
  readonly wallMs: number;
  readonly found: readonly {
    readonly seed: number;
    readonly invariant: string;
    readonly text: string;
  }[];
}

const MINUTE_MS = 60_000;

function explore(program: string, ...options: string[]): Promise<Explored> {
  const args = [
    join(program, 'cli/main.js'),
    'sim',
    'explore',
    '--json',
    '--no-shrink',
    ...options,
  ];
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { maxBuffer: 2 ** 26 }, (_error, out, err) => {
      try {
        resolve(JSON.parse(out) as Explored);
      } catch {
        reject(new Error(`no result: ${err}`));
      }
    });
  });
}

describe('the product', () => {
  it('breaks nothing in a fixed batch of 200 seeds', { timeout: 10 * MINUTE_MS }, async () => {
    const { found, seeds, faults, wallMs } = await explore('dist', '--seeds', '200');
    expect(found).toEqual([]);
    expect(seeds).toBe(200);
    expect(faults).toBeGreaterThan(10_000);
    console.log(`200 seeds in ${(wallMs / 1000).toFixed(1)} s, ${faults} faults`);
  });
});

// Most of the time one thread is enough to find it: so several mistakes are sought side by side.
describe('a planted bug is found', { concurrent: true }, () => {
  it.each(plantedBugs.map((bug) => [bug.name, bug] as const))(
    '%s',
    { timeout: 10 * MINUTE_MS },
    async (_name, bug) => {
      mkdirSync('build', { recursive: true });
      const copy = mkdtempSync(join('build', 'planted-'));
      try {
        cpSync('dist', copy, { recursive: true, filter: (file) => !file.endsWith('.map') });
        writeFileSync(join(copy, bug.file.replace(/\.ts$/, '.js')), withBug(bug));
        const options = ['--no-recovery', '--stop-after', '1', '--jobs', '1'];
        const { found } = await explore(copy, ...options, '--seeds', '2000');
        expect(found.length, `${bug.name}: ${bug.why}`).toBeGreaterThan(0);
        for (const { seed, invariant } of found) {
          console.log(`${bug.name}: ${invariant}, by seed ${seed}`);
        }
      } finally {
        rmSync(copy, { recursive: true, force: true });
      }
    },
  );
});

/** The compiled file with the mistake in it. */
function withBug({ file, find, replace }: PlantedBug): string {
  const source = readFileSync(join('src', file), 'utf8');
  expect(source, `${file} has changed: the mistake does not fit any more`).toContain(find);
  const { outputText } = ts.transpileModule(
    source.replace(find, () => replace),
    {
      compilerOptions: {
        module: ts.ModuleKind.ESNext,
        target: ts.ScriptTarget.ES2023,
        verbatimModuleSyntax: true,
        rewriteRelativeImportExtensions: true,
      },
    },
  );
  return outputText;
}
