// `standby test`, `promote` and `demote`.

import { type Command, Option } from '@commander-js/extra-typings';
import { backupIdPattern } from '../../model/backup/backup.ts';
import { HoldfastError } from '../../model/errors.ts';
import { forcedWarning, lossText, missingText } from '../../model/standby/loss-text.ts';
import type {
  Outcomes,
  PlanRequest,
  PromotionPlan,
  PromotionPlans,
} from '../../schema/standby/promotion.ts';
import type { TaskReply } from '../../schema/tasks.ts';
import { type PointInTime, pointInTime, timesOf } from '../history/time-argument.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { columns, withNotes } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { holdOption, pointText, printOutcomes } from '../tasks/outcomes.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';
import { changeOf, repositoryName, withSettingsOptions } from './settings-options.ts';

const salvageHelp = 'accept zeros for the blocks that a recovery point lacks';

export function addPromotionCommands(group: Command, session: Session): void {
  for (const add of [addTest, addPromote, addDemote]) add(group, session);
}

function forVms(group: Command, name: string, all = 'all standby VMs') {
  return group
    .command(name)
    .argument('[vms...]', 'names or ids of the VMs')
    .option('--tag <tag>', 'those with this tag')
    .option('--all', all);
}

function selectionOf(vms: string[], { tag, all }: Pick<PlanRequest, 'tag' | 'all'>): PlanRequest {
  if ([vms.length > 0, tag, all].filter(Boolean).length !== 1)
    throw new UsageError('Give either VMs, --tag or --all.');
  if (all) return { all };
  return tag ? { tag } : { vms };
}

function atOption() {
  return new Option(
    '--at <point>',
    'an earlier recovery point: its id, or a time such as 30min or "2027-01-31 14:30"',
  ).argParser((text) => (new RegExp(backupIdPattern).test(text) ? text : pointInTime(text)));
}

async function pointOf(
  session: Session,
  at: string | PointInTime | undefined,
): Promise<PlanRequest> {
  if (typeof at === 'string') return { backup: at };
  const [before] = await timesOf(session, at);
  return before === undefined ? {} : { before };
}

function addTest(group: Command, session: Session): void {
  forVms(group, 'test')
    .description('Boot temporary copies of standby VMs, cut off from their networks')
    .addOption(atOption())
    .option(
      '--bridge <name>',
      'an isolated bridge on which the copies reach each other (default: no network)',
    )
    .option(
      '--private-network',
      'the copies keep their addresses, and reach each other on temporary private networks',
    )
    .conflicts('bridge')
    .addOption(holdOption())
    .option('--salvage', salvageHelp)
    .option(
      '--timeout <duration>',
      'how long each guest may take to answer (default: 10min)',
      durationUpTo(86_400_000),
    )
    .note(
      'The copies start in order. Each passes when its guest agent answers and its service checks pass. Then all are removed.',
    )
    .examples(
      'holdfast standby test --tag prod',
      'holdfast standby test --tag prod --private-network --hold 30min',
    )
    .action(async (vms, options) => {
      const body = {
        ...selectionOf(vms, options),
        ...(await pointOf(session, options.at)),
        bridge: options.bridge,
        privateNetwork: options.privateNetwork,
        holdMs: options.hold,
        salvage: options.salvage,
        timeoutMs: options.timeout,
      };
      await report(session, await session.call('POST /v1/standbys/test', { body }), 'passed');
    });
}

