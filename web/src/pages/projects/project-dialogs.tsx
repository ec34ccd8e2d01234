// The dialogs that create or change a project, and add a member.

import { useState } from 'preact/hooks';
import { sameJson } from '../../../../src/model/json.ts';
import { filterKinds } from '../../../../src/model/network/card-security.ts';
import { idleGrantText } from '../../../../src/model/settings/access.ts';
import {
  allowanceKinds,
  type ProjectRole,
  projectRoles,
  quotaKinds,
} from '../../../../src/model/settings/projects.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import type { ProjectReply } from '../../../../src/schema/access/projects.ts';
import { call } from '../../api/client.ts';
import { once, useResource } from '../../api/resource.ts';
import { Dialog } from '../../components/dialog.tsx';
import { namedOptions, SelectField, TextField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { itemsOf } from '../../given.ts';
import { filterLabels } from '../firewall/card/security-values.ts';

export const labels = {
  cpus: 'vCPUs',
  memoryBytes: 'Memory',
  diskBytes: 'Disk',
  networks: 'Networks',
  images: 'Images',
  policies: 'Storage policies',
  storages: 'Storages',
  repositories: 'Backup repositories',
  pools: 'Device pools',
};
const units = { cpus: 1, memoryBytes: 2 ** 30, diskBytes: 2 ** 30 };

type Form = Partial<Record<keyof typeof labels | 'name' | 'filter' | 'addresses', string>>;

function formOf(project: ProjectReply | undefined): Form {
  if (project === undefined) return { policies: 'default', storages: 'default' };
  const { name, quota } = project;
  return Object.fromEntries([
    ['name', name],
    ['filter', project.filter ?? ''],
    ['addresses', project.addresses.join(', ')],
    ...allowanceKinds.map((kind) => [kind, project[kind].join(', ')]),
    ...quotaKinds.map((kind) => [
      kind,
      quota[kind] === null ? '' : String(quota[kind] / units[kind]),
    ]),
  ]);
}

function changeOf(form: Form) {
  const quota = quotaKinds.map((kind) => {
    const text = form[kind]?.trim() ?? '';
    if (!Number.isFinite(Number(text))) throw new Error(`${labels[kind]}: expected a number.`);
    return [kind, text === '' ? null : Math.round(Number(text) * units[kind])] as const;
  });
  const lists = allowanceKinds.map((kind) => [kind, itemsOf(form[kind] ?? '')] as const);
  const filter = filterKinds.find((kind) => kind === form.filter) ?? null;
  const addresses = itemsOf(form.addresses ?? '');
  return { ...Object.fromEntries(lists), filter, addresses, quota: Object.fromEntries(quota) };
}

/** Only the fields that the user has edited, so that saving undoes nobody else's change. */
function editsOf(first: Form, form: Form) {
  const [before, after] = [changeOf(first), changeOf(form)];
  const edited = (was: object = {}, is: object = {}) =>
    Object.fromEntries(
      Object.entries(is).filter(([key, value]) => !sameJson(Reflect.get(was, key), value)),
    );
  return { ...edited(before, after), quota: edited(before.quota, after.quota) };
}

export function ProjectDialog({ project }: { project?: ProjectReply }) {
  const [form, setForm] = useState(formOf(project));
  const [first] = useState(form);
  const bind = (key: keyof Form) => ({
    value: form[key] ?? '',
    formKey: key,
    onChange: (text: string) => setForm((last) => ({ ...last, [key]: text })),
  });
  const pools = (useResource('GET /v1/device-pools', once).data ?? []).map(({ name }) => name);
  const poolHint = pools.length > 0 && `The cluster has ${namesText(pools)}.`;
  async function save(): Promise<void> {
    const { name = '' } = form;
    const saved = await (project
      ? call('PATCH /v1/projects/:project', { project: name, body: editsOf(first, form) })
      : call('POST /v1/projects', { body: { name, ...changeOf(form) } }));
    toastDone(`Saved project ${name}`, saved);
  }
  return (
    <Dialog title={project ? `Edit ${project.name}` : 'Create a project'} onSubmit={save}>
      {!project && <TextField label="Name" required {...bind('name')} />}
      <p>Quotas count all its VMs, running or not. Leave one empty for no limit.</p>
      {quotaKinds.map((kind) => (
        <TextField
          key={kind}
          label={kind === 'cpus' ? labels.cpus : `${labels[kind]} (GiB)`}
          {...bind(kind)}
        />
      ))}
      <p>
        Separate names with commas; * allows all. A network is a bridge, or has VLANs: br1, br0:20,
        br0:30-39.
      </p>
      {allowanceKinds.map((kind) => (
        <TextField
          key={kind}
          label={labels[kind]}
          hint={kind === 'pools' && poolHint}
          {...bind(kind)}
        />
      ))}
      <SelectField
        label="Required address filter"
        hint="New cards must have it. Existing cards stay as they are, and are listed if they do not comply."
        options={filterLabels}
        {...bind('filter')}
      />
      <TextField
        label="Address ranges"
        hint={
          form.filter === 'ip' && !form.addresses?.trim()
            ? 'Without a range, its members cannot give a card an IP address.'
            : 'What the filters of its cards may name, such as 192.0.2.64/26.'
        }
        requestKey="addresses"
        {...bind('addresses')}
      />
    </Dialog>
  );
}

export function GrantDialog({ project }: { project: string }) {
  const [form, bind] = useForm({ kind: 'user', name: '', role: 'operator' as ProjectRole });
  const { kind, name, role } = form;
  const users = useResource('GET /v1/users', {}).data ?? [];
  const note = kind === 'user' ? idleGrantText(users, name, role) : null;
  const kinds = { user: 'User', group: 'Group of the identity provider or LDAP' };
  const save = async () =>
    toastDone(
      `${name} is ${role} in ${project}`,
      await call('POST /v1/projects/:project/grant', { project, body: { [kind]: name, role } }),
    );
  return (
    <Dialog title={`Grant a role in ${project}`} submitLabel="Grant" onSubmit={save}>
      <SelectField label="Kind" options={kinds} {...bind('kind')} />
      <TextField label="Name" required {...bind('name')} />
      {note && <p class="muted">{note}</p>}
      <SelectField
        label="Role"
        hint="A viewer reads. An operator also manages, backs up and restores the project's VMs."
        options={namedOptions(projectRoles)}
        {...bind('role')}
      />
    </Dialog>
  );
}
