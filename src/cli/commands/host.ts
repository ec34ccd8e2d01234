// `holdfast host ...`: run this machine's daemon; join, list and remove hosts; add devices.

import { Command, Option } from '@commander-js/extra-typings';
import { shareCaKey } from '../../api/client/ca-key.ts';
import { addDevice } from '../../daemon/add-device.ts';
import { joinCluster } from '../../daemon/cluster-init.ts';
import { deviceClasses } from '../../model/device.ts';
import { HoldfastError } from '../../model/errors.ts';
import { addPrepareRestart } from '../host/prepare-restart.ts';
import { plainName } from '../shell/arguments.ts';
import { builtInGuestSettings } from '../shell/built-in-guest.ts';
import type { OpenSession } from '../shell/command.ts';
import { UsageError } from '../shell/failure.ts';
import { examples, note } from '../shell/help.ts';
import { readInput } from '../shell/input.ts';
import { hostTable, hostText } from '../views/host.ts';
import { newHostOptions, nextSteps } from './new-host.ts';

export function hostCommands(open: OpenSession): Command {
  const host = new Command('host')
    .description('Run, join, inspect and remove hosts')
    .addHelpText('after', examples('holdfast host list'));
  addRun(host);
  addPrepareRestart(host, open);
  addJoining(host, open);
  addShareCaKey(host, open);
  addInspection(host, open);
  addDeviceCommand(host, open);
  addRemove(host, open);
  return host;
}

function addRun(host: Command): void {
  host
    .command('run')
    .description('Run the host daemon in the foreground')
    .requiredOption('--config <file>', "the host's configuration file")
    .addHelpText(
      'after',
      note(
        'SIGTERM or Ctrl-C stops the daemon. Its guests survive a quick restart; with the default timings they are paused after 3 s without a daemon, unless you run `holdfast host prepare-restart` first.',
      ),
    )
    .addHelpText('after', examples('holdfast host run --config /var/lib/holdfast/config.yaml'))
    .action(async ({ config }) => {
      // Imported here, because no other command needs the daemon's code, and loading it takes time.
      const { runDaemon } = await import('../../daemon/main.ts');
      await runDaemon(config);
    });
}

function addJoining(host: Command, open: OpenSession): void {
  host
    .command('token')
    .description('Create a token with which one host can join within an hour')
    .addHelpText(
      'after',
      note(
        'Only a host with the key of the cluster CA (ca.key) can do this; by default the first three hosts have it.',
      ),
    )
    .addHelpText('after', examples('holdfast host token > join.token'))
    .action(async (_options, command) => {
      const session = open(command);
      const token = await (await session.client()).createToken();
      session.print({ token }, () => `${token}\n`);
    });

  host
    .command('join')
    .description('Join this machine to an existing cluster')
    .option('--token <token>', 'the token itself; other users can see it in the process list')
    .option(
      '--token-file <file>',
      'file with the token, or - for standard input (this or --token is required)',
    )
    .requiredOption('--name <name>', 'name of this host', plainName)
    .addOption(newHostOptions.dir)
    .addOption(newHostOptions.storageAddress)
    .addOption(newHostOptions.haAddress)
    .addOption(newHostOptions.site)
    .addOption(
      new Option('--kind <kind>', 'a witness only votes in quorums; it has no data and no VMs')
        .choices(['full', 'witness'] as const)
        .default('full' as const),
    )
    .addHelpText(
      'after',
      note(
        'If the command is interrupted, run it again. Start the daemon afterwards with `holdfast host run`. A reinstalled machine can take its old name after `holdfast host remove`, while all other hosts are online.',
      ),
    )
    .addHelpText(
      'after',
      examples(
        'holdfast host join --token-file join.token --name h2 --dir /var/lib/holdfast \\',
        '    --storage-address 10.0.0.2:7440 --ha-address 10.0.1.2:7441',
      ),
    )
    .action(async (options, command) => {
      const session = open(command);
      const { name, dir, storageAddress, haAddress, site, kind } = options;
      const token = await readToken(options.token, options.tokenFile);
      const work = joinCluster({
        dir,
        name,
        kind,
        storageAddress,
        haAddress,
        ...(site === undefined ? {} : { site }),
        token,
        settings: builtInGuestSettings(),
      });
      const made = await session.during('joining the cluster', work);
      const { configFile: config, contextFile: context } = made;
      session.print(
        { cluster: made.cluster, host: name, config, context, hasCaKey: made.hasCaKey },
        () =>
          `Host ${name} joined cluster ${made.cluster}${made.hasCaKey ? ', and has a copy of its CA key' : ''}.\n${nextSteps(made)}`,
      );
    });
}

