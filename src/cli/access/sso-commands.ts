// `holdfast sso ...`: single sign-on with OpenID Connect.

import { Command } from '@commander-js/extra-typings';
import { ssoDefaults } from '../../model/settings/sign-in.ts';
import { readScopes, roleGroupPairs } from '../../model/settings/sign-in-lists.ts';
import type { SsoReply, SsoRequestBody } from '../../schema/access/sign-in.ts';
import { UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { pairs } from '../shell/tables.ts';
import { printSaved } from '../tables/pending.ts';
import { groupsNote, roleGroupsOf } from './role-groups.ts';

export function ssoCommands(session: Session): Command {
  const group = new Command('sso')
    .description('Configure single sign-on with OpenID Connect')
    .examples('holdfast sso show');

  group
    .command('show')
    .description('Show the identity provider, the roles of its groups, and the redirect URIs')
    .examples('holdfast sso show')
    .action(async () => {
      const sso = await session.call('GET /v1/sso');
      session.print(sso, () => `${ssoText(session.io, sso)}\n`);
    });

  setCommand(group).action(async (options) => {
    const saved = await session.call('PATCH /v1/sso', { body: await changeOf(session, options) });
    printSaved(session, saved, ssoText(session.io, saved));
  });

  group
    .command('off')
    .description('Forget the identity provider, and end all logins through it')
    .examples('holdfast sso off')
    .action(async () => {
      const saved = await session.call('DELETE /v1/sso');
      printSaved(session, saved, 'Single sign-on is off.');
    });
  return group;
}

function setCommand(group: Command) {
  const { scopes, nameClaim, groupsClaim } = ssoDefaults;
  return group
    .command('set')
    .description('Turn single sign-on on, or change its settings')
    .option('--issuer <url>', 'URL of the identity provider')
    .option('--client-id <id>', "the cluster's client id there")
    .option(
      '--client-secret-file <file>',
      'read the client secret from this file, or from standard input with -',
    )
    .option('--public-client', 'remove the client secret')
    .conflicts('clientSecretFile')
    .option(
      '--device-client-id <id>',
      "another client for `holdfast login --sso`, or the same one without its secret; '' removes it",
    )
    .option(
      '--device-client-secret-file <file>',
      'read the secret of that client from this file (default: no secret)',
    )
    .option('--ca-file <file>', 'trust only this CA for the provider, in PEM')
    .option('--public-ca', "trust the system's CAs again")
    .conflicts('caFile')
    .option('--admins <groups...>', 'the groups with the role admin')
    .option('--operators <groups...>', 'the groups with the role operator')
    .option('--viewers <groups...>', 'the groups with the role viewer')
    .option(
      '--scopes <scopes...>',
      `the scopes beside openid (initial value: ${scopes.join(' ')}, the latter if the provider has it)`,
    )
    .option('--name-claim <claim>', `the claim with a user's name (initial value: ${nameClaim})`)
    .option(
      '--groups-claim <claim>',
      `the claim with a user's groups (initial value: ${groupsClaim})`,
    )
    .note(
      "Settings that you leave out stay as they are, and '' empties a list. Another issuer or client id ends all logins through the provider, and needs the client secret and the device client again.\n\n" +
        groupsNote,
    )
    .examples(
      'holdfast sso set --issuer https://id.example.com --client-id holdfast --client-secret-file secret --admins ops',
      'holdfast sso set --viewers staff support',
    );
}

type SetOptions = ReturnType<ReturnType<typeof setCommand>['opts']>;

async function changeOf(session: Session, options: SetOptions): Promise<SsoRequestBody> {
  const { deviceClientId, deviceClientSecretFile } = options;
  if (deviceClientSecretFile !== undefined && !deviceClientId)
    throw new UsageError('--device-client-secret-file needs --device-client-id.');
  const read = async (what: string, file?: string) =>
    file === undefined ? undefined : (await readInput(what, file)).trim();
  const deviceClient = deviceClientId && {
    clientId: deviceClientId,
    clientSecret: (await read('The secret file', deviceClientSecretFile)) ?? null,
  };
  const { provider } = await session.call('GET /v1/sso');
  return defined({
    issuer: options.issuer,
    clientId: options.clientId,
    clientSecret: options.publicClient
      ? null
      : await read('The secret file', options.clientSecretFile),
    deviceClient: deviceClient === '' ? null : deviceClient,
    ca: options.publicCa ? null : await read('The CA file', options.caFile),
    scopes: options.scopes?.flatMap(readScopes),
    nameClaim: options.nameClaim,
    groupsClaim: options.groupsClaim,
    groups: roleGroupsOf(session.io, options, provider?.groups),
  });
}

function ssoText(io: Io, { provider, redirectUris }: SsoReply): string {
  const uris = ['Redirect URIs to register at the provider:', ...redirectUris].join('\n  ');
  if (provider === null)
    return `Single sign-on is off. Turn it on with \`holdfast sso set\`.\n\n${uris}`;
  const clientText = (client: { clientId: string; hasClientSecret: boolean }): string =>
    `${client.clientId}, ${client.hasClientSecret ? 'with' : 'without'} a secret`;
  const facts = pairs(io, [
    ['Issuer', provider.issuer],
    ['Client', clientText(provider)],
    ['Device client', provider.deviceClient && clientText(provider.deviceClient)],
    ['CA', provider.ca === null ? 'public' : 'private'],
    ['Scopes', ['openid', ...provider.scopes].join(' ')],
    ['Name claim', provider.nameClaim],
    ['Groups claim', provider.groupsClaim],
    ...roleGroupPairs(provider.groups),
  ]);
  return `${facts}\n${uris}`;
}
