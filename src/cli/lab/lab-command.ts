// `holdfast lab ...`: clusters of real daemons on this machine.

import { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { addDown } from './down-command.ts';
import { addExec, addStatus, addUp } from './persistent-commands.ts';
import { addRun } from './run-command.ts';

export function labCommands(session: Session): Command {
  const lab = new Command('lab')
    .description(
      'Run test clusters of real daemons and guests in network namespaces on this machine (needs root)',
    )
    .examples('holdfast lab run scenarios/failover/3-failover-a-host-dies.yaml');
  addRun(lab, session);
  addUp(lab, session);
  addStatus(lab, session);
  addExec(lab);
  addDown(lab, session);
  return lab;
}
