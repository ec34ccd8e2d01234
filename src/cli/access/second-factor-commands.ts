// `holdfast second-factor ...`: one-time codes for local and LDAP users.

import { Argument, Command } from '@commander-js/extra-typings';
import { isInteractive } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import { type Login, loadLogin, saveLogin } from '../shell/login-file.ts';
import type { Session } from '../shell/session.ts';
import { changeText, printSaved } from '../tables/pending.ts';
import { passwordFileOption, readPassword } from './prompts.ts';
import { askCode, codeOption, enrol, recoveryText } from './sign-in.ts';

const policyText = (required: boolean): string =>
  `A second factor is ${required ? 'required' : 'optional'} for local and LDAP users.`;
const providerText = 'You use single sign-on, so your second factor is at the identity provider.';

export function secondFactorCommands(session: Session): Command {
  const group = new Command('second-factor')
    .description('Manage the one-time codes (TOTP) of local and LDAP users')
    .examples('holdfast second-factor enrol', 'holdfast second-factor require on');

  group
    .command('status')
    .description('Show whether a second factor is required, and whether you have one')
    .examples('holdfast second-factor status')
    .action(async () => {
      if (!(await session.isRemote())) {
        const policy = await session.call('GET /v1/second-factor');
        return session.print(policy, () => `${policyText(policy.required)}\n`);
      }
      const own = await session.call('GET /v1/session/second-factor');
      const text = own.enrolled
        ? `You have one. Recovery codes left: ${own.recoveryCodesLeft}.`
        : 'You have none. Set one up with `holdfast second-factor enrol`.';
      session.print(own, () => `${policyText(own.required)}\n${own.local ? text : providerText}\n`);
    });

  addOwnCommands(group, session);

  group
    .command('reset')
    .description("Remove a user's lost second factor, and end that user's logins")
    .argument('<user>', 'name or id of the user')
    .examples('holdfast second-factor reset alice')
    .action(async (name) => {
      const user = await session.call('DELETE /v1/users/:user/second-factor', { user: name });
      const text = `User ${user.name} has no second factor, and must log in again.`;
      printSaved(session, user, text);
    });

  group
    .command('require')
    .description('Set whether local and LDAP users need a second factor')
    .addArgument(new Argument('<state>', 'whether it is required').choices(['on', 'off'] as const))
    .note(
      'API tokens stay valid. Root on a host needs no second factor, not even with `holdfast ui`.',
    )
    .examples('holdfast second-factor require on')
    .action(async (state) => {
      const required = state === 'on';
      const saved = await session.call('PUT /v1/second-factor', { body: { required } });
      const effect = required
        ? ' Those without one are logged out, and set it up at their next login.'
        : '';
      printSaved(session, saved, policyText(required) + effect);
    });
  return group;
}

function addOwnCommands(group: Command, session: Session): void {
  group
    .command('enrol')
    .alias('enroll')
    .description('Set up or replace your second factor, and get new recovery codes')
    .addOption(passwordFileOption())
    .note('It shows a QR code for an authenticator app. Your other logins end.')
    .examples('holdfast second-factor enrol')
    .action(async ({ passwordFile }) => {
      const { io } = session;
      const { login, enrolled } = await ownAccount(session);
      if (!isInteractive(io)) {
        throw new UsageError(
          'There is no terminal to show the QR code.',
          'Use a terminal, or the web UI.',
        );
      }
      const { user } = await session.call('GET /v1/session');
      const credentials = async () => ({
        user,
        password: await readPassword(io, 'Password', passwordFile),
        ...(enrolled && {
          code: await readPassword(io, 'Code of the old factor, or recovery code'),
        }),
      });
      const issued = await enrol(
        io,
        await session.client(),
        login.urls[0] ?? '',
        credentials,
        user,
      );
      session.print({ recoveryCodes: issued.recoveryCodes }, () =>
        changeText(io, `${recoveryText(issued)}Your logins now need a code.`, issued),
      );
      await saveLogin(io.env, { ...login, token: issued.token });
    });

  group
    .command('remove')
    .description('Remove your second factor, and end your logins')
    .addOption(passwordFileOption())
    .addOption(codeOption())
    .examples('holdfast second-factor remove')
    .action(async (options) => {
      const { io } = session;
      if (!(await ownAccount(session)).enrolled)
        throw new UsageError('You have no second factor.', '');
      const password = await readPassword(io, 'Password', options.passwordFile);
      const body = { password, code: options.code ?? (await askCode(io)) };
      const user = await session.call('POST /v1/session/second-factor/remove', { body });
      printSaved(session, user, 'Removed your second factor. Log in again.');
    });
}

async function ownAccount(session: Session): Promise<{ login: Login; enrolled: boolean }> {
  const login = (await session.isRemote()) ? await loadLogin(session.io.env) : null;
  if (login === null)
    throw new UsageError('You are not logged in as a user.', 'Log in with `holdfast login URL`.');
  const { local, enrolled } = await session.call('GET /v1/session/second-factor');
  if (!local) throw new UsageError(providerText, '');
  return { login, enrolled };
}
