// `holdfast cluster remote-access on|off|status`.

import { type Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { defaultHttpsPort } from '../../model/settings/access.ts';
import type { RemoteAccessReply } from '../../schema/access/access.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { printSaved } from '../tables/pending.ts';

export function addRemoteAccess(cluster: Command, session: Session): void {
  const group = cluster
    .command('remote-access')
    .description('Serve the API over HTTPS, for `holdfast login`')
    .examples('holdfast cluster remote-access on');

  group
    .command('status')
    .description('Show whether the port is open, and how to log in')
    .examples('holdfast cluster remote-access status')
    .action(async () => {
      const status = await session.call('GET /v1/cluster/remote-access');
      session.print(status, () => `${statusText(session.io, status)}\n`);
    });

  group
    .command('on')
    .description('Open the HTTPS port on all hosts')
    .option('--port <port>', `the port (default: ${defaultHttpsPort})`, portNumber)
    .note(
      'Each host listens on its address in the HA network, unless its configuration has `api.listen`. Nobody can log in until you create a user. The exit status is 1 if the host that answers cannot listen.',
    )
    .examples('holdfast cluster remote-access on --port 8443')
    .action(async ({ port }) => {
      const change = await session.call('PUT /v1/cluster/remote-access', {
        body: { enabled: true, port },
      });
      printSaved(session, change, statusText(session.io, change));
      if (change.url === null) throw new AlreadyReported();
    });

  group
    .command('off')
    .description('Close the HTTPS port on all hosts; users and tokens are kept')
    .examples('holdfast cluster remote-access off')
    .action(async () => {
      const change = await session.call('PUT /v1/cluster/remote-access', {
        body: { enabled: false },
      });
      printSaved(session, change, statusText(session.io, change));
    });
}

function portNumber(text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (port >= 1 && port <= 65_535) return port;
  throw new InvalidArgumentError('Expected a port from 1 to 65535.');
}

function statusText(io: Io, status: RemoteAccessReply): string {
  const { enabled, clusterUrl, host, url, fingerprint, revoked, problem } = status;
  if (!enabled) return 'Remote access is off.';
  if (url === null) {
    const other = clusterUrl ? `\nThe cluster address is ${clusterUrl}.` : '';
    return `Remote access is on, but ${io.style('red', `${host} cannot listen`)}: ${problem}${other}`;
  }
  // A login that pinned an intermediate CA, or the host's own certificate, would end at a renewal.
  const isIssued = status.isRootCa === false;
  const pin = `--fingerprint ${fingerprint}${revoked ? ` --revoked ${revoked}` : ''}`;
  const login = (at: string): string => `  holdfast login ${at}${isIssued ? '' : ` ${pin}`}`;
  return [
    `Remote access is on. To log in at ${clusterUrl ? 'the cluster address' : host} as a user from \`holdfast user list\`, run:`,
    ...(clusterUrl ? [login(clusterUrl), `Or at ${host} alone:`] : []),
    login(url),
    ...(isIssued
      ? [
          "The client's machine must trust the root CA of this host's certificate, or name that CA's file in SSL_CERT_FILE.",
        ]
      : []),
    ...(problem === null ? [] : [io.style('red', `${host} ${problem}`)]),
  ].join('\n');
}
