// `holdfast host reissue-certificate` and `host accept-members`: change the files of a host whose daemon is stopped.

import type { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';

export function addFileCommands(host: Command, session: Session): void {
  host
    .command('reissue-certificate')
    .description('Replace the lost or damaged key and certificate of this host')
    .requiredOption('--config <file>', "the host's configuration file")
    .option('--ca-key <file>', 'the key of the cluster CA, if this host does not have it')
    .note(
      'The daemon must be stopped. The earlier certificate stays valid; `holdfast host rotate-certificate` revokes it.',
    )
    .examples('holdfast host reissue-certificate --config /var/lib/holdfast/config.yaml')
    .action(async ({ config, caKey }) => {
      const { reissueCertificate } = await import('../../daemon/repairs.ts');
      const name = await reissueCertificate(config, caKey);
      const text = `${name} has a new key and certificate. Start its daemon.\n`;
      session.print({ host: name }, () => text);
    });

  host
    .command('accept-members')
    .description("Accept this host's members.json after you have edited it")
    .requiredOption('--config <file>', "the host's configuration file")
    .note(
      'The daemon must be stopped. Without this command, it takes the edit for damage and undoes it.',
    )
    .examples('holdfast host accept-members --config /var/lib/holdfast/config.yaml')
    .action(async ({ config }) => {
      const { acceptMembers } = await import('../../daemon/repairs.ts');
      const path = await acceptMembers(config);
      session.print({ path }, () => `${path} has a new checksum. Start the daemon.\n`);
    });
}
