// Reads a scenario file for the lab. Rejects what only the simulator supports, and checks the machine's prerequisites.

import { cephPrograms } from '../../lab/ceph/local-ceph.ts';
import { unsupportedFeatures } from '../../lab/unsupported.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { Scenario } from '../../scenario/scenario.ts';
import { UsageError } from '../shell/failure.ts';
import { prepareMachine } from '../shell/first-use.ts';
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
  await needMachine(io, scenario);
  return scenario;
}

/** Rejects with UsageError if this machine lacks what a lab needs, before anything is made. */
async function needMachine(io: Io, scenario: Scenario): Promise<void> {
  if (process.getuid?.() !== 0) {
    throw new UsageError('The lab needs root to create network namespaces.', 'Run it as root.');
  }
  const isQemu = scenario.cluster.guest === 'qemu';
  const programs = ['ip', 'nft', 'nsenter', ...(isQemu ? ['qemu-system-x86_64'] : [])];
  if (scenario.cluster.backend === 'ceph') programs.push(...cephPrograms);
  const standIn = isQemu ? [] : (['process-guest'] as const);
  try {
    await prepareMachine(io, 'The lab', programs, ['guard', 'guest', ...standIn]);
  } catch (error) {
    throw error instanceof HoldfastError ? new UsageError(error.message, error.hint) : error;
  }
}
