// `holdfast cluster ...`: the group, and its status.

import { Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { warningCodes } from '../../model/monitoring/warning-kinds.ts';
import type { ClusterReply } from '../../schema/cluster/cluster.ts';
import { type CommandGroup, loadParts, type Parts } from '../loading/parts.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { accumulated } from '../values/option-rules.ts';
import { clusterText } from './status-text.ts';

const parts: Parts = {
  init: async () => (await import('../setup/init-command.ts')).addInit,
  status: async () => addStatus,
  'export apply': async () => (await import('../export/cluster-commands.ts')).addClusterFile,
  shutdown: async () => (await import('../maintenance/shutdown-commands.ts')).addClusterShutdown,
  'what-if': async () => (await import('../capacity/what-if.ts')).addWhatIf,
  rehearse: async () => (await import('../rehearsal/rehearse-command.ts')).addRehearse,
  plan: async () => (await import('../planning/plan-command.ts')).addPlan,
  qualify: async () => (await import('../qualification/qualify-commands.ts')).addQualify,
  'remote-access': async () =>
    (await import('../access/remote-access-commands.ts')).addRemoteAccess,
  address: async () => (await import('./address.ts')).addAddress,
  'rotate-ca': async () => (await import('./rotate-ca.ts')).addRotateCa,
  encryption: async () => (await import('./encryption.ts')).addEncryption,
  'audit-retention': async () =>
    (await import('../history/retention-command.ts')).addAuditRetention,
  admission: async () => (await import('../capacity/admission.ts')).addAdmission,
  migration: async () => (await import('../migration/migration-limits.ts')).addMigrationLimits,
  repair: async () => (await import('./repair.ts')).addRepair,
  balance: async () => (await import('../capacity/balance.ts')).addBalance,
  moves: async () => (await import('./moves.ts')).addMoves,
  update: async () => (await import('./update.ts')).addUpdate,
  upgrade: async () => (await import('./upgrade.ts')).addUpgrade,
};

export function clusterCommands(word: string): Promise<CommandGroup> {
  return loadParts(parts, word, () =>
    new Command('cluster')
      .description('Create, inspect, test and update the cluster')
      .note(
        'To learn what a failure would do: `what-if` calculates it, `rehearse` simulates it, `holdfast drill` causes it, and `qualify` tests new hardware.',
      )
      .examples('holdfast cluster status'),
  );
}

function addStatus(cluster: Command, session: Session): void {
  cluster
    .command('status')
    .description('Show what needs attention, the master and the hosts')
    .option(
      '--details',
      'also list the warnings of each problem, the waiting VMs, all risks and all hosts',
    )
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
    .action(async ({ details, check, ignore, watch }) => {
      if (ignore !== undefined && check !== true) throw new UsageError('--ignore needs --check.');
      const status = await showView(session, {
        watch,
        load: (client) => client.cluster(),
        text: (found) => clusterText(session.io, found, details),
      });
      if (check === true) assertHealthy(status, ignore ?? []);
    });
}

function knownCodes(text: string): string[] {
  const codes = text.split(',');
  const unknown = codes.find((code) => !warningCodes.some((known) => known === code));
  if (unknown === undefined) return codes;
  throw new InvalidArgumentError(`"${unknown}" is not one of ${warningCodes.join(', ')}.`);
}

function assertHealthy({ warnings }: ClusterReply, ignored: readonly string[]): void {
  if (warnings.some(({ code }) => !ignored.includes(code))) throw new AlreadyReported();
}
