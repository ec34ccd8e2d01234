// `make test-affected`: runs the longer suites that a change touches, by the paths in tiers/table.ts.
//
// Usage: test-affected.ts [--list] [BASE]
//
// The change is all that differs from BASE, committed or not. BASE is the branch's upstream, or else `main`.

import { mkdirSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { namesText } from '../src/model/text/names-text.ts';
import { affectedBy, allParts } from './tiers/parts.ts';
import { git, isInterrupted, runPart, seedOf } from './tiers/run-part.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { list: { type: 'boolean' } },
});
const upstream = (): string =>
  git('for-each-ref', '--format=%(upstream:short)', '--points-at=HEAD', 'refs/heads').split(
    '\n',
  )[0] ?? '';
const base = positionals[0] ?? (upstream() || 'main');

function changedFiles(): string[] {
  try {
    const tracked = git('diff', '-z', '--name-only', '--no-renames', '--merge-base', base, '--');
    const untracked = git('ls-files', '-z', '--others', '--exclude-standard');
    return `${tracked}\0${untracked}`.split('\0').filter(Boolean);
  } catch {
    console.error(`test-affected: cannot compare with ${base}; name a commit with BASE=`);
    return process.exit(2);
  }
}

const files = changedFiles();
const affected = affectedBy(files, allParts(seedOf(git('rev-parse', 'HEAD'))));
console.log(
  `Files that differ from ${base}: ${files.length}. Beside CI, they need ${affected.size} of the longer suites.`,
);
for (const [{ name }, own] of affected) console.log(`  ${name.padEnd(22)}${namesText(own, 2)}`);

const folder = 'build/test-affected';
mkdirSync(folder, { recursive: true });
const failed: string[] = [];
for (const part of values.list ? [] : affected.keys()) {
  const run = isInterrupted() ? null : await runPart(part, `${folder}/${part.name}.log`);
  if (run?.verdict !== 'passed') failed.push(part.name);
}
if (failed.length > 0) console.log(`\nnot passed: ${failed.join(', ')}`);
process.exitCode = failed.length > 0 ? 1 : 0;
