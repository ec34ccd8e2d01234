// Reads a scenario file for the lab. Rejects what only the simulator supports, and checks the machine's prerequisites.

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { holdfast } from '../../lab/program.ts';
import { unsupportedFeatures } from '../../lab/unsupported.ts';
import type { Scenario } from '../../scenario/scenario.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import { parseScenario, readText } from '../sim/scenario-file.ts';

/** Throws UsageError, after it has printed the problems to standard error. */
export async function readLabScenario(io: Io, file: string): Promise<Scenario> {
  const text = await readText(file);
  const scenario = parseScenario(io, file, text);
  const problems = unsupportedFeatures(text, scenario);
  if (problems.length > 0) {
    for (const problem of problems) io.err(`${file}: ${problem}\n`);
    throw new UsageError(
      `${file} uses features that the lab does not support.`,
      'Remove them, or run the scenario with `holdfast sim run`.',
    );
  }
  needMachine(io.env['PATH'] ?? '', scenario);
  return scenario;
}

/** Throws UsageError if this machine lacks what a lab needs, before anything is made. */
function needMachine(path: string, scenario: Scenario): void {
  if (process.getuid?.() !== 0) {
    throw new UsageError('The lab needs root to create network namespaces.', 'Run it as root.');
  }
  const programs = ['ip', 'nft', 'nsenter'];
  if (scenario.cluster.guest === 'qemu') programs.push('qemu-system-x86_64');
  const folders = [...path.split(delimiter), '/usr/sbin', '/sbin'];
  const missing = programs.filter((name) => !folders.some((dir) => existsSync(join(dir, name))));
  if (missing.length > 0) {
    throw new UsageError(
      `The lab needs programs that are not installed: ${missing.join(', ')}.`,
      'Install the packages iproute2, nftables, util-linux and qemu-system-x86.',
    );
  }
  if (!existsSync(holdfast)) {
    throw new UsageError('Holdfast is not built yet.', 'Run `make build guest`.');
  }
}
