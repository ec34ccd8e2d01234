// `holdfast cluster moves`.

import type { Command } from '@commander-js/extra-typings';
import { roundSize } from '../../model/quantities.ts';
import { moveReasons } from '../../model/storage/move-reasons.ts';
import type { ReplicaMoveReply } from '../../schema/storage/disk-balance.ts';
import type { Session } from '../shell/session.ts';
import { columns } from '../shell/tables.ts';

export function addMoves(cluster: Command, session: Session): void {
  cluster
    .command('moves')
    .description('List the replicas that are moving to other devices or hosts')
    .examples('holdfast cluster moves')
    .action(async () => {
      const reply = await session.call('GET /v1/cluster/replica-moves');
      const rows = reply.moves.map((it) => [
        `${it.name}/${it.disk}`,
        it.from === null ? '-' : `${it.from} (${it.fromDevices.join(', ')})`,
        `${it.to} (${it.toDevices.join(', ')})`,
        copiedText(it),
        moveReasons[it.reason] ?? it.reason,
      ]);
      session.print(reply, () =>
        rows.length === 0
          ? 'No replica is moving.\n'
          : columns(session.io, ['DISK', 'FROM', 'TO', 'COPIED', 'REASON'], rows),
      );
    });
}

function copiedText({ bytesDone, bytesTotal }: ReplicaMoveReply): string {
  if (bytesDone === null) return '-';
  return roundSize(bytesDone) + (bytesTotal === null ? '' : ` of ${roundSize(bytesTotal)}`);
}
