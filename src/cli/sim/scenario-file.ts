// Reads scenario files for commands. Prints each error on its own line, as a compiler does, then throws one usage
// error.

import { readFile } from 'node:fs/promises';
import { readScenario, ScenarioError } from '../../scenario/read.ts';
import type { Scenario } from '../../scenario/scenario.ts';
import { unimplementedFeatures } from '../../simulator/run/set-up.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';

/** Throws UsageError, after it has printed the problems to standard error. */
export async function readScenarioFile(io: Io, file: string): Promise<Scenario> {
  const scenario = parseScenario(io, file, await readText(file));
  const missing = unimplementedFeatures(scenario);
  if (missing.length > 0 && scenario.pending === null) {
    for (const what of missing) io.err(`${file}: ${what} is not implemented\n`);
    throw new UsageError(
      `${file} uses features that this version does not support.`,
      'Remove them, or mark the scenario with `pending: REASON`.',
    );
  }
  return scenario;
}

/** Throws UsageError if the file cannot be read. */
export async function readText(file: string): Promise<string> {
  try {
    return await readFile(file, 'utf8');
  } catch (error) {
    throw new UsageError(
      `Cannot read ${file}: ${(error as Error).message}.`,
      'See scenarios/ for example files.',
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
      `${file} has ${problems.length === 1 ? '1 error' : `${problems.length} errors`}.`,
      'The format is described in docs/reference/scenario-files.md.',
    );
  }
}
