// Gets the machine ready for a command that runs guests: reports everything that is not installed at once, then builds
// the artifacts that this installation lacks. Progress goes to standard error.

import { locate } from '../../daemon/artifacts/artifacts.ts';
import { assertInstalled } from '../../daemon/artifacts/prerequisites.ts';
import type { ArtifactName } from '../../daemon/artifacts/recipes.ts';
import type { Io } from './io.ts';

/** `task` begins the message about what is missing, such as "The demo". Rejects with `path-unusable`. */
export async function prepareMachine(
  io: Io,
  task: string,
  programs: readonly string[],
  names: readonly ArtifactName[],
): Promise<void> {
  const artifacts = names.map((name) => locate(name));
  assertInstalled(task, [...programs, ...artifacts.flatMap((artifact) => artifact.needs())]);
  for (const artifact of artifacts) await artifact.ensure((line) => io.err(`${line}\n`));
}
