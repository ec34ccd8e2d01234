// `holdfast cluster init`: makes this machine the first host of a new cluster.

import type { Command } from '@commander-js/extra-typings';
import { plainName } from '../shell/arguments.ts';
import { hostName } from '../shell/names.ts';
import type { Session } from '../shell/session.ts';
import { defaultHostName, firstHostAddresses, freeDefaultDir } from './defaults.ts';
import {
  assertCanListen,
  finishNewHost,
  guestSettings,
  machineNetwork,
  newHostOptions,
} from './new-host.ts';

export function addInit(cluster: Command, session: Session): void {
  cluster
    .command('init')
    .description('Create a cluster with this machine as its first host')
    .option('--name <name>', 'name of the cluster', plainName, 'holdfast')
    .option('--host <name>', "name of this host (default: the machine's short name)", hostName)
    .addOption(newHostOptions.address)
    .addOption(newHostOptions.storageAddress)
    .addOption(newHostOptions.haAddress)
    .addOption(newHostOptions.site)
    .addOption(newHostOptions.dir)
    .note(
      'This writes the configuration and certificates, and starts holdfast.service if systemd runs. The default address is that of the interface with the default route.',
    )
    .examples(
      'holdfast cluster init',
      'holdfast cluster init --storage-address 10.0.0.1 --ha-address 10.0.1.1',
    )
    .action(async (options) => {
      const { site } = options;
      const name = options.host ?? defaultHostName('--host');
      const dir = options.dir ?? (await freeDefaultDir());
      const addresses = await firstHostAddresses(session.io, options, machineNetwork);
      // With --dir, the host may be meant for another machine or for later.
      if (options.dir === undefined) await assertCanListen(addresses);
      // Imported here, because the certificate library takes long to load.
      const { initCluster } = await import('../../daemon/cluster-init.ts');
      const made = await initCluster({
        dir,
        cluster: options.name,
        name,
        storageAddress: addresses.storage,
        haAddress: addresses.ha,
        ...(site === undefined ? {} : { site }),
        settings: await guestSettings(session.io, options),
      });
      await finishNewHost(session, {
        made,
        name,
        addresses,
        options,
        headline: `Created cluster ${made.cluster} with host ${name}.`,
        next: 'To add a host, run `holdfast host token`.\nTo open the web UI, run `holdfast ui --enable`.\n',
      });
    });
}
