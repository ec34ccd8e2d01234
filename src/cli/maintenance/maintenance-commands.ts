// `holdfast host maintenance on|off|status` and `holdfast host ok-to-stop`.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from '@commander-js/extra-typings';
import {
  estimateText,
  lateShutdownText,
  restartText,
  stuckText,
} from '../../model/ha/evacuation.ts';
import type { MaintenanceReply, StopVerdictReply } from '../../schema/cluster/maintenance.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { hostCommand } from '../shell/subjects.ts';
import { inline } from '../shell/terminal.ts';
import { counted } from '../shell/texts.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';
import {
  awayLines,
  maxWaitMs,
  pollMs,
  remainingTable,
  remainingText,
  unconfirmedText,
  untilSettled,
  waitLimitMs,
  warnOfLateShutdown,
  withProgressLine,
} from './drain-progress.ts';

/** Both questions make the daemon go through all objects. */
const slowPollMs = 1000;

export function addMaintenance(host: Command, session: Session): void {
  const maintenance = host
    .command('maintenance')
    .description('Empty a host for maintenance, and bring its VMs back')
    .examples('holdfast host maintenance on h1');
  addOn(maintenance, session);

  hostCommand(maintenance, 'off')
    .description('End the maintenance of a host; its VMs return in the background')
    .examples('holdfast host maintenance off h1')
    .action(async (name) => {
      const status = await session.call('PUT /v1/hosts/:host/maintenance', {
        host: name,
        body: { on: false },
      });
      const { estimate: _, restarts: _restarts, stuck: _stuck, ...ended } = status;
      session.print(status, () => statusText(session.io, ended, 'is out of maintenance now'));
    });

  hostCommand(maintenance, 'status')
    .description(
      'Show what has yet to leave a host, how long that takes, and which VMs will return',
    )
    .examples('holdfast host maintenance status h1')
    .addOption(watchOption())
    .action((name, { watch }) =>
      showReply(session, { watch, text: statusText }, 'GET /v1/hosts/:host/maintenance', {
        host: name,
      }),
    );
  addOkToStop(host, session);
}

function addOn(maintenance: Command, session: Session): void {
  hostCommand(maintenance, 'on')
    .description('Migrate all VMs off a host, and keep VMs away from it')
    .option('--evacuate-data', 'also move its replicas and votes to other hosts')
    .option('--force', 'begin even if objects would be inaccessible without the host')
    .option('--allow-restart', 'restart its VMs with PCI or USB devices, which cannot migrate')
    .option('--no-wait', 'return at once, and empty the host in the background')
    .option('--timeout <duration>', 'stop waiting after this long', durationUpTo(maxWaitMs))
    .note(
      'The command waits until the host is empty. If VMs cannot move or the time is up, it names what is left and exits with status 1. The host stays in maintenance even then, and after Ctrl-C and reboots.',
    )
    .examples('holdfast host maintenance on h1', 'holdfast host maintenance on h1 --evacuate-data')
    .action(async (name, { evacuateData, force = false, allowRestart = false, wait, timeout }) => {
      const limitMs = waitLimitMs(wait, timeout);
      const before = await session.call('GET /v1/hosts/:host/maintenance', { host: name });
      await warnOfStuckVms(session.io, before, force);
      const restarts = (await agreesToRestarts(session.io, before, allowRestart)) && {
        allowRestart: true,
      };
      const request = { on: true, force, ...(evacuateData ? { evacuateData } : {}), ...restarts };
      const begun = await session.call('PUT /v1/hosts/:host/maintenance', {
        host: name,
        body: request,
      });
      const status = wait ? await untilEmpty(session, begun, limitMs) : begun;
      session.print(status, () => statusText(session.io, status));
      if (wait && !(status.on && isEmpty(status))) throw new AlreadyReported();
    });
}

async function warnOfStuckVms(io: Io, { host, on, stuck }: MaintenanceReply, force: boolean) {
  if (on || stuck === undefined) return;
  for (const vm of stuck) io.err(`Warning: ${inline(stuckText(host, vm))}\n`);
  if (!force) await assertConfirmed(io, 'Go on?', 'The maintenance', 'Nothing was changed.');
}

/** Names the VMs that would be restarted. Only the flag, or a yes at a terminal, allows that. */
async function agreesToRestarts(
  io: Io,
  before: MaintenanceReply,
  isAllowed: boolean,
): Promise<boolean> {
  if (!isAllowed && !isInteractive(io)) return false;
  if (before.restarts === undefined) return isAllowed;
  for (const vm of before.restarts) io.err(`${restartText(before.host, vm)}\n`);
  if (isAllowed || before.allowRestart === true) return true;
  await assertConfirmed(io, 'Go on?', 'The maintenance', 'Nothing was changed.');
  return true;
}

function isEmpty({ vms, evacuateData, replicas, votes }: MaintenanceReply): boolean {
  return vms.length === 0 && (!evacuateData || replicas + votes === 0);
}

