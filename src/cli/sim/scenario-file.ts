// Reads scenario files for commands.

import { readYamlText } from '../../reader/text-file.ts';
import { readScenario } from '../../scenario/read.ts';
import type { Scenario } from '../../scenario/scenario.ts';
import { unimplementedFeatures } from '../../simulator/run/set-up.ts';
import { FileError, UsageError } from '../shell/failure.ts';
import { mistakesOf } from '../shell/input.ts';
import type { Io } from '../shell/io.ts';

/** Parsing takes about 200 times a file's size in memory. Many VMs are written with `count`. */
const scenarioKind = { what: 'a scenario', maxBytes: 2 * 2 ** 20 };

/** Throws UsageError. */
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
export function readText(file: string): Promise<string> {
  return readYamlText(file, scenarioKind).catch((error: unknown) => {
    throw new FileError(mistakesOf(error), 'See scenarios/ for example files.');
  });
}

/** Throws UsageError with all mistakes in the text. */
export function parseScenario(io: Io, file: string, text: string): Scenario {
  try {
    return readScenario(text, file, (note) => io.err(`note: ${note}\n`));
  } catch (error) {
    const todo = 'The format is described in docs/reference/scenario-files.md.';
    throw new FileError(mistakesOf(error), todo);
  }
}
