// `holdfast cluster moves`.

import type { Command } from '@commander-js/extra-typings';
import { roundSize } from '../../model/quantities.ts';
import { moveReasons } from '../../model/storage/move-reasons.ts';
import type { ReplicaMoveReply } from '../../schema/storage/disk-balance.ts';
import { dataCell } from '../shell/cells.ts';
import type { Session } from '../shell/session.ts';
import { tableOf } from '../shell/tables.ts';

export function addMoves(cluster: Command, session: Session): void {
  cluster
    .command('moves')
    .description('List the replicas that are moving to other devices or hosts')
    .examples('holdfast cluster moves')
    .action(async () => {
      const reply = await session.call('GET /v1/cluster/replica-moves');
      const table = tableOf(session.io, reply.moves, (it) => ({
        DISK: `${it.name}/${it.disk}`,
        FROM: it.from === null ? '-' : `${it.from} (${it.fromDevices.join(', ')})`,
        TO: `${it.to} (${it.toDevices.join(', ')})`,
        COPIED: dataCell(copiedText(it), {
          '* (bytes)': it.bytesDone,
          'TOTAL (bytes)': it.bytesTotal,
        }),
        REASON: moveReasons[it.reason] ?? it.reason,
      }));
      session.print(reply, ({ moves }) => (moves.length === 0 ? 'No replica is moving.\n' : table));
    });
}

function copiedText({ bytesDone, bytesTotal }: ReplicaMoveReply): string {
  if (bytesDone === null) return '-';
  return roundSize(bytesDone) + (bytesTotal === null ? '' : ` of ${roundSize(bytesTotal)}`);
}
