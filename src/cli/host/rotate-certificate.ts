// `holdfast host rotate-certificate`: gives a host a new key and certificate.

import type { Command } from '@commander-js/extra-typings';
import type { OpenSession } from '../shell/command.ts';
import { examples, note } from '../shell/help.ts';

export function addRotateCertificate(group: Command, open: OpenSession): void {
  group
    .command('rotate-certificate')
    .description('Give a host a new key and certificate, without a restart')
    .argument('<host>', 'name of the host')
    .addHelpText(
      'after',
      note(
        'The host must reach one that has the CA key. Its old key is deleted, but the old certificate is not revoked, and the CA stays the same.',
      ),
    )
    .addHelpText('after', examples('holdfast host rotate-certificate h2'))
    .action(async (host, _options, command) => {
      const session = open(command);
      const rotated = await session.call('POST /v1/hosts/:host/certificate/rotate', { host });
      session.print(
        rotated,
        () =>
          `${rotated.host} has a new key and certificate, with the SHA-256 fingerprint\n  ${rotated.certificateFingerprint}\n`,
      );
    });
}
