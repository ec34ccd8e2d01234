// `holdfast host ...`: run this machine's daemon; join, list and remove hosts; add devices.

import { Command, Option } from '@commander-js/extra-typings';
import { deviceClasses, deviceFileSystems } from '../../model/device.ts';
import { HoldfastError } from '../../model/errors.ts';
import { mountDiagnosis } from '../../model/monitoring/mount-faults.ts';
import type { HostReply } from '../../schema/cluster/cluster.ts';
import { type CommandGroup, loadParts, type Parts } from '../loading/parts.ts';
import { confirmLoss } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { hostCommand } from '../shell/subjects.ts';
import { showReply, showView, watchOption } from '../shell/watch.ts';
import { hostTable, hostText } from '../tables/host.ts';
import { deviceCapacity } from '../values/quantity-arguments.ts';

const parts: Parts = {
  run: async () => addRun,
  'prepare-restart': async () => (await import('./prepare-restart.ts')).addPrepareRestart,
  'token invite join': async () => (await import('../setup/join-commands.ts')).addJoining,
  'share-ca-key': async () => addShareCaKey,
  'rotate-certificate': async () => (await import('./rotate-certificate.ts')).addRotateCertificate,
  'reissue-certificate accept-members': async () =>
    (await import('./file-commands.ts')).addFileCommands,
  'upgrade-data': async () => (await import('./upgrade-data.ts')).addUpgradeData,
  'list show': async () => addInspection,
  'confirm-off': async () => (await import('./confirm-off.ts')).addConfirmOff,
  why: async () => (await import('../monitoring/why.ts')).addHostWhy,
  stats: async () => (await import('../monitoring/stats-command.ts')).addHostStats,
  workers: async () => (await import('./workers-command.ts')).addHostWorkers,
  maintenance: async () => (await import('../maintenance/maintenance-commands.ts')).addMaintenance,
  shutdown: async () => (await import('../maintenance/shutdown-commands.ts')).addHostShutdown,
  'fence-agent': async () => (await import('./fence-agent-commands.ts')).addFenceAgent,
  'add-device': async () => addDeviceCommand,
  'drain-device remove-device': async () => (await import('./device-commands.ts')).addDeviceRemoval,
  'list-found discard-found': async () => (await import('./found-commands.ts')).addFoundCommands,
  'accept-device': async () =>
    (await import('../qualification/qualify-commands.ts')).addAcceptDevice,
  remove: async () => addRemove,
};

export function hostCommands(word: string): Promise<CommandGroup> {
  return loadParts(parts, word, () =>
    new Command('host')
      .description('Run, join, inspect, maintain and remove hosts')
      .examples('holdfast host list'),
  );
}

function addRun(host: Command): void {
  host
    .command('run')
    .description('Run the host daemon in the foreground')
    .requiredOption('--config <file>', "the host's configuration file")
    .option('--check', 'only check the file and the level of the data, and start nothing')
    .note(
      'SIGTERM or Ctrl-C stops the daemon. Its guests survive a quick restart; with the default timings they are paused after 3 s without a daemon, unless you run `holdfast host prepare-restart` first.',
    )
    .examples('holdfast host run --config /var/lib/holdfast/config.yaml')
    .action(async ({ config, check }) => {
      if (check) {
        const { readConfig } = await import('../../daemon/config.ts');
        const { assertDataIsUpgraded } = await import('../../daemon/migrations/data-level.ts');
        return assertDataIsUpgraded(await readConfig(config));
      }
      // Imported here, because no other command needs the daemon's code, and loading it takes time.
      const { runDaemon } = await import('../../daemon/main.ts');
      await runDaemon(config);
    });
}

function addShareCaKey(host: Command, session: Session): void {
  host
    .command('share-ca-key')
    .description(
      'Copy the key of the cluster CA to more hosts, so that they can create join tokens',
    )
    .argument(
      '[hosts...]',
      'hosts that get the key (default: as many as it takes for three to have it, not all at one site)',
    )
    .examples('holdfast host share-ca-key', 'holdfast host share-ca-key h4')
    .action(async (hosts) => {
      const shared = await session.call('POST /v1/cluster/ca-key/share', {
        body: hosts.length === 0 ? {} : { hosts },
      });
      const copied =
        shared.added.length === 0 ? '' : `Copied the CA key to ${shared.added.join(', ')}.\n`;
      session.print(shared, () => `${copied}Hosts with the CA key: ${shared.holders.join(', ')}\n`);
    });
}

function addInspection(host: Command, session: Session): void {
  host
    .command('list')
    .description('List the hosts with their state and capacity')
    .examples('holdfast host list')
    .addOption(watchOption())
    .action(({ watch }) =>
      showReply(session, { watch, text: hostTable }, 'GET /v1/hosts', { query: { load: true } }),
    );

  hostCommand(host, 'show')
    .description('Show a host: its addresses, uptime, versions, devices and drives')
    .note(
      'For a host that is down, it shows since when, what has become of its VMs, and what the host last reported.',
    )
    .examples('holdfast host show h1')
    .addOption(watchOption())
    .action(async (name, { watch }) => {
      let all: readonly HostReply[] = [];
      await showView(session, {
        watch,
        async load(client) {
          all = await client.call('GET /v1/hosts', { query: { load: true, repair: true } });
          const found = all.find((one) => one.name === name);
          if (found !== undefined) return found;
          throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
        },
        text: (found) => hostText(session.io, found, all),
      });
    });
}

