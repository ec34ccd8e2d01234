// `holdfast cluster repair`.

import type { Command } from '@commander-js/extra-typings';
import { repairPriorities } from '../../model/settings/repair-priority.ts';
import { repairSharesText, repairText } from '../../model/text/repair-text.ts';
import type { RepairReply } from '../../schema/storage/repair.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { pairs, textLines } from '../shell/tables.ts';
import { showReply } from '../shell/watch.ts';
import { pendingText } from '../tables/pending.ts';

export function addRepair(cluster: Command, session: Session): void {
  cluster
    .command('repair')
    .description('Show when all disks are redundant again, or set the priority of repair')
    .choiceOption(
      '--priority <priority>',
      'how much of busy devices and links a repair gets',
      repairPriorities,
    )
    .choiceOption(
      '--partial-replicas <state>',
      'whether new writes get a second copy while a replica is away',
      ['on', 'off'],
    )
    .conflicts('priority')
    .note(
      'The priority also applies to running repairs. Moves of replicas give way to guests sooner: they keep 10%, 25% or 40% of a busy device or link.',
    )
    .examples('holdfast cluster repair', 'holdfast cluster repair --priority high')
    .action(async ({ priority, partialReplicas }) => {
      const { io } = session;
      if (partialReplicas !== undefined) {
        const body = { enabled: partialReplicas === 'on' };
        const change = await session.call('PUT /v1/cluster/repair/partial-replicas', { body });
        return session.print(change, () => statusText(io, change) + pendingText(io, change));
      }
      if (priority === undefined)
        return showReply(session, { text: statusText }, 'GET /v1/cluster/repair');
      const change = await session.call('PATCH /v1/cluster/repair', { body: { priority } });
      session.print(change, () => statusText(io, change) + pendingText(io, change));
    });
}

function statusText(io: Io, status: RepairReply): string {
  const { priority, lastCopies, waits } = status;
  const summary = pairs(io, [
    ['Priority', `${priority}: ${repairSharesText(status)}`],
    ['Partial replicas', status.partialReplicas ? null : 'off'],
    ['Repair', repairText(status)],
    ['Last copies', lastCopies === 0 ? null : String(lastCopies)],
  ]);
  return waits.length === 0
    ? summary
    : `${summary}\n${textLines(waits.map(({ text }) => `${text}.`))}`;
}
