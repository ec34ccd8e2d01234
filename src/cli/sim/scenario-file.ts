// Reads scenario files for commands. Each mistake is printed on a line of its own, as compilers do; all of them
// together are one wrong usage.

import { readFile } from 'node:fs/promises';
import { readScenario, ScenarioError } from '../../scenario/read.ts';
import type { Scenario } from '../../scenario/scenario.ts';
import { notYetPossible } from '../../simulator/run/set-up.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';

/** Throws UsageError, after it has printed the problems to standard error. */
export async function readScenarioFile(io: Io, file: string): Promise<Scenario> {
  const scenario = parseScenario(io, file, await readText(file));
  const missing = notYetPossible(scenario);
  if (missing.length > 0 && scenario.pending === null) {
    for (const what of missing) io.err(`${file}: ${what} can not be had yet\n`);
    throw new UsageError(
      `${file} asks for what this version can not do.`,
      'Leave it out, or say at the top what the scenario waits for: `pending: ...`.',
    );
  }
  return scenario;
}

/** Throws UsageError if the file can not be read. */
export async function readText(file: string): Promise<string> {
  try {
    return await readFile(file, 'utf8');
  } catch (error) {
    throw new UsageError(
      `${file} can not be read: ${(error as Error).message}.`,
      'Name a scenario file; scenarios/ has examples.',
    );
  }
}

/** Throws UsageError, after it has printed the mistakes in the text to standard error. */
export function parseScenario(io: Io, file: string, text: string): Scenario {
  try {
    return readScenario(text);
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    const { problems } = error;
    for (const { line, key, message } of problems) {
      io.err(`${file}:${line}: ${key === '' ? '' : `${key}: `}${message}\n`);
    }
    throw new UsageError(
      `${file} has ${problems.length === 1 ? 'a mistake' : `${problems.length} mistakes`}.`,
      'Correct the named lines; docs/scenarios.md has the format.',
    );
  }
}
