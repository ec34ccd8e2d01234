// `holdfast cluster upgrade status|finish`.

import { Command } from '@commander-js/extra-typings';
import { finishUpgrade, upgradeStatus } from '../../api/client/upgrade.ts';
import type { UpgradeReply } from '../../api/schema/upgrade.ts';
import type { OpenSession } from '../shell/command.ts';
import type { Io } from '../shell/io.ts';
import { columns, pairs } from '../shell/tables.ts';

export function upgradeCommands(open: OpenSession): Command {
  const upgrade = new Command('upgrade').description('rolling upgrades and the feature level');

  upgrade
    .command('status')
    .description("show each host's version, the feature level and the next step")
    .action(async (_options, command) => {
      const session = open(command);
      const status = await upgradeStatus(await session.client());
      session.print(status, () => statusText(session.io, status));
    });

  upgrade
    .command('finish')
    .description('enable the new features once every host is upgraded; rollback ends here')
    .action(async (_options, command) => {
      const session = open(command);
      const finishing = finishUpgrade(await session.client());
      const status = await session.during('Finishing the upgrade', finishing);
      session.print(status, () => `The cluster is at feature level ${status.level}.\n`);
    });
  return upgrade;
}

function statusText(io: Io, status: UpgradeReply): string {
  const summary = pairs(io, [
    ['Feature level', `${status.level} of ${status.supportedLevel}`],
    ['Upgrade', status.state],
    ...(status.nextStep === null ? [] : [['Next step', status.nextStep] as const]),
  ]);
  const hosts = columns(
    io,
    ['NAME', 'VERSION', 'SUPPORTS', 'LEVEL', 'PROBLEM'],
    status.hosts.map((host) => [
      host.name,
      host.version ?? '-',
      host.supportedLevel ?? '-',
      host.level ?? '-',
      host.blocker ?? (host.reachable ? '-' : 'does not answer'),
    ]),
  );
  return `${summary}\n${hosts}`;
}
