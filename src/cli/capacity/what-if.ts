// `holdfast cluster what-if`.

import type { Command } from '@commander-js/extra-typings';
import type { WhatIfReply } from '../../schema/cluster/capacity.ts';
import { dataCell } from '../shell/cells.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { columns } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { counted } from '../shell/texts.ts';
import { accumulated } from '../values/option-rules.ts';

type Failure = WhatIfReply['failures'][number];

export function addWhatIf(cluster: Command, session: Session): void {
  cluster
    .command('what-if')
    .description('Show which VMs would be down or lose data if hosts failed, and why')
    .argument('[hosts...]', 'hosts that fail at once (default: each host and each site in turn)')
    .option(
      '--site <sites>',
      'sites that fail, separated by commas',
      accumulated((text) => text.split(',')),
    )
    .option('--pairs', 'check each pair of hosts')
    .conflicts('site')
    .option(
      '--check',
      'exit with status 1 if a protected VM would be down, or a split hides the answer',
    )
    .note('This changes nothing.')
    .examples(
      'holdfast cluster what-if',
      'holdfast cluster what-if h1 h2',
      'holdfast cluster what-if --site east --check',
    )
    .action(async (hosts, { site: sites = [], pairs = false, check }) => {
      if (pairs && hosts.length > 0) throw new UsageError('--pairs takes no hosts.');
      const asked = (await session.client()).call('POST /v1/cluster/what-if', {
        body: { hosts, sites, pairs },
      });
      const result = await (pairs ? session.during('checking each pair', asked) : asked);
      const isSurvey = hosts.length + sites.length === 0;
      session.print(result, () => whatIfText(session.io, result, isSurvey));
      const costsVm = result.failures.some(({ lost }) => lost.some((vm) => vm.isProtected));
      if (check === true && (costsVm || result.limitation !== undefined))
        throw new AlreadyReported();
    });
}

function whatIfText(
  io: Io,
  { failures, isDisarmed, limitation }: WhatIfReply,
  isSurvey: boolean,
): string {
  const disarmed = isDisarmed
    ? `${io.style('red', 'HA is disarmed')} and restarts nothing. This is what it would do if it were armed.\n\n`
    : '';
  const text = isSurvey
    ? surveyText(io, failures)
    : failures.map((it) => failureText(io, it)).join('');
  const partial = limitation === undefined ? '' : `\n${io.style('yellow', inline(limitation))}\n`;
  return disarmed + text + partial;
}

function failureText(io: Io, failure: Failure): string {
  const { restarted, lostCount, lost } = failure;
  if (failure.unknown !== undefined) return `${inline(failure.unknown)}\n`;
  const down = lostCount === 0 ? 'none' : io.style('red', String(lostCount));
  const summary = `If ${inline(nameOf(failure, ' and '))} failed, HA would restart ${counted(restarted, 'VM')}, and ${down} would be down.\n`;
  const losses = failure.losingData.map(({ name, disk }) => [name, disk]);
  const data = losses.length === 0 ? '' : `\n${columns(io, ['LOSES DATA', 'DISK'], losses)}`;
  if (lostCount === 0) return summary + data;
  const rows = lost.map(({ name, host, cause, text }) => [name, host ?? '-', cause, text]);
  return `${summary}\n${columns(io, ['VM', 'HOST', 'CAUSE', 'REASON'], rows)}${data}`;
}

function surveyText(io: Io, failures: readonly Failure[]): string {
  if (failures.length === 0) return 'There are no two hosts that could fail.\n';
  const rows = failures.map((failure) => {
    const { restarted, lostCount, lost, losingDataCount: losing } = failure;
    if (failure.unknown !== undefined)
      return [nameOf(failure, '+'), '?', '?', '?', 'unknown from here'];
    const shown = lost.slice(0, 3).map(({ name, cause }) => `${name} (${cause})`);
    const more = lostCount > shown.length ? [`${lostCount - shown.length} more`] : [];
    const down = lost[0]?.isProtected === true ? io.style('red', String(lostCount)) : lostCount;
    const data = losing > 0 ? io.style('red', String(losing)) : losing;
    return [
      nameOf(failure, '+'),
      restarted,
      down,
      data,
      dataCell([...shown, ...more].join(', ') || '-', {}),
    ];
  });
  const table = columns(io, ['FAILURE', 'RESTARTED', 'DOWN', 'LOSE DATA', 'VMS DOWN'], rows);
  const costOf = (it: Failure): number => it.lostCount + it.losingDataCount;
  const worst = failures.reduce((a, b) => (costOf(b) > costOf(a) ? b : a));
  if (costOf(worst) === 0) return table;
  const which = worst.site === null ? worst.hosts.join(' ') : `--site ${worst.site}`;
  return `${table}\nFor the reasons, name a failure: \`holdfast cluster what-if ${inline(which)}\`\n`;
}

function nameOf({ hosts, site }: Failure, separator: string): string {
  return site === null ? hosts.join(separator) : `site ${site}`;
}
