// `holdfast host prepare-restart`.

import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { limits } from '../../model/limits.ts';
import { formatDuration, parseDuration } from '../../model/quantities.ts';
import type { RestartPreparationReply } from '../../schema/cluster/restart.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import { onlyHostClient, type Session } from '../shell/session.ts';
import { columns } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';

export function addPrepareRestart(host: Command, session: Session): void {
  host
    .command('prepare-restart')
    .description("Let this host's guests keep running during a restart of its daemon")
    .addOption(
      new Option('--for <duration>', 'how long the guests may run without the daemon, from now on')
        .argParser(restartDuration)
        .default(limits.defaultRestartMs, formatDuration(limits.defaultRestartMs)),
    )
    .note(
      'The guests get a longer lease, which ends by itself. If the host fails meanwhile, its VMs are restarted only when that lease has ended. The exit status is 1 if some VM did not get it, or if the host has VMs and its store has failed.',
    )
    .examples('holdfast host prepare-restart && systemctl restart holdfast')
    .action(async (options) => {
      const hint = 'Name the daemon that you will restart with --socket.';
      const client = await onlyHostClient(session, 'host prepare-restart', hint);
      const work = client.call('POST /v1/host/prepare-restart', { body: { forMs: options.for } });
      const prepared = await session.during('extending the leases', work);
      session.print(prepared, () => preparationText(session.io, prepared));
      if (prepared.vms.some(({ problem }) => problem !== null)) throw new AlreadyReported();
    });
}

function restartDuration(text: string): number {
  const { minRestartMs, maxRestartMs } = limits;
  const ms = parseDuration(text);
  if (ms !== null && ms >= minRestartMs && ms <= maxRestartMs) return ms;
  throw new InvalidArgumentError(
    `Expected a duration from ${formatDuration(minRestartMs)} to ${formatDuration(maxRestartMs)}, such as 30s.`,
  );
}

function preparationText(io: Io, { host, forMs, leaseMs, vms }: RestartPreparationReply): string {
  if (vms.length === 0) return `${host} runs no VMs. Its daemon can be restarted.\n`;
  const failed = vms.flatMap(({ name, problem }) => (problem === null ? [] : [[name, problem]]));
  const all = counted(vms.length, 'VM');
  const count = failed.length === 0 ? all : `${vms.length - failed.length} of ${all}`;
  const summary =
    `${count} on ${host} can run without the daemon for the next ${formatDuration(forMs)}.\n` +
    `If ${host} fails in that time, failover waits up to ${Math.ceil(leaseMs / 1000)} s.\n`;
  const fragile = vms.filter(({ endsAtDeadline }) => endsAtDeadline);
  const killed = (names: typeof vms, when: string): string =>
    names.length === 0
      ? ''
      : `Because of their PCI devices, these are killed ${when}: ${names.map(({ name }) => name).join(', ')}\n`;
  if (failed.length === 0) return summary + killed(fragile, 'if the restart takes longer');
  const unprepared = fragile.filter(({ problem }) => problem !== null);
  const table = columns(io, ['VM', 'PROBLEM'], failed);
  return `${summary}\nA restart may pause these, and HA may restart them elsewhere:\n${table}${killed(unprepared, 'instead of paused')}`;
}