function addDeviceCommand(host: Command, session: Session): void {
  host
    .command('add-device')
    .description("Add a blank drive, an empty file system, or a lost host's drive, to this host")
    .argument('<path>', 'mount point')
    .requiredOption(
      '--config <file>',
      "the host's configuration file, to which the device is added",
    )
    .addOption(
      new Option('--class <class>', 'device class').choices(deviceClasses).makeOptionMandatory(),
    )
    .option(
      '--capacity <size>',
      'use at most this much, such as 400GiB (default: all)',
      deviceCapacity,
    )
    .option(
      '--format <drive>',
      'first format this blank drive, list it in /etc/fstab, and mount it at the path',
    )
    .conflicts('adopt', 'fromCluster', 'skipMountCheck')
    .choiceOption(
      '--file-system <type>',
      'the file system that --format makes (default: ext4)',
      deviceFileSystems,
    )
    .option('--skip-mount-check', 'accept a directory that is not a mount point')
    .option('--adopt', "take over a lost host's data device or store, and keep its replicas")
    .addOption(
      new Option('--from-cluster <name>', 'adopt a drive of this other cluster').implies({
        adopt: true,
      }),
    )
    .note(
      '--format refuses a drive that has anything on it or is in use. If a later step fails, the drive is made blank again, and /etc/fstab is restored.',
    )
    .examples(
      'holdfast host add-device /mnt/nvme1 --format /dev/nvme1n1 --class fast \\',
      '    --config /var/lib/holdfast/config.yaml',
      'holdfast host add-device /mnt/nvme2 --class fast \\',
      '    --config /var/lib/holdfast/config.yaml',
    )
    .action(async (path, options) => {
      const { addDevice } = await import('../../daemon/add-device.ts');
      const { config: configFile, class: deviceClass, capacity, skipMountCheck } = options;
      const { format: drive, fileSystem = 'ext4' } = options;
      if (drive === undefined && options.fileSystem !== undefined)
        throw new UsageError(
          '--file-system needs --format.',
          'Name the blank drive with --format.',
        );
      const { readConfig } = await import('../../daemon/config.ts');
      const { vmDiskPaths } = await import('./vm-disk-paths.ts');
      const vmDisks =
        drive === undefined ? [] : await vmDiskPaths((await readConfig(configFile)).api.socket);
      const stop =
        drive === undefined ? null : interruption('Adding the drive', 'Nothing was changed.');
      const added = await addDevice({
        configFile,
        path,
        class: deviceClass,
        ...(capacity === undefined ? {} : { capacity }),
        sharesFileSystem: skipMountCheck === true,
        adopts: options.adopt === true,
        fromCluster: options.fromCluster,
        ...(drive !== undefined &&
          stop && { formatting: { drive, fileSystem, vmDisks, signal: stop.signal } }),
      }).finally(() => stop?.release());
      const next = added.wasConfigured
        ? 'It was already configured. A daemon started since then picks it up within seconds.'
        : `Added it to ${configFile}. Restart the daemon to use it; guests keep running.`;
      const found = added.isAdopted
        ? 'Its replicas are kept, and their disks take them back where that is safe. To see the others: holdfast host list-found\n'
        : '';
      const made =
        drive === undefined
          ? ''
          : `Formatted ${drive} with ${fileSystem}, listed it in /etc/fstab, and mounted it.\n`;
      session.print(
        added,
        () => `${made}${added.path} is device ${added.device}.\n${next}\n${found}`,
      );
      if (added.mountFault === undefined) return;
      const { state, fix } = mountDiagnosis(added.mountFault);
      session.io.err(`warning: The drive at ${added.mountFault.mountPoint} ${state}.\n${fix}.\n`);
    });
}

function addRemove(host: Command, session: Session): void {
  hostCommand(host, 'remove')
    .description('Permanently remove a host that is down')
    .option('--force', 'remove it even if it may hold the last replica of some data')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      'Its replicas and quorum votes move to other hosts. This installation is never accepted again, but a reinstalled machine can join under the same name.',
    )
    .examples('holdfast host remove h3')
    .action(async (name, { force = false, yes }) => {
      if (!yes) await confirmLoss(session.io, 'host remove', () => removalText(session, name));
      await session.call('DELETE /v1/hosts/:host', { host: name, query: { force } });
      session.print({ removed: name }, () => `Removed host ${name} from the cluster.\n`);
    });
}

async function removalText(session: Session, name: string): Promise<string> {
  const host = (await session.call('GET /v1/hosts')).find((one) => one.name === name);
  const doubt = host?.maintenance ? ', which is in maintenance and may only be rebooting' : '';
  return `Remove host ${name}${doubt}`;
}
