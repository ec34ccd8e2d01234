// `holdfast cluster upgrade status|finish`.

import type { Command } from '@commander-js/extra-typings';
import { conversionText } from '../../model/text/conversion-text.ts';
import { counted } from '../../model/text/counted.ts';
import type { UpgradeReply } from '../../schema/cluster/upgrade.ts';
import { confirmLoss } from '../shell/confirm.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { pairs, tableOf } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { showReply, watchOption } from '../shell/watch.ts';

export function addUpgrade(cluster: Command, session: Session): void {
  const upgrade = cluster
    .command('upgrade')
    .description('Check and finish the change to a new release of Holdfast')
    .note(
      'These commands install nothing. `holdfast cluster update` installs packages, also that of Holdfast.',
    )
    .examples('holdfast cluster upgrade status');

  upgrade
    .command('status')
    .description(
      "Show each host's version, the feature level, the next step, and the conversion of disks",
    )
    .examples('holdfast cluster upgrade status')
    .addOption(watchOption())
    .action(({ watch }) =>
      showReply(session, { watch, text: statusText }, 'GET /v1/cluster/upgrade'),
    );

  upgrade
    .command('finish')
    .description('Enable the new features once every host is upgraded')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note('After this, no host can be rolled back to the older release.')
    .examples('holdfast cluster upgrade finish')
    .action(async ({ yes }) => {
      if (!yes)
        await confirmLoss(session.io, 'cluster upgrade finish', () => finishingText(session));
      const finishing = (await session.client()).call('POST /v1/cluster/upgrade/finish');
      const status = await session.during('finishing the upgrade', finishing);
      session.print(status, finishedText);
    });
}

/** Null if the level cannot rise. */
async function finishingText(session: Session): Promise<string | null> {
  const { level, supportedLevel } = await session.call('GET /v1/cluster/upgrade');
  return level < supportedLevel
    ? `Raise the feature level from ${level} to ${supportedLevel}`
    : null;
}

function finishedText({ level, conversion }: UpgradeReply): string {
  const done = `The cluster is at feature level ${level}.\n`;
  if (conversion === undefined || conversion.disksLeft === 0) return done;
  const disks = counted(conversion.disksLeft, 'disk');
  return `${done}It now converts ${disks} in the background. \`holdfast cluster upgrade status\` shows the progress.\n`;
}

function statusText(io: Io, status: UpgradeReply): string {
  const { conversion } = status;
  const summary = pairs(io, [
    ['Feature level', `${status.level} of ${status.supportedLevel}`],
    ['Upgrade', status.state],
    ['Conversion', conversion === undefined ? null : conversionText(conversion)],
    ['Next step', status.nextStep],
  ]);
  const hosts = tableOf(io, status.hosts, (host) => ({
    NAME: host.name,
    VERSION: host.version ?? '-',
    SUPPORTS: host.supportedLevel ?? '-',
    LEVEL: host.level ?? '-',
    PROBLEM: host.blocker ?? (host.reachable ? '-' : 'unreachable'),
  }));
  const obstacles = (conversion?.obstacles ?? []).map(
    ({ text, fix }) => `\n${inline(text)}.\n  ${inline(fix)}\n`,
  );
  return `${summary}\n${hosts}${obstacles.join('')}`;
}
