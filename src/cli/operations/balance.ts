// `holdfast cluster balance`.

import { type Command, Option } from '@commander-js/extra-typings';
import {
  balancePlan,
  balancingMove,
  setAutoBalancing,
} from '../../api/client/operations/capacity.ts';
import type { BalancePlanReply } from '../../api/schema/operations/capacity.ts';
import type { OpenSession } from '../shell/command.ts';
import { examples, note } from '../shell/help.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { columns } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';

export function addBalance(cluster: Command, open: OpenSession): void {
  cluster
    .command('balance')
    .description('Even out the load of the hosts by live migration')
    .option('--apply', 'carry out the proposed migrations, one at a time')
    .addOption(
      new Option('--auto <state>', 'let the master balance VMs by itself')
        .choices(['on', 'off'] as const)
        .conflicts('apply'),
    )
    .addHelpText('after', note('Without options, this only shows the load and what it would move.'))
    .addHelpText(
      'after',
      examples(
        'holdfast cluster balance',
        'holdfast cluster balance --apply',
        'holdfast cluster balance --auto on',
      ),
    )
    .action(async ({ apply, auto }, command) => {
      const session = open(command);
      const client = await session.client();
      if (auto !== undefined) {
        const set = await setAutoBalancing(client, auto === 'on');
        return session.print(set, () => `Automatic balancing of VMs is ${auto}.\n`);
      }
      const plan = await balancePlan(client);
      if (apply === true) return applyPlan(session, plan);
      const hint =
        plan.moves.length === 0 ? '' : '\nTo move them: `holdfast cluster balance --apply`\n';
      session.print(plan, () => planText(session.io, plan) + hint);
    });
}

/** Stops at the first failure, because the later moves count on the earlier ones. */
async function applyPlan(session: Session, plan: BalancePlanReply): Promise<void> {
  const { io, json } = session;
  const client = await session.client();
  if (!json) io.out(planText(io, plan) + (plan.moves.length === 0 ? '' : '\n'));
  for (const { vm, name, to } of plan.moves) {
    await session.during(inline(`migrating ${name} to ${to}`), balancingMove(client, vm, to));
    if (!json) io.out(`${inline(`VM ${name} is running on ${to}.`)}\n`);
  }
  session.print(plan, () => '');
}

function planText(io: Io, { hosts, moves, notes, isAutomatic }: BalancePlanReply): string {
  const change = (now: number, after: number): string =>
    now === after ? `${now}%` : `${now}% -> ${after}%`;
  const load = columns(
    io,
    ['HOST', 'CPU', 'MEMORY'],
    hosts.map((it) => [
      it.host,
      change(it.cpuPercent, it.cpuPercentAfter),
      change(it.memoryPercent, it.memoryPercentAfter),
    ]),
  );
  const rows = moves.map((it) => [[it.name, ...it.companions].join(', '), it.from, it.to, it.text]);
  const proposal =
    moves.length === 0
      ? 'No VM is to be moved.\n'
      : columns(io, ['VM', 'FROM', 'TO', 'REASON'], rows);
  const lines = [...notes, `Automatic balancing of VMs is ${isAutomatic ? 'on' : 'off'}`];
  return `${load}\n${proposal}\n${lines.map((line) => `${inline(line)}.\n`).join('')}`;
}