function addPromote(group: Command, session: Session): void {
  forVms(group, 'promote')
    .description('Turn standby VMs into ordinary VMs, and start them in order')
    .addOption(atOption())
    .option('--force', 'also those that the other cluster has not released')
    .option('--salvage', salvageHelp)
    .option('--no-start', 'leave them powered off')
    .option('--dry-run', 'only say what would be lost')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      'After `standby demote` in the other cluster, nothing is lost. With --force it needs neither that cluster nor the repository, but applies a newer backup if it can reach one. In the cluster that has demoted the VMs, it calls the switchover off.',
    )
    .examples('holdfast standby promote db', 'holdfast standby promote --all --force')
    .action(async (names, options) => {
      const { io } = session;
      const { at, force, salvage, start, dryRun, yes } = options;
      const plan = await session.call('POST /v1/standbys/plan', {
        body: { ...selectionOf(names, options), ...(await pointOf(session, at)) },
      });
      if (dryRun) return session.print(plan, () => planText(io, plan));
      if (!session.json || isInteractive(io)) io.err(`${planText(io, plan)}\n`);
      else for (const one of plan.missing) io.err(`${inline(missingText(one))}\n`);
      assertPossible(plan.vms, force === true);
      const isForced = plan.vms.some(({ mode }) => mode === 'forced');
      if (!yes && plan.vms.some(({ lossMs }) => lossMs !== 0))
        await ask(io, `${isForced ? `${forcedWarning}\n` : ''}Promote, and lose these writes?`);
      else if (!yes && plan.missing.length > 0) await ask(io, 'Promote the others?');
      const vms = plan.vms.map(({ vm, mode, backup }) => ({
        vm,
        force: mode === 'forced',
        ...(salvage && { salvage }),
        ...(at && backup !== null && { backup }),
      }));
      await report(
        session,
        await session.call('POST /v1/standbys/promote', { body: { vms, start } }),
        'promoted',
      );
    });
}

function assertPossible(plans: readonly PromotionPlan[], force: boolean): void {
  const impossible = plans.find(({ mode }) => mode === 'impossible');
  if (impossible !== undefined) {
    throw new HoldfastError('unknown-object', `Nothing was promoted: ${impossible.text}`, {
      hint: `\`holdfast standby show ${impossible.name}\` lists its recovery points.`,
    });
  }
  const unsafe = plans.filter(({ mode }) => mode === 'forced').map(({ name }) => name);
  if (force || unsafe.length === 0) return;
  throw new HoldfastError(
    'conflict',
    `Nothing was promoted: ${unsafe.join(', ')} may be running in another cluster`,
    {
      hint: 'Run `holdfast standby demote` there first. If that cluster is down, use --force.',
    },
  );
}

function addDemote(group: Command, session: Session): void {
  const command = forVms(group, 'demote', 'all VMs with backups in a named repository')
    .description('Shut VMs down and make them standby VMs, so that another cluster can take over')
    .option(
      '--to <repository>',
      'the repository that both clusters use (default: that of their backups)',
      repositoryName,
    )
    .option('-y, --yes', 'do not ask for confirmation at a terminal');
  withSettingsOptions(command)
    .note(
      'Each VM gets a last backup. Then run `standby promote` in the other cluster, or in this one to call it off. If it is interrupted, run it again.',
    )
    .examples('holdfast standby demote --tag prod')
    .action(async (vms, options) => {
      const { tag, to, yes } = options;
      const body = { ...selectionOf(vms, options), ...changeOf(options), repository: to };
      const which =
        vms.join(', ') || (tag ? `the VMs with the tag ${tag}` : 'all VMs with backups');
      if (!yes)
        await ask(session.io, inline(`Shut down ${which}, for another cluster to take over?`));
      await report(session, await session.call('POST /v1/standbys/demote', { body }), 'demoted');
    });
}

const ask = (io: Io, question: string): Promise<void> =>
  assertConfirmed(io, question, 'It', 'Nothing was changed.');

function planText(io: Io, { vms: plans, missing }: PromotionPlans): string {
  const rows = plans.map(({ name, mode, createdAt, lossMs, text }) => [
    name,
    pointText(createdAt),
    mode === 'impossible' ? '-' : lossText(lossMs),
    inline(`${mode}: ${text}`),
  ]);
  const remarks = [
    ...plans.flatMap(({ name, notes }) => notes.map((note) => `${name}: ${note}.`)),
    ...missing.map(missingText),
  ];
  const table = columns(io, ['NAME', 'DATA AS OF (UTC)', 'LOSES', 'PROMOTION'], rows);
  return withNotes(table, remarks);
}

async function report(
  session: Session,
  begun: TaskReply<Outcomes>,
  success: string,
): Promise<void> {
  printOutcomes(session, await resultOrCancel(session, begun), success);
}
