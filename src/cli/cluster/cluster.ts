// `holdfast cluster ...`: the group, and its status.

import { Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { HoldfastError } from '../../model/errors.ts';
import { warningCodes } from '../../model/warnings.ts';
import type { ClusterReply } from '../../schema/cluster/cluster.ts';
import { addRemoteAccess } from '../access/remote-access-commands.ts';
import { addAdmission } from '../capacity/admission.ts';
import { addBalance } from '../capacity/balance.ts';
import { addWhatIf } from '../capacity/what-if.ts';
import { addClusterShutdown } from '../maintenance/shutdown-commands.ts';
import { addMigrationLimits } from '../migration/migration-limits.ts';
import { addInit } from '../setup/init-command.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { clusterText } from '../tables/host.ts';
import { accumulated } from '../values/option-rules.ts';
import { upgradeCommands } from './upgrade.ts';

export function clusterCommands(session: Session): Command {
  const cluster = new Command('cluster')
    .description('Create, inspect and upgrade the cluster')
    .examples('holdfast cluster status');

  addInit(cluster, session);

  cluster
    .command('status')
    .description('Show the master, the hosts, and what needs attention')
    .option('--check', 'exit with status 1 if there is a warning')
    .option(
      '--ignore <codes>',
      'warnings that --check accepts, separated by commas',
      accumulated(knownCodes),
    )
    .examples(
      'holdfast cluster status',
      'holdfast cluster status --check --ignore vm-not-redundant',
    )
    .addOption(watchOption().conflicts('check'))
    .action(async ({ check, ignore, watch }) => {
      if (ignore !== undefined && check !== true) throw new UsageError('--ignore needs --check.');
      const status = await showView(session, {
        watch,
        load: (client) => client.cluster(),
        text: (found) => clusterText(session.io, found),
      });
      if (check === true) assertHealthy(status, ignore ?? []);
    });
  addClusterShutdown(cluster, session);
  addWhatIf(cluster, session);
  addRemoteAccess(cluster, session);
  addAdmission(cluster, session);
  addMigrationLimits(cluster, session);
  addBalance(cluster, session);
  cluster.addCommand(upgradeCommands(session));
  return cluster;
}

function knownCodes(text: string): string[] {
  const codes = text.split(',');
  const unknown = codes.find((code) => !warningCodes.some((known) => known === code));
  if (unknown === undefined) return codes;
  throw new InvalidArgumentError(`"${unknown}" is not one of ${warningCodes.join(', ')}.`);
}

function assertHealthy({ warnings, answeredBy }: ClusterReply, ignored: readonly string[]): void {
  if (warnings === undefined) {
    const text = `The daemon of ${answeredBy} runs a release that reports no warnings`;
    throw new HoldfastError('upgrade-required', text, { todo: `Upgrade ${answeredBy}.` });
  }
  if (warnings.some(({ code }) => !ignored.includes(code))) throw new AlreadyReported();
}
