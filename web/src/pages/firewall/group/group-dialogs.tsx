// The dialogs that create and rename a firewall group.

import { useLocation } from 'preact-iso';
import { call, path } from '../../../api/client.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { TextField, useForm } from '../../../components/fields.tsx';
import { given } from '../../../given.ts';
import { ProjectField } from '../../projects/project-field.tsx';
import { changeGroup, type Group, reportGroup } from './group-changes.ts';

export function CreateGroupDialog() {
  const { route } = useLocation();
  const [{ name, project }, bind] = useForm({ name: '', project: '' });
  async function create(): Promise<void> {
    const body = { name: name.trim(), ...given({ project }) };
    const saved = await call('POST /v1/firewall-groups', { body });
    reportGroup(`Created firewall group ${saved.name}`, saved);
    route(path`/firewall/${saved.id}`);
  }
  return (
    <Dialog title="Create a firewall group" submitLabel="Create" onSubmit={create}>
      <TextField label="Name" required requestKey="name" {...bind('name')} />
      <ProjectField emptyLabel="None: every VM may use it" {...bind('project')} />
      <p class="muted">Its rules come next. They apply once a network card has the group.</p>
    </Dialog>
  );
}

export function RenameGroupDialog({ group }: { group: Group }) {
  const { route } = useLocation();
  const [{ name }, bind] = useForm({ name: group.name });
  async function rename(): Promise<void> {
    const saved = await changeGroup(group, { name: name.trim() });
    reportGroup(`Renamed ${group.name} to ${saved.name}`, saved);
    route(path`/firewall/${saved.id}`, true);
  }
  return (
    <Dialog title={`Rename ${group.name}`} submitLabel="Rename" onSubmit={rename}>
      <TextField
        label="Name"
        hint="Its cards keep the group. VM files and OpenTofu configurations need the new name."
        required
        requestKey="name"
        {...bind('name')}
      />
    </Dialog>
  );
}