/** Waits until the host is empty, or nothing more will happen without the user. */
function untilEmpty(session: Session, begun: MaintenanceReply, limitMs: number) {
  const { host, estimate } = begun;
  if (estimate !== undefined && !session.json) {
    const late = estimate.durationMs > limitMs ? ' That is longer than --timeout.' : '';
    session.io.err(`${estimateText(host, estimate, begun.stuck)}${late}\n`);
  }
  function progressOf(status: MaintenanceReply) {
    const { on, vms, replicas, votes, dataProblem } = status;
    const isStuck =
      vms.length > 0 ? vms.every(({ state }) => state === 'blocked') : dataProblem !== null;
    if (!on || isEmpty(status) || isStuck) return null;
    const data = `${counted(replicas, 'replica')} and ${counted(votes, 'vote')} left`;
    const text = `emptying ${host}: ${vms.length > 0 ? remainingText(session, vms) : data}`;
    return { text, pauseMs: vms.length > 0 ? 2 * pollMs : slowPollMs };
  }
  const ask = () => session.call('GET /v1/hosts/:host/maintenance', { host });
  return untilSettled(session, begun, limitMs, progressOf, ask);
}

function statusText(io: Io, status: MaintenanceReply, offText = 'is not in maintenance'): string {
  const { host, on, vms, away, replicas, votes, estimate, restarts = [] } = status;
  const lines = [];
  if (!on) lines.push(`${host} ${offText}.`);
  else if (vms.length === 0) lines.push(`${host} is in maintenance and runs no VMs.`);
  else lines.push(`${host} is in maintenance, but still runs ${counted(vms.length, 'VM')}.`);
  if (!status.confirmed) lines.push(unconfirmedText(host));
  if (!on) lines.push(...(status.stuck ?? []).map((vm) => inline(stuckText(host, vm))));
  if (estimate !== undefined && !vms.some(({ state }) => state === 'blocked')) {
    lines.push(estimateText(host, estimate, status.stuck));
    if (!estimate.fitsShutdown) lines.push(io.style('yellow', lateShutdownText()));
  }
  if (restarts.length > 0 && (!on || status.allowRestart))
    lines.push(
      [`When ${host} is emptied:`, ...restarts.map((vm) => restartText(host, vm))].join('\n  '),
    );
  if (status.evacuateData) {
    lines.push(`It stores ${counted(replicas, 'replica')} and ${counted(votes, 'vote')}.`);
  }
  if (status.dataProblem !== null) lines.push(`The evacuation is stuck at ${status.dataProblem}.`);
  lines.push(...awayLines(on, away));
  const summary = `${lines.join('\n')}\n`;
  const underWay = status.returning?.some((it) => it.percent !== null || it.problem !== null);
  if (underWay) return `${summary}\n${remainingTable(io, status.returning ?? [])}`;
  if (vms.length === 0) return summary;
  const again = `holdfast host maintenance on ${host}`;
  const advice =
    restarts.length > 0 && !status.allowRestart
      ? [`With \`${again} --allow-restart\`:`, ...restarts.map((vm) => restartText(host, vm))].join(
          '\n  ',
        )
      : `Remove the cause or stop the VM, then run \`${again}\` again.`;
  const hint = vms.some(({ state }) => state === 'blocked') ? `\n${advice}\n` : '';
  return `${summary}\n${remainingTable(io, vms)}${hint}`;
}

function addOkToStop(host: Command, session: Session): void {
  host
    .command('ok-to-stop')
    .description('Check that all data stays accessible if these hosts stop')
    .argument('<hosts...>', 'hosts that would stop together')
    .option('--wait <duration>', 'wait up to this long for a yes', durationUpTo(maxWaitMs))
    .note(
      'The exit status is 0 for yes and 1 for no. Hosts that are down, resyncing, shutting down or in maintenance count as absent. VMs that run on the hosts do not affect the answer.',
    )
    .examples(
      'holdfast host ok-to-stop h1 && ssh h1 reboot',
      'holdfast host ok-to-stop h2 --wait 10m',
    )
    .action(async (hosts, { wait = 0 }) => {
      const deadlineMs = performance.now() + wait;
      let verdict = await session.call('GET /v1/cluster/ok-to-stop', { query: { hosts } });
      await withProgressLine(session, async (show) => {
        while (!verdict.ok && performance.now() < deadlineMs) {
          show(`waiting for ${counted(verdict.blockers.length, 'object')}`);
          await sleep(slowPollMs);
          verdict = await session.call('GET /v1/cluster/ok-to-stop', { query: { hosts } });
        }
      });
      session.print(verdict, verdictText);
      if (!verdict.ok) throw new AlreadyReported();
      if (verdict.vms.length === 0) return;
      await Promise.all(verdict.hosts.map((name) => warnOfLateShutdown(session, name)));
    });
}

function verdictText({ hosts, ok, blockers, vms }: StopVerdictReply): string {
  const names = hosts.join(', ');
  if (!ok) return `${names} must not stop:\n${blockers.map(({ text }) => `  ${text}\n`).join('')}`;
  const running = vms.length === 0 ? '' : `Still running there: ${vms.join(', ')}\n`;
  return `${names} can stop: all data stays accessible.\n${running}`;
}
