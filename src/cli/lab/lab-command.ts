// `holdfast lab ...`: clusters of real daemons on this machine.

import { Command } from '@commander-js/extra-typings';
import type { OpenSession } from '../shell/command.ts';
import { examples } from '../shell/help.ts';
import { addDown } from './down-command.ts';
import { addExec, addStatus, addUp } from './persistent-commands.ts';
import { addRun } from './run-command.ts';

export function labCommands(open: OpenSession): Command {
  const lab = new Command('lab')
    .description(
      'Run test clusters of real daemons and guests in network namespaces on this machine (needs root)',
    )
    .addHelpText('after', examples('holdfast lab run scenarios/3-failover-a-host-dies.yaml'));
  addRun(lab, open);
  addUp(lab, open);
  addStatus(lab, open);
  addExec(lab);
  addDown(lab, open);
  return lab;
}
