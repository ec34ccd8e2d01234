// `holdfast host upgrade-data`: lets this release open the data of a stopped host that is too old for a rolling upgrade.

import type { Command } from '@commander-js/extra-typings';
import type { UpgradedData } from '../../daemon/migrations/upgrade-data.ts';
import { configFileIn, defaultHostDir, findHost } from '../../daemon/setup/default-host.ts';
import { oldestLevel } from '../../model/feature-level.ts';
import { lossText } from '../../model/irreversible.ts';
import { binNewsText } from '../../model/storage/bin-text.ts';
import { assertConfirmed } from '../shell/confirm.ts';
import type { Session } from '../shell/session.ts';

/** What begins by itself in a cluster that was below the level. */
const news: readonly (readonly [level: number, text: string])[] = [
  [
    5,
    'The cluster will convert its disks in the background. `holdfast cluster upgrade status` shows the progress',
  ],
  [6, 'Thin disks that are larger than their devices will be copied to more stripes'],
  [7, binNewsText],
];

export function addUpgradeData(host: Command, session: Session): void {
  host
    .command('upgrade-data')
    .description(`Upgrade the data of this stopped host from a feature level below ${oldestLevel}`)
    .option('--config <file>', "the host's configuration file (default: that of this machine)")
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      'Stop the VMs and the daemons of all hosts first, and run it on each host, in any order. It is safe to repeat, also after an interruption. Afterwards no release before 0.8.0 can run on the host.',
    )
    .examples('holdfast host upgrade-data')
    .action(async ({ config, yes }) => {
      const { upgradeData } = await import('../../daemon/migrations/upgrade-data.ts');
      const upgraded = await upgradeData(config ?? (await localConfig()), async (upgrade) => {
        if (yes) return;
        const question = `Raise the feature level of ${upgrade.host} from ${upgrade.formerLevel} to ${upgrade.level}? ${lossText('cluster upgrade finish')}`;
        await assertConfirmed(session.io, question, '`host upgrade-data`', 'Nothing was changed.');
      });
      session.print(upgraded, () => upgradedText(upgraded));
      for (const [level, text] of news) if (upgraded.formerLevel < level) session.tell(`${text}.`);
    });
}

async function localConfig(): Promise<string> {
  const host = await findHost();
  return host.kind === 'found' ? host.configFile : configFileIn(defaultHostDir);
}

function upgradedText({ host, formerLevel, level }: UpgradedData): string {
  if (formerLevel === level) return `${host} is already at feature level ${level}.\n`;
  return `${host} is at feature level ${level}. Start its daemon. When all hosts run again, run \`holdfast cluster upgrade finish\`.\n`;
}
