// `holdfast cluster upgrade status|finish`.

import type { Command } from '@commander-js/extra-typings';
import type { UpgradeReply } from '../../schema/cluster/upgrade.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { pairs, tableOf } from '../shell/tables.ts';
import { showReply, watchOption } from '../shell/watch.ts';

export function addUpgrade(cluster: Command, session: Session): void {
  const upgrade = cluster
    .command('upgrade')
    .description('Check and finish a rolling upgrade')
    .examples('holdfast cluster upgrade status');

  upgrade
    .command('status')
    .description("Show each host's version, the feature level and the next step")
    .examples('holdfast cluster upgrade status')
    .addOption(watchOption())
    .action(({ watch }) =>
      showReply(session, { watch, text: statusText }, 'GET /v1/cluster/upgrade'),
    );

  upgrade
    .command('finish')
    .description('Enable the new features once every host is upgraded')
    .note('After this, no host can be rolled back to the older release.')
    .examples('holdfast cluster upgrade finish')
    .action(async () => {
      const finishing = (await session.client()).call('POST /v1/cluster/upgrade/finish');
      const status = await session.during('finishing the upgrade', finishing);
      session.print(status, () => `The cluster is at feature level ${status.level}.\n`);
    });
}

function statusText(io: Io, status: UpgradeReply): string {
  const summary = pairs(io, [
    ['Feature level', `${status.level} of ${status.supportedLevel}`],
    ['Upgrade', status.state],
    ['Next step', status.nextStep],
  ]);
  const hosts = tableOf(io, status.hosts, (host) => ({
    NAME: host.name,
    VERSION: host.version ?? '-',
    SUPPORTS: host.supportedLevel ?? '-',
    LEVEL: host.level ?? '-',
    PROBLEM: host.blocker ?? (host.reachable ? '-' : 'unreachable'),
  }));
  return `${summary}\n${hosts}`;
}
