// `holdfast standby`: copies of another cluster's VMs, for the loss of a site.

import { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { addFollowCommands } from './follow-commands.ts';
import { addPromotionCommands } from './promotion-commands.ts';

export function standbyCommands(session: Session): Command {
  const group = new Command('standby')
    .description("Keep copies of another cluster's VMs ready to take over")
    .examples('holdfast standby add db --from offsite --rpo 5m');
  addFollowCommands(group, session);
  addPromotionCommands(group, session);
  return group;
}
