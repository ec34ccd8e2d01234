// `holdfast host rotate-certificate`: gives a host a new key and certificate.

import type { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { hostCommand } from '../shell/subjects.ts';

export function addRotateCertificate(group: Command, session: Session): void {
  hostCommand(group, 'rotate-certificate')
    .description('Give a host a new key and certificate, without a restart')
    .note(
      'The host must reach one that has the CA key. Its earlier certificates are revoked, so it reconnects to the other hosts, and a task that involves it may fail. The CA stays the same.',
    )
    .examples('holdfast host rotate-certificate h2')
    .action(async (host) => {
      const rotated = await session.call('POST /v1/hosts/:host/certificate/rotate', { host });
      session.print(
        rotated,
        () =>
          `${rotated.host} has a new key and certificate, with the SHA-256 fingerprint\n  ${rotated.certificateFingerprint}\nIts earlier certificates are revoked.\n`,
      );
    });
}
