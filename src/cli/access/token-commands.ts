// `holdfast token ...`: API tokens for scripts. Join tokens are `holdfast host token`.

import { Command } from '@commander-js/extra-typings';
import { utcText } from '../../model/calendar/local-time.ts';
import { accessLimits, roles } from '../../model/settings/access.ts';
import { rolesText } from '../../model/text/roles-text.ts';
import type { ApiTokenReply } from '../../schema/access/access.ts';
import type { Io } from '../shell/io.ts';
import { isTokenText } from '../shell/login-file.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { tableOf } from '../shell/tables.ts';
import { showReply } from '../shell/watch.ts';
import { changeText, printSaved } from '../tables/pending.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';

export function tokenCommands(session: Session): Command {
  const group = new Command('token')
    .description('Manage API tokens for scripts')
    .examples('holdfast token create backup', 'holdfast token list');

  group
    .command('list')
    .description('List your tokens and logins; as an admin, those of all users')
    .examples('holdfast token list')
    .action(() => showReply(session, { text: tokensText }, 'GET /v1/tokens'));

  group
    .command('create')
    .description('Create an API token, and print it once')
    .argument('<name>', 'what the token is for')
    .option('--user <user>', 'its user (default: yourself)')
    .option('--project <project>', 'let it work only in this project')
    .choiceOption('--role <role>', "the highest role that it grants (default: its user's)", roles)
    .option(
      '--expires-in <duration>',
      'its lifetime, at most 366d (default: 30d)',
      durationUpTo(accessLimits.maxTokenLifetimeMs),
    )
    .note('For the token with which a host joins, see `holdfast host token`.')
    .examples('holdfast token create dashboard --user alice --role viewer --expires-in 90d')
    .action(async (name, { user, role, project, expiresIn }) => {
      const body = { name, ...defined({ user, role, project, lifetimeMs: expiresIn }) };
      const issued = await session.call('POST /v1/tokens', { body });
      const text = `Created token ${issued.id} for ${issued.user} (${rolesText(issued)}), valid until ${utcText(issued.expiresAt)}. It is not shown again.`;
      if (!session.json) session.io.err(changeText(session.io, text, issued));
      session.print(issued, () => `${issued.token}\n`);
    });

  group
    .command('revoke')
    .description('Revoke a token or a login permanently')
    .argument('<id>', 'id of the token, see `holdfast token list`')
    .examples('holdfast token revoke 5f0c1d2e3a4b6978')
    .action(async (text) => {
      const id = isTokenText(text) ? (text.split('.')[1] ?? '') : text;
      const token = await session.call('DELETE /v1/tokens/:id', { id });
      const done = `Revoked token ${token.id} of ${token.user}.`;
      printSaved(session, token, done);
    });
  return group;
}

function tokensText(io: Io, tokens: readonly ApiTokenReply[]): string {
  if (tokens.length === 0) return 'No tokens.\n';
  return tableOf(io, tokens, (t) => ({
    ID: t.id,
    KIND: t.kind,
    NAME: t.name,
    USER: t.user,
    ROLE: rolesText(t),
    EXPIRES: utcText(t.expiresAt),
  }));
}
