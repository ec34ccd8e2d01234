// `holdfast ui`: prints a one-time login link for the web UI.

import { Command } from '@commander-js/extra-typings';
import { createClient } from '../../api/client/client.ts';
import { isRemote } from '../../api/client/remote/transport.ts';
import { accessLimits, defaultHttpsPort } from '../../model/settings/access.ts';
import type { Session } from '../shell/session.ts';

export function uiCommand(session: Session) {
  return new Command('ui')
    .description('Print a link that opens the web UI and logs you in')
    .option('--enable', `first turn remote access on, which opens port ${defaultHttpsPort}`)
    .option('--user <user>', 'log in as this user (default: you, or `root` on a host)')
    .note(
      'The link works once, for 5 minutes, and only at the host that has made it. `root` is an admin without a password, who is created on first use.',
    )
    .examples('holdfast ui --enable', 'holdfast ui --user alice')
    .action(async ({ enable, user }) => {
      const { io } = session;
      const endpoint = await (await session.client()).answeringSocket();
      const client = createClient([endpoint]);
      if (enable === true && !(await client.call('GET /v1/cluster/remote-access')).enabled) {
        const { port } = await client.call('PUT /v1/cluster/remote-access', {
          body: { enabled: true },
        });
        io.err(`Remote access is on: every host listens on port ${port}.\n`);
      }
      const link = await client.call('POST /v1/login-links', { body: { user } });
      // The URL of the login is known to work from this machine.
      const url = isRemote(endpoint) ? `${endpoint}/${new URL(link.url).hash}` : link.url;
      session.print({ ...link, url }, () => `${url}\n`);
      if (session.format !== 'table') return;
      const minutes = accessLimits.loginLinkLifetimeMs / 60_000;
      const lines = [
        ...(link.userCreated ? [`Created the admin ${link.user}, who has no password.`] : []),
        `The link logs in ${link.user} (${link.role}). It works once, within ${minutes} minutes.`,
        'If the browser warns of the certificate, compare its SHA-256 fingerprint:',
        `  ${(await client.call('GET /v1/cluster/remote-access')).certificateFingerprint}`,
      ];
      io.err(`${lines.join('\n')}\n`);
    });
}
