// `holdfast cluster update`: updates and reboots the hosts, one at a time.

import type { Command } from '@commander-js/extra-typings';
import { isUpdating, rebootChoices, updateRefusal } from '../../model/ha/update.ts';
import { namesText } from '../../model/text/names-text.ts';
import { printableLines } from '../../model/text/printable.ts';
import type { UpdatePlan, UpdateReply, UpdateRequest } from '../../schema/cluster/update.ts';
import { followRollout } from '../maintenance/follow-rollout.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { hostCommand } from '../shell/subjects.ts';
import { inline } from '../shell/terminal.ts';
import { counted } from '../shell/texts.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { accumulated, refuseForeignOptions } from '../values/option-rules.ts';
import { currentText, planText, statusText } from './update-text.ts';

const names = accumulated((text: string) => text.split(','));
const allowDowntime =
  'go on although VMs cannot migrate or objects depend on one host; a reboot interrupts them';
const allowRestart = 'restart the VMs with PCI or USB devices, which cannot migrate';
const noWait = 'return at once';

export function addUpdate(cluster: Command, session: Session): void {
  const update = cluster
    .command('update')
    .description('Install new packages on all hosts, one at a time, and reboot where needed')
    .option('--dry-run', 'only show the plan')
    .option('--hosts <names>', 'only these hosts, in this order, separated by commas', names)
    .choiceOption(
      '--reboot <when>',
      'whether a host reboots after its script; auto: if needed',
      rebootChoices,
      'auto',
    )
    .option('--allow-downtime', allowDowntime)
    .option('--allow-restart', allowRestart)
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--no-wait', noWait)
    .note(
      'Each host is emptied, runs its own `update.sh` or else upgrades the distribution, and gets its VMs back. If that installs a new release of Holdfast, run `holdfast cluster upgrade finish` afterwards. The update goes on after Ctrl-C. The exit status is 1 if it is refused or stops early.',
    )
    .examples('holdfast cluster update --dry-run', 'holdfast cluster update')
    .action(async (options) => {
      const { io } = session;
      const { hosts, reboot, dryRun, yes, wait } = options;
      const { allowDowntime, allowRestart } = options;
      const wanted = defined({ hosts, reboot, allowDowntime, allowRestart });
      const { body, plan } = await planned(session, wanted, !yes);
      if (dryRun) session.print(plan, () => planText(io, plan));
      else session.tell(planText(io, plan));
      if (plan.refusals.length > 0) throw updateRefusal(plan.refusals);
      if (dryRun) return;
      const restarted = restartedVms(plan);
      const restarts = restarted.length === 0 ? '' : ` ${namesText(restarted)} will be restarted.`;
      const what = `${counted(plan.hosts.length, 'host')} will be updated${reboot === 'never' ? '' : ', and may reboot'}.${restarts}`;
      const hint = `Add --yes${restarts && ' --allow-restart'} to confirm.`;
      if (!yes && !isInteractive(io)) throw new UsageError(what, hint);
      if (!yes) await assertConfirmed(io, `${what} Go on?`, 'The update', 'Nothing was changed.');
      await report(session, await session.call('POST /v1/cluster/update', { body }), wait);
    });
  update.hook('preAction', refuseForeignOptions);
  addControls(update, session);
  addViews(update, session);
}

function restartedVms({ hosts }: UpdatePlan): string[] {
  return hosts.flatMap(({ restarts = [] }) => restarts.map(({ name }) => name));
}

/** A confirmation that names the restarts allows them, and `--yes` alone does not. */
async function planned(session: Session, body: UpdateRequest, asks: boolean) {
  const plan = await session.call('POST /v1/cluster/update/plan', { body });
  if (!asks || body.allowRestart || restartedVms(plan).length === 0) return { body, plan };
  const allowing = { ...body, allowRestart: true };
  return {
    body: allowing,
    plan: await session.call('POST /v1/cluster/update/plan', { body: allowing }),
  };
}

function addControls(update: Command, session: Session): void {
  for (const [verb, description] of [
    ['pause', 'Stop the update before the next script'],
    ['cancel', 'End the update before the next script'],
  ] as const) {
    update
      .command(verb)
      .description(description)
      .note('A host whose script has begun finishes its turn.')
      .examples(`holdfast cluster update ${verb}`)
      .action(async () => {
        await report(session, await session.call(`POST /v1/cluster/update/${verb}`), false);
      });
  }
  update
    .command('resume')
    .description('Go on after a pause or a failure')
    .option('--skip <names>', 'leave out these hosts, separated by commas', names)
    .option('--allow-downtime', allowDowntime)
    .option('--allow-restart', allowRestart)
    .option('--no-wait', noWait)
    .examples('holdfast cluster update resume', 'holdfast cluster update resume --skip h2')
    .action(async ({ skip }) => {
      const { allowDowntime, allowRestart, wait } = update.opts() as UpdateRequest & {
        wait: boolean;
      };
      const body = { skip, allowDowntime, allowRestart };
      await report(session, await session.call('POST /v1/cluster/update/resume', { body }), wait);
    });
}

function addViews(update: Command, session: Session): void {
  update
    .command('status')
    .description('Show the progress, and which hosts and guests run old code')
    .addOption(watchOption())
    .examples('holdfast cluster update status')
    .action(async ({ watch }) => {
      await showView(session, {
        watch,
        load: async (client) => ({
          ...(await client.call('GET /v1/cluster/update')),
          software: await client.call('GET /v1/cluster/software'),
        }),
        text: (status) => statusText(session.io, status, status.software),
      });
    });
  hostCommand(update, 'log')
    .description("Show the output of a host's last update script")
    .examples('holdfast cluster update log h2')
    .action(async (host) => {
      const log = await session.call('GET /v1/hosts/:host/update-log', { host });
      session.print(log, () => printableLines(log.output.replaceAll(/\r\n?/g, '\n')));
    });
}

async function report(session: Session, first: UpdateReply, waits: boolean): Promise<void> {
  const status = waits ? await follow(session, first) : first;
  session.print(status, () => statusText(session.io, status));
  if (!waits) return;
  if (status.state !== 'done') throw new AlreadyReported();
  const upgrade = await session.call('GET /v1/cluster/upgrade').catch(() => null);
  if (upgrade?.nextStep)
    session.tell(`The new release has more features. ${inline(upgrade.nextStep)}`);
}

async function follow(session: Session, first: UpdateReply) {
  session.tell(
    'The update goes on if this command ends. `holdfast cluster update status` shows it.',
  );
  return followRollout(session, first, {
    load: () => session.call('GET /v1/cluster/update'),
    isAtWork: ({ state }) => isUpdating(state),
    text: currentText,
  });
}
