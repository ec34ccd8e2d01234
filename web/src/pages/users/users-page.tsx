// Users and their tokens. Others than admins see only their own tokens.

import { KeyRound, Plus, Shield, ShieldOff, Trash2 } from 'lucide-preact';
import { isExternal, loginMethodText } from '../../../../src/model/settings/sign-in.ts';
import type { UserReply } from '../../../../src/schema/access/access.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { session } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { openDialog } from '../../components/dialog.tsx';
import { confirmChange } from '../../components/outcome.tsx';
import { Page } from '../../components/page.tsx';
import { Notice } from '../../components/states.tsx';
import { type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { formatTime } from '../../format.ts';
import { OwnSecondFactor } from './own-second-factor.tsx';
import { Tokens } from './tokens.tsx';
import { CreateUserDialog, PasswordDialog, RoleDialog } from './user-dialogs.tsx';

function askToRemove({ id, name, identity, ldapId }: UserReply): void {
  const again =
    identity || ldapId
      ? ` The user can sign in again while the ${identity ? 'provider' : 'directory'} allows it.`
      : '';
  const own = id === session.value?.userId ? ' This is you, so you will be logged out.' : '';
  confirmChange({
    title: `Remove user ${name}?`,
    body: `The user's logins and API tokens end too. This cannot be undone.${again}${own}`,
    action: 'Remove',
    run: () => call('DELETE /v1/users/:user', { user: id }),
    done: `Removed user ${name}`,
  });
}

function askToReset({ id, name }: UserReply): void {
  confirmChange({
    title: `Reset the second factor of ${name}?`,
    body: "The user's logins end. Whoever has the password can then log in, and set up a new factor.",
    action: 'Reset',
    run: () => call('DELETE /v1/users/:user/second-factor', { user: id }),
    done: `${name} has no second factor`,
  });
}

function UserActions({ user }: { user: UserReply }) {
  return (
    <span style={{ display: 'inline-flex' }}>
      {user.secondFactor && (
        <Button
          icon={ShieldOff}
          label={`Reset the second factor of ${user.name}`}
          onClick={() => askToReset(user)}
        />
      )}
      {!isExternal(user) && (
        <>
          <Button
            icon={Shield}
            label={`Change the role of ${user.name}`}
            onClick={() => openDialog(<RoleDialog user={user} />)}
          />
          <Button
            icon={KeyRound}
            label={`Set the password of ${user.name}`}
            onClick={() => openDialog(<PasswordDialog user={user} />)}
          />
        </>
      )}
      <Button icon={Trash2} label={`Remove ${user.name}`} onClick={() => askToRemove(user)} />
    </span>
  );
}

export function UsersPage() {
  const isAdmin = session.value?.role === 'admin';
  const users = useResource('GET /v1/users', {
    isEnabled: isAdmin,
    when: ({ type }) => type === 'audit.change' || type === 'audit.login',
  });
  const own = useResource('GET /v1/session/second-factor', {}).data;
  const columns: Column<UserReply>[] = [
    {
      header: 'Name',
      cell: ({ id, name, duplicate }) => (
        <span class="row">
          <strong>{name}</strong>
          {id === session.value?.userId && <Badge tone="info">You</Badge>}
          {duplicate && <Badge tone="warning">Duplicate name</Badge>}
        </span>
      ),
      sortBy: ({ name }) => name,
    },
    fieldColumn('Role', 'role'),
    { header: 'Login', secondary: true, cell: loginMethodText },
    { header: 'Created', secondary: true, cell: ({ createdAt }) => formatTime(createdAt) },
    {
      header: 'Actions',
      align: 'end',
      width: '168px',
      cell: (user) => <UserActions user={user} />,
    },
  ];
  const actions = (
    <>
      {own?.local && !own.ldap && (
        <Button onClick={() => openDialog(<PasswordDialog />)}>Change my password</Button>
      )}
      <Button
        variant="primary"
        icon={Plus}
        needs="POST /v1/users"
        onClick={() => openDialog(<CreateUserDialog />)}
      >
        Create user
      </Button>
    </>
  );
  return (
    <Page title="Users" actions={actions}>
      {isAdmin ? (
        <TableCard label="Users" columns={columns} rows={users} />
      ) : (
        <Notice>Only an admin can list and change users. These are your own tokens.</Notice>
      )}
      {own?.local && <OwnSecondFactor {...own} />}
      <Tokens users={users.data ?? []} />
    </Page>
  );
}
