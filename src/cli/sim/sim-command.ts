// `holdfast sim ...`: deterministic simulation of whole clusters, running the production code on virtual time.

import { Command } from '@commander-js/extra-typings';
import type { OpenSession } from '../shell/command.ts';
import { examples } from '../shell/help.ts';
import { addCompare } from './compare-command.ts';
import { addExplore } from './explore-command.ts';
import { addRun } from './run-command.ts';

export function simCommands(open: OpenSession): Command {
  const sim = new Command('sim')
    .description('Simulate whole clusters on virtual time, running the production code')
    .addHelpText('after', examples('holdfast sim run scenarios/3-failover-a-host-dies.yaml'));
  addRun(sim, open);
  addCompare(sim, open);
  addExplore(sim, open);
  return sim;
}
