// `holdfast host shutdown` and `holdfast cluster shutdown`.

import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, Option } from '@commander-js/extra-typings';
import { shutdownMigrateMs } from '../../model/ha/evacuation.ts';
import {
  type ClusterShutdownReply,
  type HostShutdownReply,
  shutdownTimeoutRange,
} from '../../schema/cluster/maintenance.ts';
import { confirm, isInteractive } from '../shell/confirm.ts';
import { AlreadyReported, Interrupted } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import { onlyHostClient, type Session } from '../shell/session.ts';
import { columns } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';
import { durationBetween } from '../values/quantity-arguments.ts';
import { pollMs, remainingText, warnOfLateShutdown, withProgressLine } from './drain-progress.ts';

export function addHostShutdown(host: Command, session: Session): void {
  host
    .command('shutdown')
    .description('Empty this host before it is powered off; systemd runs this at shutdown')
    .addOption(timeoutOption('how long the guests may take to migrate (default: 5m)'))
    .addOption(
      timeoutOption(
        'go on after --timeout, up to this time, while migrations make progress',
        '--max-timeout <duration>',
      ),
    )
    .option('--cancel', 'let the host take VMs again without a reboot')
    .note(
      'Guests that cannot migrate are shut down, and stay protected. The host takes no VMs until its daemon starts again. The command does not power it off.',
    )
    .examples('holdfast host shutdown && poweroff')
    .action(async ({ timeout, maxTimeout, cancel }) => {
      const hint = 'Name the daemon of the host with --socket.';
      const client = await onlyHostClient(session, 'host shutdown', hint);
      if (cancel) {
        const status = await client.call('DELETE /v1/host/shutdown');
        return session.print(status, (it) => `${it.host} is not shutting down.\n`);
      }
      const { host: name } = await client.call('GET /v1/host/shutdown');
      await warnOfLateShutdown(
        session,
        name,
        Math.max(timeout ?? shutdownMigrateMs, maxTimeout ?? 0),
      );
      const body = { timeoutMs: timeout, maxTimeoutMs: maxTimeout };
      const work = client.call('POST /v1/host/shutdown', { body });
      const status = await withProgress(session, work, async () =>
        hostProgress(session, await client.call('GET /v1/host/shutdown')),
      );
      session.print(status, () => hostText(session.io, status));
      if (status.vms.length > 0 || status.isInstalling) throw new AlreadyReported();
    });
}

export function addClusterShutdown(cluster: Command, session: Session): void {
  cluster
    .command('shutdown')
    .description('Shut down all guests until the cluster is back, as before a power cut')
    .addOption(timeoutOption('time for all guests together; the rest are killed (default: 3m)'))
    .option('--cancel', 'start the guests again now')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      'Guests stop in the reverse of their start order, and start again when the hosts have rebooted. The command does not power the hosts off. The exit status is 1 if a guest still runs, or a cluster update is still installing packages.',
    )
    .examples('holdfast cluster shutdown --timeout 2m', 'holdfast cluster shutdown --cancel')
    .action(async ({ timeout, cancel, yes }) => {
      const { io } = session;
      const client = await session.client();
      if (cancel) {
        const text = 'The cluster is not shut down. HA starts the guests that were stopped.\n';
        const status = await client.call('DELETE /v1/cluster/shutdown');
        return session.print(status, () => text);
      }
      if (!yes && isInteractive(io) && !(await confirm(io, 'Shut down every VM of the cluster?'))) {
        throw new Interrupted('Nothing was shut down.');
      }
      const work = client.call('POST /v1/cluster/shutdown', { body: { timeoutMs: timeout } });
      const status = await withProgress(session, work, async () => {
        const { vms, installing } = await client.call('GET /v1/cluster/shutdown');
        if (vms.length > 0) return `shutting down: ${counted(vms.length, 'VM')} left`;
        return installing ? updateProgress(installing) : null;
      });
      session.print(status, () => clusterText(io, status));
      if (status.vms.length > 0 || status.installing) throw new AlreadyReported();
    });
}

function timeoutOption<Flags extends string = '--timeout <duration>'>(
  description: string,
  flags = '--timeout <duration>' as Flags,
) {
  const { minMs, maxMs } = shutdownTimeoutRange;
  return new Option(flags, description)
    .conflicts('cancel')
    .argParser(durationBetween(minMs, maxMs));
}

/** Shows what `describe` returns until `work` settles. */
async function withProgress<Value>(
  session: Session,
  work: Promise<Value>,
  describe: () => Promise<string | null>,
): Promise<Value> {
  const settled = Promise.allSettled([work]);
  await withProgressLine(session, async (show) => {
    while (!(await Promise.race([settled, sleep(pollMs, false)]))) {
      const text = await describe().catch(() => null); // `work` reports a daemon that is gone
      if (text !== null) show(text);
    }
  });
  return work;
}

const updateProgress = (hosts: readonly string[]): string =>
  `waiting for the update script of ${hosts.join(', ')}`;

const installingText = (hosts: readonly string[]): string =>
  `Do not power off ${hosts.join(', ')} yet: a cluster update is still installing packages there. \`holdfast cluster update status\` shows when that has ended.`;

function hostProgress(
  session: Session,
  { host, phase, vms, isInstalling }: HostShutdownReply,
): string | null {
  if (phase === 'waiting' && isInstalling) return updateProgress([host]);
  if (phase === 'waiting') return `waiting until the other hosts can do without ${host}`;
  if (vms.length === 0 || phase === 'none' || phase === 'done') return null;
  return `${phase === 'migrating' ? 'migrating' : 'shutting down'}: ${remainingText(session, vms)}`;
}

function hostText(
  io: Io,
  { host, vms, migrated, stopped, isInstalling }: HostShutdownReply,
): string {
  const ofEmpty = isInstalling ? installingText([host]) : `${host} can be powered off.`;
  const outcome =
    vms.length === 0
      ? ofEmpty
      : `${host} still has guests: ${vms.map(({ name }) => name).join(', ')}`;
  const moved = migrated.length === 0 ? '' : `Migrated: ${migrated.join(', ')}\n`;
  const rows = stopped.map(({ name, reason }) => [name, reason]);
  const table = rows.length === 0 ? '' : `\n${columns(io, ['SHUT DOWN', 'REASON'], rows)}`;
  return `${outcome}\n${moved}${table}`;
}

function clusterText(io: Io, { vms, unconfirmed, installing }: ClusterShutdownReply): string {
  const update = installing ? `${installingText(installing)}\n` : '';
  const silent =
    unconfirmed.length === 0
      ? ''
      : `Not confirmed by ${unconfirmed.join(', ')}, where guests may still run.\n`;
  if (vms.length > 0) {
    const rows = vms.map(({ name, host }) => [name, host]);
    return `${counted(vms.length, 'guest')} did not stop in time.\n${update}${silent}\n${columns(io, ['VM', 'HOST'], rows)}`;
  }
  const next = 'They start again when the hosts have rebooted, or with `--cancel`.';
  const power = installing ? '' : ', and the hosts can be powered off';
  return `The guests are shut down${power}.\n${next}\n${update}${silent}`;
}
