// `holdfast disk accept`.

import type { Command } from '@commander-js/extra-typings';
import { roundSize } from '../../model/quantities.ts';
import {
  acceptanceWarning,
  acceptedText,
  afterAcceptanceFix,
} from '../../model/text/unreadable-text.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { diskCommand } from '../shell/subjects.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { parseDiskName } from '../values/disk-name.ts';

export function addAccept(disk: Command, session: Session): void {
  diskCommand(disk, 'accept')
    .description("Make a disk's unreadable blocks readable again, as one replica has them")
    .requiredOption(
      '--from <host>',
      'the host whose in-sync, partial or retired replica has the bytes to keep',
    )
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      `${acceptanceWarning} The VM may run. The command exits with status 1 if blocks stay unreadable. Ctrl-C ends only the wait.`,
    )
    .examples('holdfast disk accept web/disk0 --from h2')
    .action(async (name, { from: host, yes }) => {
      const place = parseDiskName(name);
      if (yes !== true && isInteractive(session.io)) await confirmAcceptance(session, name, host);
      const begun = await session.call('POST /v1/vms/:vm/disks/:disk/accept', {
        ...place,
        body: { host },
      });
      const result = await resultOf(session, begun);
      session.print(
        { vm: place.vm, host, ...result },
        () => `${acceptedText(name, host, result)}\n${afterAcceptanceFix(result)}\n`,
      );
      if (result.unreadableBytes > 0) throw new AlreadyReported();
    });
}

async function confirmAcceptance(session: Session, name: string, host: string): Promise<void> {
  const { unreadableBytes } = await session.call('GET /v1/objects/:object', { object: name });
  const size = unreadableBytes === 0 ? '' : ` (${roundSize(unreadableBytes)})`;
  const question = `${acceptanceWarning}\nTake all unreadable blocks of ${name}${size} as ${host} has them?`;
  await assertConfirmed(session.io, question, 'Accepting the blocks', `${name} is unchanged.`);
}
