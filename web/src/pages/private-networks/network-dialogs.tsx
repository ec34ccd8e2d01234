// The dialogs that create and remove a private network.

import { useLocation } from 'preact-iso';
import type { PrivateNetworkReply } from '../../../../src/schema/network/private-networks.ts';
import { call, path } from '../../api/client.ts';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { TextField, useForm } from '../../components/fields.tsx';
import { toast } from '../../components/toast.tsx';
import { given } from '../../given.ts';
import { ProjectField } from '../projects/project-field.tsx';

/** With `orphan`, it defines that network instead of a new one. */
export function CreateDialog({ orphan }: { orphan?: PrivateNetworkReply }) {
  const { route } = useLocation();
  const [{ name, project }, bind] = useForm({ name: orphan?.name ?? '', project: '' });
  const verb = orphan ? 'Define' : 'Create';
  async function create(): Promise<void> {
    const body = { name: name.trim(), ...given({ project, bridge: orphan?.bridge }) };
    const saved = await call('POST /v1/private-networks', { body });
    toast(`${verb}d private network ${saved.name}`);
    route(path`/private-networks/${saved.bridge}`);
  }
  return (
    <Dialog title={`${verb} a private network`} submitLabel={verb} onSubmit={create}>
      <TextField label="Name" required requestKey="name" {...bind('name')} />
      <ProjectField emptyLabel="None: for VMs outside projects" {...bind('project')} />
      <p class="muted">It has no DHCP and no gateway. A VM with two cards can be its router.</p>
    </Dialog>
  );
}

export function askToRemove({ name, bridge }: PrivateNetworkReply, onRemoved: () => void): void {
  confirm({
    title: `Remove private network ${name}?`,
    body: 'Its bridge goes from all hosts. A later network of this name is another network.',
    action: 'Remove',
    async run() {
      await call('DELETE /v1/private-networks/:network', { network: bridge });
      toast(`Removed private network ${name}`);
      onRemoved();
    },
  });
}