function addShareCaKey(host: Command, open: OpenSession): void {
  host
    .command('share-ca-key')
    .description(
      'Copy the key of the cluster CA to more hosts, so that they can create join tokens',
    )
    .argument(
      '[hosts...]',
      'hosts that get the key (default: as many as it takes for three to have it)',
    )
    .addHelpText('after', examples('holdfast host share-ca-key', 'holdfast host share-ca-key h4'))
    .action(async (hosts, _options, command) => {
      const session = open(command);
      const shared = await shareCaKey(await session.client(), hosts);
      const copied =
        shared.added.length === 0 ? '' : `Copied the CA key to ${shared.added.join(', ')}.\n`;
      session.print(shared, () => `${copied}Hosts with the CA key: ${shared.holders.join(', ')}\n`);
    });
}

function addInspection(host: Command, open: OpenSession): void {
  host
    .command('list')
    .description('List the hosts with their state and capacity')
    .addHelpText('after', examples('holdfast host list'))
    .action(async (_options, command) => {
      const session = open(command);
      const hosts = await (await session.client()).hosts();
      session.print(hosts, () => hostTable(session.io, hosts));
    });

  host
    .command('show')
    .description('Show a host with its capabilities and storage devices')
    .argument('<host>', 'name of the host')
    .addHelpText('after', examples('holdfast host show h1'))
    .action(async (name, _options, command) => {
      const session = open(command);
      const hosts = await (await session.client()).hosts();
      const found = hosts.find((one) => one.name === name);
      if (found === undefined) {
        throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
      }
      session.print(found, () => hostText(session.io, found));
    });
}

function addDeviceCommand(host: Command, open: OpenSession): void {
  host
    .command('add-device')
    .description("Add a mounted, empty file system to this host's storage")
    .argument('<path>', 'mount point')
    .requiredOption(
      '--config <file>',
      "the host's configuration file, to which the device is added",
    )
    .addOption(
      new Option('--class <class>', 'device class').choices(deviceClasses).makeOptionMandatory(),
    )
    .option('--capacity <size>', 'use at most this much, such as 400GiB (default: all)')
    .option('--skip-mount-check', 'accept a directory that is not a mount point')
    .addOption(new Option('--shared').hideHelp().implies({ skipMountCheck: true }))
    .addHelpText(
      'after',
      examples(
        'holdfast host add-device /mnt/nvme1 --class fast \\',
        '    --config /var/lib/holdfast/config.yaml',
      ),
    )
    .action(async (path, options, command) => {
      const session = open(command);
      const { config: configFile, class: deviceClass, capacity, skipMountCheck } = options;
      const added = await addDevice({
        configFile,
        path,
        class: deviceClass,
        ...(capacity === undefined ? {} : { capacity }),
        sharesFileSystem: skipMountCheck === true,
      });
      const next = added.wasConfigured
        ? 'It was already configured. A daemon started since then picks it up within seconds.'
        : `Added it to ${configFile}. Restart the daemon to use it; guests keep running.`;
      session.print(added, () => `${added.path} is device ${added.device}.\n${next}\n`);
    });
}

function addRemove(host: Command, open: OpenSession): void {
  host
    .command('remove')
    .description('Permanently remove a host that is down')
    .argument('<host>', 'name of the host')
    .option('--force', 'remove it even if it may hold the last replica of some data')
    .addHelpText(
      'after',
      note(
        'Its replicas and quorum votes move to other hosts. This installation is never accepted again, but a reinstalled machine can join under the same name.',
      ),
    )
    .addHelpText('after', examples('holdfast host remove h3'))
    .action(async (name, { force = false }, command) => {
      const session = open(command);
      await (await session.client()).removeHost(name, { force });
      session.print({ removed: name }, () => `Removed host ${name} from the cluster.\n`);
    });
}

async function readToken(token: string | undefined, file: string | undefined): Promise<string> {
  if ((token === undefined) === (file === undefined)) {
    throw new UsageError('Either --token or --token-file is required.');
  }
  if (token !== undefined) return token.trim();
  return (await readInput('The token file', file as string)).trim();
}
