// `holdfast host confirm-off`: states that a host is off, so that its VMs with disks on NFS or a SAN can start elsewhere.

import type { Command } from '@commander-js/extra-typings';
import { namesText } from '../../model/text/names-text.ts';
import { confirmLoss } from '../shell/confirm.ts';
import type { Session } from '../shell/session.ts';
import { hostCommand } from '../shell/subjects.ts';

export function addConfirmOff(group: Command, session: Session): void {
  hostCommand(group, 'confirm-off')
    .description('State that a host is off, so its VMs on NFS or a SAN restart')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      'Switch the host off first, or check that it has no power. A host that is only cut off can still send the writes of its guests, and damage their disks. The host may be switched on again afterwards.',
    )
    .examples('holdfast host confirm-off h3')
    .action(async (host, { yes }) => {
      if (!yes) await confirmLoss(session.io, 'host confirm-off', `State that ${host} is off`);
      const reply = await session.call('POST /v1/hosts/:host/confirm-off', { host });
      session.print(reply, () =>
        reply.vms.length === 0
          ? `No VM waits for ${host} to be off.\n`
          : `Recorded that ${host} is off. Now ${namesText(reply.vms)} can start on other hosts.\n`,
      );
    });
}
