// `holdfast lab down`: removes persistent labs, and whatever a killed `lab run` left behind.

import type { Command } from '@commander-js/extra-typings';
import { isCreatorRunning, type LabRecord, labs, remove } from '../../lab/labs.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';

export function addDown(lab: Command, session: Session): void {
  lab
    .command('down')
    .description('Stop and remove a lab')
    .argument(
      '[lab]',
      'Lab ID from `lab status` (default: all labs except those still starting or running a scenario)',
    )
    .examples('holdfast lab down', 'holdfast lab down Xk3f9a')
    .action(async (id) => {
      const removed = chosen(id);
      for (const one of removed) await remove(one);
      session.print(
        removed.map((one) => one.id),
        () => removed.map((one) => `Removed lab ${one.id} (${one.scenario}).\n`).join(''),
      );
    });
}

/** The lab with this id, or all labs whose command is not at work any more: the others are only taken down by name. */
function chosen(id: string | undefined): LabRecord[] {
  const all = labs();
  if (id === undefined) return all.filter((lab) => !isCreatorRunning(lab));
  const found = all.filter((lab) => lab.id === id);
  if (found.length === 0)
    throw new UsageError(`Lab ${id} does not exist.`, 'See `holdfast lab status`.');
  return found;
}
