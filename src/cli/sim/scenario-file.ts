// Reads scenario files for commands.

import { readScenario } from '../../scenario/read.ts';
import type { Scenario } from '../../scenario/scenario.ts';
import { readYamlText } from '../../yaml/text-file.ts';
import { FileError } from '../shell/failure.ts';
import { mistakesOf } from '../shell/input.ts';
import type { Io } from '../shell/io.ts';

/** Parsing takes about 200 times a file's size in memory. Many VMs are written with `count`. */
const scenarioKind = { what: 'a scenario', maxBytes: 2 * 2 ** 20 };

/** Throws UsageError. */
export async function readScenarioFile(io: Io, file: string): Promise<Scenario> {
  return parseScenario(io, file, await readText(file));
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
    const hint = 'The format is described in docs/reference/scenario-files.md.';
    throw new FileError(mistakesOf(error), hint);
  }
}
