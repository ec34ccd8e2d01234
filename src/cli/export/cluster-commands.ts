// `holdfast cluster export` and `cluster apply`: the cluster's own settings as a file, and back.

import type { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';

export function addClusterFile(cluster: Command, session: Session): void {
  cluster
    .command('export')
    .description(
      'Print the settings, policies, projects, users and firewall groups, without secrets',
    )
    .examples('holdfast cluster export')
    .action(async () => {
      const { text } = await session.call('GET /v1/cluster/file');
      const { parse } = await import('yaml');
      session.print(parse(text) as unknown, () => text);
    });

  cluster
    .command('apply')
    .description('Create or update what a file of `cluster export` describes')
    .argument('<file>', 'the file, or - for standard input')
    .option('--dry-run', 'check the file and show the changes, without making them')
    .option('-y, --yes', 'do not ask before shortening the time for which audit records stay')
    .note(
      'What the file leaves out stays. A new user cannot log in until an admin sets a password.',
    )
    .examples('holdfast cluster apply cluster.yaml --dry-run')
    .action(async (file, options) => {
      const { applyClusterFile } = await import('./cluster-apply.ts');
      await applyClusterFile(session, file, options);
    });
}
