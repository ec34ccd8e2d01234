// The dialogs that create a user, and change a role or a password.

import { useState } from 'preact/hooks';
import { accessLimits } from '../../../../src/model/settings/access.ts';
import type { UserReply } from '../../../../src/schema/access/access.ts';
import { call } from '../../api/client.ts';
import type { Role } from '../../api/session.ts';
import { Dialog } from '../../components/dialog.tsx';
import {
  type Bound,
  namedOptions,
  PasswordField,
  SelectField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { useNewPassword } from '../../components/new-password.tsx';
import { toastDone } from '../../components/outcome.tsx';

const roleHints: Readonly<Record<Role, string>> = {
  none: 'Has only the roles that projects grant.',
  viewer: 'Sees the cluster, and changes nothing.',
  operator: 'Also creates, changes and removes VMs, and uses their consoles.',
  admin: 'Also manages hosts, storage and users. This equals root on the hosts.',
};

type RoleProps = Bound<Role> & { upTo?: Role; isForProjects?: boolean };

export function RoleField({ upTo, isForProjects, ...field }: RoleProps) {
  const viewer = isForProjects ? "Sees the project's VMs, and changes nothing." : roleHints.viewer;
  const roles = ['none', 'viewer', 'operator', 'admin'] as const;
  const offered = upTo === undefined ? roles : roles.slice(1, roles.indexOf(upTo) + 1);
  return (
    <SelectField
      label="Role"
      hint={{ ...roleHints, viewer }[field.value]}
      options={namedOptions(offered)}
      {...field}
    />
  );
}

export function CreateUserDialog() {
  const [{ name, role }, bind] = useForm({ name: '', role: 'viewer' as Role });
  const { fields, checked } = useNewPassword(accessLimits.minPasswordLength);
  const create = async () =>
    toastDone(
      `Created user ${name}`,
      await call('POST /v1/users', { body: { name, role, password: checked() } }),
    );
  return (
    <Dialog title="Create a user" submitLabel="Create" onSubmit={create}>
      <TextField label="Name" required {...bind('name')} />
      <RoleField {...bind('role')} />
      {fields}
    </Dialog>
  );
}

export function RoleDialog({ user }: { user: UserReply }) {
  const [role, setRole] = useState(user.role);
  const save = async () =>
    toastDone(
      `${user.name} has the role ${role}`,
      await call('PUT /v1/users/:user/role', { user: user.id, body: { role } }),
    );
  return (
    <Dialog title={`Change the role of ${user.name}`} onSubmit={save}>
      <RoleField value={role} onChange={setRole} />
    </Dialog>
  );
}

/** Without `user` it is the caller's own, which needs the present password. */
export function PasswordDialog({ user }: { user?: UserReply }) {
  const [{ currentPassword }, bind] = useForm({ currentPassword: '' });
  const { fields, checked } = useNewPassword(accessLimits.minPasswordLength);
  async function save(): Promise<void> {
    const password = checked();
    const saved = await (user === undefined
      ? call('PUT /v1/session/password', { body: { currentPassword, password } })
      : call('PUT /v1/users/:user/password', { user: user.id, body: { password } }));
    toastDone('The password is changed', saved);
  }
  return (
    <Dialog
      title={user ? `Set the password of ${user.name}` : 'Change your password'}
      onSubmit={save}
    >
      <p>This ends all logins that used the old password. API tokens stay valid.</p>
      {user === undefined && (
        <PasswordField isCurrent label="Present password" required {...bind('currentPassword')} />
      )}
      {fields}
    </Dialog>
  );
}
