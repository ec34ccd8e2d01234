// `holdfast sim ...`: deterministic simulation of whole clusters, running the production code on virtual time.

import { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { addCompare } from './compare-command.ts';
import { addExplore } from './explore-command.ts';
import { addRun } from './run-command.ts';

export function simCommands(session: Session): Command {
  const sim = new Command('sim')
    .description('Simulate whole clusters on virtual time, running the production code')
    .examples('holdfast sim run scenarios/failover/3-failover-a-host-dies.yaml');
  addRun(sim, session);
  addCompare(sim, session);
  addExplore(sim, session);
  return sim;
}
