// Plays a scenario on real daemons, with `holdfast lab run`.

import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import type { ScenarioResult } from '../../src/scenario/scenario.ts';
import { makeFolder, program } from '../harness/processes.ts';

const file = makeFolder()('scenario.yaml');

/** A check that fails is a part of the result. */
export async function play(name: string, lines: string[], options: string[] = []) {
  writeFileSync(file, `name: ${name}\n${lines.join('\n')}\n`);
  const output = await new Promise<string>((resolve, reject) => {
    execFile(
      program,
      ['lab', 'run', '--json', ...options, file],
      { maxBuffer: Infinity },
      (_, out, err) =>
        out === '' ? reject(new Error(`${name} did not come to its end:\n${err}`)) : resolve(out),
    );
  });
  const result: ScenarioResult = JSON.parse(output.trimEnd().split('\n').at(-1) ?? '');
  for (const { name: invariant, violations } of result.invariants) {
    if (violations > 0) console.log(`BROKEN in ${name}: ${invariant}, ${violations} times`);
  }
  return result;
}
