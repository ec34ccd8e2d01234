// `holdfast user ...`: the users of the API over HTTPS.

import { Argument, Command, Option } from '@commander-js/extra-typings';
import { utcText } from '../../model/calendar/local-time.ts';
import { clusterRoles } from '../../model/settings/access.ts';
import { isExternal, loginMethodText } from '../../model/settings/sign-in.ts';
import type { UserReply } from '../../schema/access/access.ts';
import { confirmLoss } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { tableOf } from '../shell/tables.ts';
import { showReply } from '../shell/watch.ts';
import { printSaved } from '../tables/pending.ts';
import { passwordFileOption, readNewPassword, readPassword } from './prompts.ts';

const rolesNote =
  'A viewer reads. An operator also manages VMs and uses their consoles. An admin may do everything, which amounts to root on all hosts. With none, a user has only roles in projects.';

export function userCommands(session: Session): Command {
  const group = new Command('user')
    .description('Manage the users who may log in over HTTPS')
    .examples('holdfast user create alice --role admin', 'holdfast user list');

  group
    .command('list')
    .description('List the users')
    .examples('holdfast user list')
    .action(() => showReply(session, { text: usersText }, 'GET /v1/users'));

  group
    .command('create')
    .description('Create a user')
    .argument('<name>', 'name of the user')
    .addOption(
      new Option('--role <role>', 'what the user may do')
        .choices(clusterRoles)
        .makeOptionMandatory(),
    )
    .addOption(passwordFileOption())
    .note(rolesNote)
    .examples('holdfast user create alice --role operator')
    .action(async (name, { role, passwordFile }) => {
      const client = await session.client();
      const password = await readNewPassword(session.io, passwordFile);
      const user = await client.call('POST /v1/users', { body: { name, role, password } });
      const text = `Created user ${user.name} with the role ${role}.`;
      printSaved(session, user, text);
    });

  group
    .command('set-role')
    .description("Change a user's role, also for present logins and tokens")
    .argument('<user>', 'name or id of the user')
    .addArgument(new Argument('<role>', 'the new role').choices(clusterRoles))
    .note(rolesNote)
    .examples('holdfast user set-role alice viewer')
    .action(async (name, role) => {
      const user = await session.call('PUT /v1/users/:user/role', { user: name, body: { role } });
      const text = `User ${user.name} has the role ${role}.`;
      printSaved(session, user, text);
    });

  addSetPassword(group, session);

  group
    .command('remove')
    .description('Remove a user, and end all logins and tokens of that user')
    .argument('<user>', 'name or id of the user')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .examples('holdfast user remove alice')
    .action(async (name, { yes }) => {
      if (!yes) await confirmLoss(session.io, 'user remove', `Remove user ${name}`);
      const user = await session.call('DELETE /v1/users/:user', { user: name });
      const again = isExternal(user)
        ? `, who can sign in again while the ${user.identity ? 'provider' : 'directory'} allows it`
        : '';
      printSaved(session, user, `Removed user ${user.name}${again}.`);
    });
  return group;
}

function addSetPassword(group: Command, session: Session): void {
  group
    .command('set-password')
    .description("Change a password, which ends that user's logins but not the API tokens")
    .argument('[user]', 'name or id of the user, for an admin (default: yourself)')
    .addOption(passwordFileOption())
    .option(
      '--current-password-file <file>',
      'for your own password: read the present one from here',
    )
    .examples('holdfast user set-password', 'holdfast user set-password bob')
    .action(async (name, { passwordFile, currentPasswordFile }) => {
      const { io } = session;
      if (name === undefined && !(await session.isRemote())) {
        throw new UsageError('You are not logged in as a user.', 'Name the user.');
      }
      const client = await session.client();
      const changeOwn = async () => {
        const current = await readPassword(io, 'Current password', currentPasswordFile);
        return client.call('PUT /v1/session/password', {
          body: { currentPassword: current, password: await readNewPassword(io, passwordFile) },
        });
      };
      const user = await (name === undefined
        ? changeOwn()
        : client.call('PUT /v1/users/:user/password', {
            user: name,
            body: { password: await readNewPassword(io, passwordFile) },
          }));
      const text = `Changed the password of ${user.name}, who must log in again.`;
      printSaved(session, user, text);
    });
}

function usersText(io: Io, users: readonly UserReply[]): string {
  if (users.length === 0) return 'No users. Create one with `holdfast user create`.\n';
  const duplicates = new Set(users.flatMap(({ name, duplicate }) => (duplicate ? [name] : [])));
  const warnings = [...duplicates].map(
    (name) =>
      `${io.style('yellow', `Several users are named ${name}.`)} Remove all but one by id.\n`,
  );
  const table = tableOf(io, users, (user) => ({
    NAME: user.name,
    ROLE: user.role,
    ID: user.id,
    CREATED: utcText(user.createdAt),
    LOGIN: loginMethodText(user),
  }));
  return table + warnings.join('');
}
