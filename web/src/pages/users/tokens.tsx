// API tokens and logins: the caller's own, or for an admin those of all users.

import { Copy, KeyRound, Plus } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { rolesText } from '../../../../src/model/text/roles-text.ts';
import type {
  ApiTokenReply,
  IssuedTokenReply,
  UserReply,
} from '../../../../src/schema/access/access.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { type Role, session } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { SelectField, TextField, useForm } from '../../components/fields.tsx';
import { confirmChange } from '../../components/outcome.tsx';
import { EmptyState, Paragraph } from '../../components/states.tsx';
import { actionsColumn, type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { toast } from '../../components/toast.tsx';
import { formatTime, plural } from '../../format.ts';
import { RoleField } from './user-dialogs.tsx';

const dayMs = 86_400_000;
const lifetimes = [1, 7, 30, 90, 365].map((days) => ({
  value: String(days),
  label: plural(days, 'day'),
}));

function CreateDialog(props: {
  users: readonly UserReply[];
  onCreated: (token: IssuedTokenReply) => void;
  onClose: () => void;
}) {
  const { users } = props;
  const [{ name, user, role: chosen, project, days }, bind, setForm] = useForm({
    name: '',
    user: session.value?.userId ?? '',
    role: 'viewer' as Role,
    project: '',
    days: '30',
  });
  const held = users.find(({ id }) => id === user)?.role ?? session.value?.role ?? 'viewer';
  const upTo = project || held === 'none' ? 'operator' : held;
  const role = chosen === 'admin' && upTo !== 'admin' ? upTo : chosen;
  const create = async () =>
    props.onCreated(
      await call('POST /v1/tokens', {
        body: {
          name,
          user,
          ...(role !== 'none' && { role }),
          ...(project && { project }),
          lifetimeMs: Number(days) * dayMs,
        },
      }),
    );
  const choose = (id: string) => setForm((last) => ({ ...last, user: id, role: 'viewer' }));
  return (
    <Dialog
      title="Create an API token"
      submitLabel="Create"
      onClose={props.onClose}
      onSubmit={create}
    >
      <TextField
        label="Name"
        hint="What it is for, such as prometheus."
        required
        {...bind('name')}
      />
      {users.length > 1 && (
        <SelectField
          label="User"
          value={user}
          onChange={choose}
          options={users.map((it) => ({ value: it.id, label: it.name }))}
        />
      )}
      <TextField
        label="Project"
        hint="Optional. The token works only there."
        {...bind('project')}
      />
      <RoleField
        {...bind('role')}
        value={role}
        upTo={upTo}
        isForProjects={project !== '' || held === 'none'}
      />
      <SelectField label="Expires after" {...bind('days')} options={lifetimes} />
    </Dialog>
  );
}

function SecretDialog({
  issued: { name, token },
  onClose,
}: {
  issued: IssuedTokenReply;
  onClose: () => void;
}) {
  const copy = () => navigator.clipboard.writeText(token).then(() => toast('Copied the token'));
  return (
    <Dialog title={`Token ${name}`} onClose={onClose}>
      <Paragraph text="Copy it now: it is not shown again. Send it as `Authorization: Bearer TOKEN`." />
      <code>{token}</code>
      <Button icon={Copy} onClick={copy}>
        Copy
      </Button>
    </Dialog>
  );
}

function askToRevoke({ id, name, user, kind }: ApiTokenReply): void {
  const what = `the ${kind === 'api' ? 'token' : 'login'} ${name}`;
  confirmChange({
    title: `Revoke ${what} of ${user}?`,
    body:
      id === session.value?.id
        ? 'This is your present login, so you will be logged out.'
        : 'Whatever uses it loses access. This cannot be undone.',
    action: 'Revoke',
    run: () => call('DELETE /v1/tokens/:id', { id }),
    done: `Revoked ${what}`,
  });
}

const columns: readonly Column<ApiTokenReply>[] = [
  {
    header: 'Name',
    cell: ({ id, name }) => (
      <span class="row">
        {name}
        {id === session.value?.id && <Badge tone="info">This login</Badge>}
      </span>
    ),
    sortBy: ({ name }) => name,
  },
  {
    ...fieldColumn('Kind', 'kind', (kind) => (kind === 'api' ? 'API token' : 'Login')),
    secondary: true,
  },
  fieldColumn('User', 'user'),
  { header: 'Role', secondary: true, cell: rolesText },
  { ...fieldColumn('Expires', 'expiresAt', formatTime), secondary: true },
  actionsColumn((token) => <Button onClick={() => askToRevoke(token)}>Revoke</Button>),
];

/** `users` is empty unless the caller is an admin. */
export function Tokens({ users }: { users: readonly UserReply[] }) {
  const tokens = useResource('GET /v1/tokens', { when: ({ type }) => type.startsWith('audit.') });
  const [isCreating, setCreating] = useState(false);
  const [issued, setIssued] = useState<IssuedTokenReply | null>(null);
  return (
    <>
      <TableCard
        title="API tokens and logins"
        actions={
          <Button icon={Plus} onClick={() => setCreating(true)}>
            Create token
          </Button>
        }
        columns={columns}
        rows={tokens}
        empty={<EmptyState icon={KeyRound} title="No tokens" />}
      />
      {isCreating && (
        <CreateDialog users={users} onCreated={setIssued} onClose={() => setCreating(false)} />
      )}
      {issued && !isCreating && <SecretDialog issued={issued} onClose={() => setIssued(null)} />}
    </>
  );
}
