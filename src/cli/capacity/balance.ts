// `holdfast cluster balance`.

import type { Command } from '@commander-js/extra-typings';
import type { BalancePlanReply } from '../../schema/cluster/capacity.ts';
import { applyDiskPlan, diskPlanText } from '../disk/balance-disks.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { columns } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';

export function addBalance(cluster: Command, session: Session): void {
  cluster
    .command('balance')
    .description('Even out the load of the hosts, and the replicas on their devices')
    .option('--apply', 'carry out the proposed moves')
    .choiceOption('--only <what>', 'balance only VMs, or only disks', ['vms', 'disks'])
    .conflicts('auto', 'autoDisks')
    .choiceOption('--auto <state>', 'let the master balance VMs by itself', ['on', 'off'])
    .conflicts('apply')
    .choiceOption(
      '--auto-disks <state>',
      'let the cluster balance disks by itself (on by default)',
      ['on', 'off'],
    )
    .conflicts('apply')
    .note('Without options, this only shows the load and what it would move.')
    .examples(
      'holdfast cluster balance',
      'holdfast cluster balance --apply',
      'holdfast cluster balance --only disks --apply',
      'holdfast cluster balance --auto on',
    )
    .action(async ({ apply, only, auto, autoDisks }) => {
      if (auto !== undefined || autoDisks !== undefined) return setModes(session, auto, autoDisks);
      await (apply === true ? applyPlans(session, only) : showPlans(session, only));
    });
}

type Part = 'vms' | 'disks';
type State = 'on' | 'off';

async function setModes(session: Session, vms?: State, disks?: State): Promise<void> {
  const ofVms =
    vms && (await session.call('PUT /v1/cluster/balance/auto', { body: { vms: vms === 'on' } }));
  const body = { disks: disks === 'on' };
  const ofDisks = disks && (await session.call('PUT /v1/cluster/balance/disks/auto', { body }));
  const line = (what: string, state?: State): string =>
    state === undefined ? '' : `Automatic balancing of ${what} is ${state}.\n`;
  session.print({ ...ofVms, ...ofDisks }, () => line('VMs', vms) + line('disks', disks));
}

async function showPlans(session: Session, only?: Part): Promise<void> {
  const { io } = session;
  const vms = only === 'disks' ? undefined : await session.call('GET /v1/cluster/balance');
  const disks = only === 'vms' ? undefined : await session.call('GET /v1/cluster/balance/disks');
  const hasMoves =
    (vms?.moves.length ?? 0) > 0 || (disks?.isRunning === false && disks.moves.length > 0);
  const command = `holdfast cluster balance${only === undefined ? '' : ` --only ${only}`} --apply`;
  const sections = [
    ...(vms === undefined ? [] : [planText(io, vms)]),
    ...(disks === undefined ? [] : [diskPlanText(io, disks)]),
    ...(hasMoves ? [`To move them: \`${command}\`\n`] : []),
  ];
  session.print({ ...vms, ...(disks === undefined ? {} : { disks }) }, () => sections.join('\n'));
}

/** The disks come second, because their plan depends on where the VMs run. */
async function applyPlans(session: Session, only?: Part): Promise<void> {
  const vms = only === 'disks' ? undefined : await session.call('GET /v1/cluster/balance');
  if (vms !== undefined) await applyPlan(session, vms);
  if (only === undefined && !session.json) session.io.out('\n');
  const disks = only === 'vms' ? {} : { disks: await applyDiskPlan(session) };
  session.print({ ...vms, ...disks }, () => '');
}

/** Stops at the first failure, because the later moves count on the earlier ones. */
async function applyPlan(session: Session, plan: BalancePlanReply): Promise<void> {
  const { io, json } = session;
  const client = await session.client();
  if (!json) io.out(planText(io, plan) + (plan.moves.length === 0 ? '' : '\n'));
  for (const { vm, name, to } of plan.moves) {
    await session.during(
      inline(`migrating ${name} to ${to}`),
      client.call('POST /v1/cluster/balance/moves', { body: { vm, to } }),
    );
    if (!json) io.out(`${inline(`VM ${name} is running on ${to}.`)}\n`);
  }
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
