// `holdfast cluster ...`: making a cluster and looking at it.

import { Command } from '@commander-js/extra-typings';
import { initCluster } from '../../daemon/cluster-init.ts';
import { plainName } from '../shell/arguments.ts';
import { builtInGuestSettings } from '../shell/built-in-guest.ts';
import type { OpenSession } from '../shell/command.ts';
import { clusterText } from '../shell/tables.ts';
import { newHostOptions, nextSteps } from './new-host.ts';
import { upgradeCommands } from './upgrade.ts';

export function clusterCommands(open: OpenSession): Command {
  const cluster = new Command('cluster').description('the cluster as a whole');

  cluster
    .command('init')
    .description('make a new cluster with this machine as its first host')
    .addOption(newHostOptions.dir)
    .option('--name <name>', 'name of the cluster', plainName, 'holdfast')
    .requiredOption('--host <name>', 'name of this host', plainName)
    .addOption(newHostOptions.storageAddress)
    .addOption(newHostOptions.haAddress)
    .addOption(newHostOptions.site)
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
        () => `The cluster ${made.cluster} is made; its first host is ${host}.\n${nextSteps(made)}`,
      );
    });

  cluster
    .command('status')
    .description('hosts, VMs and what is waited for, as one host sees them')
    .action(async (_options, command) => {
      const session = open(command);
      const status = await (await session.client()).cluster();
      session.print(status, () => clusterText(session.io, status));
    });
  cluster.addCommand(upgradeCommands(open));
  return cluster;
}
