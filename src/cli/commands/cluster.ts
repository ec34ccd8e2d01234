// `holdfast cluster init|status`.

import { Command, InvalidArgumentError } from '@commander-js/extra-typings';
import type { ClusterReply } from '../../api/schema/cluster.ts';
import { initCluster } from '../../daemon/cluster-init.ts';
import { HoldfastError } from '../../model/errors.ts';
import { warningCodes } from '../../model/warnings.ts';
import { plainName } from '../shell/arguments.ts';
import { builtInGuestSettings } from '../shell/built-in-guest.ts';
import type { OpenSession } from '../shell/command.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import { examples, note } from '../shell/help.ts';
import { accumulated } from '../values/option-rules.ts';
import { clusterText } from '../views/host.ts';
import { newHostOptions, nextSteps } from './new-host.ts';
import { upgradeCommands } from './upgrade.ts';

export function clusterCommands(open: OpenSession): Command {
  const cluster = new Command('cluster')
    .description('Create, inspect and upgrade the cluster')
    .addHelpText('after', examples('holdfast cluster status'));

  cluster
    .command('init')
    .description('Create a cluster with this machine as its first host')
    .addOption(newHostOptions.dir)
    .option('--name <name>', 'name of the cluster', plainName, 'holdfast')
    .requiredOption('--host <name>', 'name of this host', plainName)
    .addOption(newHostOptions.storageAddress)
    .addOption(newHostOptions.haAddress)
    .addOption(newHostOptions.site)
    .addHelpText(
      'after',
      note(
        'This writes the configuration and certificates. Start the daemon afterwards with `holdfast host run`.',
      ),
    )
    .addHelpText(
      'after',
      examples(
        'holdfast cluster init --host h1 --dir /var/lib/holdfast \\',
        '    --storage-address 10.0.0.1:7440 --ha-address 10.0.1.1:7441',
      ),
    )
    .action(async (options, command) => {
      const session = open(command);
      const { dir, name, host, storageAddress, haAddress, site } = options;
      const made = await initCluster({
        dir,
        cluster: name,
        name: host,
        storageAddress,
        haAddress,
        ...(site === undefined ? {} : { site }),
        settings: builtInGuestSettings(),
      });
      const { configFile: config, contextFile: context } = made;
      session.print(
        { cluster: made.cluster, host, config, context },
        () => `Created cluster ${made.cluster} with host ${host}.\n${nextSteps(made)}`,
      );
    });

  cluster
    .command('status')
    .description('Show the master, the hosts, and what needs attention')
    .option('--check', 'exit with status 1 if there is a warning')
    .option(
      '--ignore <codes>',
      'warnings that --check accepts, separated by commas',
      accumulated(knownCodes),
    )
    .addHelpText(
      'after',
      examples(
        'holdfast cluster status',
        'holdfast cluster status --check --ignore vm-not-redundant',
      ),
    )
    .action(async ({ check, ignore }, command) => {
      if (ignore !== undefined && check !== true) throw new UsageError('--ignore needs --check.');
      const session = open(command);
      const status = await (await session.client()).cluster();
      session.print(status, () => clusterText(session.io, status));
      if (check === true) assertHealthy(status, ignore ?? []);
    });
  cluster.addCommand(upgradeCommands(open));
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
