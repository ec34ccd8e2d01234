// Users and their tokens. Others than admins see only their own tokens.

import { KeyRound, Plus, Shield, Trash2 } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { UserReply } from '../../../../src/schema/access/access.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { session } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { confirm } from '../../components/dialog.tsx';
import { Page } from '../../components/page.tsx';
import { toastSaved } from '../../components/saved.ts';
import { Loaded, Notice } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { formatTime } from '../../format.ts';
import { Tokens } from './tokens.tsx';
import { CreateUserDialog, PasswordDialog, RoleDialog } from './user-dialogs.tsx';

function askToRemove({ id, name }: UserReply): void {
  const own = id === session.value?.userId ? ' This is you, so you will be logged out.' : '';
  confirm({
    title: `Remove user ${name}?`,
    body: `The user's logins and API tokens end too. This cannot be undone.${own}`,
    action: 'Remove',
    run: async () =>
      toastSaved(`Removed user ${name}`, await call('DELETE /v1/users/:user', { user: id })),
  });
}

export function UsersPage() {
  const isAdmin = session.value?.role === 'admin';
  const users = useResource('GET /v1/users', {
    isEnabled: isAdmin,
    when: ({ type }) => type === 'audit.change',
  });
  const [dialog, open] = useState<ComponentChildren>(null);
  const close = () => open(null);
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
    { header: 'Role', cell: ({ role }) => role, sortBy: ({ role }) => role },
    { header: 'Created', secondary: true, cell: ({ createdAt }) => formatTime(createdAt) },
    {
      header: 'Actions',
      align: 'end',
      width: '132px',
      cell: (user) => (
        <span style={{ display: 'inline-flex' }}>
          <Button
            variant="quiet"
            icon={Shield}
            label={`Change the role of ${user.name}`}
            onClick={() => open(<RoleDialog user={user} onClose={close} />)}
          />
          <Button
            variant="quiet"
            icon={KeyRound}
            label={`Set the password of ${user.name}`}
            onClick={() => open(<PasswordDialog user={user} onClose={close} />)}
          />
          <Button
            variant="quiet"
            icon={Trash2}
            label={`Remove ${user.name}`}
            onClick={() => askToRemove(user)}
          />
        </span>
      ),
    },
  ];
  const actions = (
    <>
      <Button onClick={() => open(<PasswordDialog onClose={close} />)}>Change my password</Button>
      <Button
        variant="primary"
        icon={Plus}
        needs="admin"
        onClick={() => open(<CreateUserDialog onClose={close} />)}
      >
        Create user
      </Button>
    </>
  );
  return (
    <Page title="Users" actions={actions}>
      {isAdmin ? (
        <Card flush>
          <Loaded resource={users}>
            {(rows) => (
              <Table label="Users" columns={columns} rows={rows} rowKey={({ id }) => id} />
            )}
          </Loaded>
        </Card>
      ) : (
        <Notice>Only an admin can list and change users. These are your own tokens.</Notice>
      )}
      <Tokens users={users.data ?? []} />
      {dialog}
    </Page>
  );
}
