// `holdfast drill`: kills a guest or cuts off a host, and reports how the VMs came back.

import { Command } from '@commander-js/extra-typings';
import { HoldfastError } from '../../model/errors.ts';
import {
  drillLimits,
  drillRefusal,
  predictionOf,
  rehearsedRefusals,
} from '../../model/ha/drill.ts';
import { formatDuration } from '../../model/quantities.ts';
import type { DrillPlan, DrillRequest, DrillSubject } from '../../schema/cluster/drills.ts';
import { gapText } from '../history/event-printer.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { inline } from '../shell/terminal.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';
import { listText, planText, reportText } from './drill-text.ts';

interface Options {
  readonly yes?: true;
  readonly dryRun?: true;
  readonly rehearsal: boolean;
  readonly timeout?: number;
  readonly for?: number;
}

const { awayMs, timeoutMs } = drillLimits;

export function drillCommands(session: Session): Command {
  const group = new Command('drill')
    .description('Cause a real failure, and measure the recovery')
    .examples('holdfast drill vm web', 'holdfast drill host h2 --dry-run');
  const command = (name: string) =>
    group
      .command(name)
      .option('-y, --yes', 'do not ask for confirmation')
      .option('--dry-run', 'only name the guests that would be killed')
      .option(
        '--timeout <duration>',
        `how long the VMs may take to come back (default: ${formatDuration(timeoutMs.default)})`,
        durationUpTo(timeoutMs.max),
      )
      .option('--no-rehearsal', 'do not run the failure in the simulator first')
      .note('The exit status is 1 if the drill is refused or fails.');
  command('vm')
    .description("Kill a VM's guest, and measure until it is back")
    .argument('<vm>', 'name or id of the VM')
    .examples('holdfast drill vm web')
    .action((name, options) => drill(session, { kind: 'vm', name }, options));
  command('host')
    .description('Cut a host off and kill its guests, and measure until they are back')
    .argument('<host>', 'name of the host')
    .option(
      '--for <duration>',
      `how long the host stays away (default: ${formatDuration(awayMs.default)})`,
      durationUpTo(awayMs.max),
    )
    .examples('holdfast drill host h2', 'holdfast drill host h2 --for 1min --yes')
    .action((name, options) => drill(session, { kind: 'host', name }, options));
  group
    .command('list')
    .description('List the drills in the history')
    .examples('holdfast drill list')
    .action(async () => session.print(await drills(session), (all) => listText(session.io, all)));
  group
    .command('show')
    .description("Show a drill's report")
    .argument('[id]', 'id of the drill (default: the latest)')
    .examples('holdfast drill show')
    .action(async (id) => {
      const report = (await drills(session)).find((it) => id === undefined || it.id === id);
      if (report !== undefined) return session.print(report, () => reportText(session.io, report));
      const text = `The history has no drill ${id ?? 'yet'}`;
      throw new HoldfastError('unknown-task', text, {
        hint: id ? 'See `holdfast drill list`.' : '',
      });
    });
  return group;
}

async function drills(session: Session) {
  const list = await session.call('GET /v1/drills');
  for (const gap of list.gaps) session.io.err(gapText(session, gap));
  return list.drills;
}

async function drill(session: Session, subject: DrillSubject, options: Options): Promise<void> {
  const { io } = session;
  const proposed = await session.call('GET /v1/drills/plan', { query: subject });
  const plan = { ...proposed, awayMs: options.for ?? proposed.awayMs };
  if (plan.refusals.length > 0) throw drillRefusal(plan.refusals);
  if (options.dryRun) return session.print(plan, () => `${planText(plan)}\n`);
  if (!options.yes && !isInteractive(io))
    throw new UsageError(planText(plan), 'Add --yes to confirm.');
  const prediction = options.rehearsal ? await rehearse(session, plan) : [];
  if (!options.yes)
    await assertConfirmed(io, `${planText(plan)} Go on?`, 'The drill', 'No guest was killed.');
  if (options.yes) session.tell(planText(plan));
  const guests = plan.guests.map(({ vm }) => vm);
  const body = { ...subject, guests, prediction, awayMs: options.for, timeoutMs: options.timeout };
  const report = await resultOrCancel(session, await session.call('POST /v1/drills', { body }));
  session.print(report, () => reportText(io, report));
  if (report.outcome !== 'passed') throw new AlreadyReported();
}

async function rehearse(
  session: Session,
  { kind, name }: DrillPlan,
): Promise<DrillRequest['prediction']> {
  const { predict } = await import('../rehearsal/pool.ts');
  const model = await session.call('GET /v1/cluster/model');
  const result = await session.during('Rehearsing', predict(model, `${kind}:${name}`));
  for (const problem of result.problems) session.tell(`warning: ${inline(problem)}`);
  const refusals = rehearsedRefusals(result);
  if (refusals.length > 0) throw drillRefusal(refusals);
  return predictionOf(result);
}
