// `holdfast sso ...`: single sign-on with OpenID Connect.

import { Command, Option } from '@commander-js/extra-typings';
import { ssoDefaults } from '../../model/settings/sign-in.ts';
import type { SsoReply } from '../../schema/access/sign-in.ts';
import { readInput } from '../shell/input.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { pairs } from '../shell/tables.ts';
import { changeText } from './texts.ts';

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

  addSet(group, session);

  group
    .command('off')
    .description('Forget the identity provider, and end all logins through it')
    .examples('holdfast sso off')
    .action(async () => {
      const saved = await session.call('DELETE /v1/sso');
      session.print(saved, () => changeText(session.io, 'Single sign-on is off.', saved));
    });
  return group;
}

function addSet(group: Command, session: Session): void {
  const { scopes, nameClaim, groupsClaim } = ssoDefaults;
  group
    .command('set')
    .description('Turn single sign-on on, or change its settings')
    .option('--issuer <url>', 'URL of the identity provider')
    .option('--client-id <id>', "the cluster's client id there")
    .option(
      '--client-secret-file <file>',
      'read the client secret from this file, or from standard input with -',
    )
    .addOption(
      new Option('--public-client', 'remove the client secret').conflicts('clientSecretFile'),
    )
    .option('--ca-file <file>', 'trust only this CA for the provider, in PEM')
    .addOption(new Option('--public-ca', "trust the system's CAs again").conflicts('caFile'))
    .option('--admins <groups...>', 'the groups with the role admin')
    .option('--operators <groups...>', 'the groups with the role operator')
    .option('--viewers <groups...>', 'the groups with the role viewer')
    .option('--scopes <scopes...>', `the scopes beside openid (at first: ${scopes.join(' ')})`)
    .option('--name-claim <claim>', `the claim with a user's name (at first: ${nameClaim})`)
    .option('--groups-claim <claim>', `the claim with a user's groups (at first: ${groupsClaim})`)
    .note(
      "Settings that you leave out stay as they are, and '' empties a list. Another issuer or client id ends all logins through the provider, and needs the client secret again.",
    )
    .examples(
      'holdfast sso set --issuer https://id.example.com --client-id holdfast --client-secret-file secret --admins ops',
      'holdfast sso set --viewers staff support',
    )
    .action(async (options) => {
      const read = async (what: string, file?: string) =>
        file === undefined ? undefined : (await readInput(what, file)).trim();
      const list = (items?: string[]) => items?.filter((item) => item !== '');
      const body = defined({
        issuer: options.issuer,
        clientId: options.clientId,
        clientSecret: options.publicClient
          ? null
          : await read('The secret file', options.clientSecretFile),
        ca: options.publicCa ? null : await read('The CA file', options.caFile),
        scopes: list(options.scopes),
        nameClaim: options.nameClaim,
        groupsClaim: options.groupsClaim,
        groups: defined({
          admin: list(options.admins),
          operator: list(options.operators),
          viewer: list(options.viewers),
        }),
      });
      const saved = await session.call('PATCH /v1/sso', { body });
      session.print(saved, () => changeText(session.io, ssoText(session.io, saved), saved));
    });
}

function ssoText(io: Io, { provider, redirectUris }: SsoReply): string {
  const uris = ['Redirect URIs to register at the provider:', ...redirectUris].join('\n  ');
  if (provider === null)
    return `Single sign-on is off. Turn it on with \`holdfast sso set\`.\n\n${uris}`;
  const listed = (groups: readonly string[]): string => groups.join(', ') || 'no group';
  const facts = pairs(io, [
    ['Issuer', provider.issuer],
    ['Client', `${provider.clientId}, ${provider.hasClientSecret ? 'with' : 'without'} a secret`],
    ['CA', provider.ca === null ? 'public' : 'private'],
    ['Scopes', ['openid', ...provider.scopes].join(' ')],
    ['Name claim', provider.nameClaim],
    ['Groups claim', provider.groupsClaim],
    ['Admins', listed(provider.groups.admin)],
    ['Operators', listed(provider.groups.operator)],
    ['Viewers', listed(provider.groups.viewer)],
  ]);
  return `${facts}\n${uris}`;
}
