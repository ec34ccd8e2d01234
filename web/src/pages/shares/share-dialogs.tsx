// The dialogs that create, change and remove a file share.

import { roundSize } from '../../../../src/model/quantities.ts';
import type { Share } from '../../../../src/schema/vm/shares.ts';
import { call, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { isMember } from '../../api/session.ts';
import { resultOf, tooLateText } from '../../api/task.ts';
import { Dialog } from '../../components/dialog.tsx';
import {
  type Bound,
  NumberField,
  namedOptions,
  SelectField,
  TextAreaField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { reportTask, toastDone } from '../../components/outcome.tsx';
import { ActiveTasks } from '../../components/task-state.tsx';
import { useRouteWhileShown } from '../../components/while-shown.ts';
import { given } from '../../given.ts';
import { askToDiscard } from '../bin/discard-question.ts';
import { useCardContext } from '../firewall/card/card-context.ts';
import { ProjectField } from '../projects/project-field.tsx';
import { cardRequests, userNetwork } from '../vms/form-values.ts';
import { diskBytes } from '../vms/hardware/disk-values.ts';
import { hasVlans, knownBridges, useNetworkOptions, VlanField } from '../vms/settings-fields.tsx';
import { defaultPlacement, PlacementFields } from '../vms/storage-fields.tsx';

const bytesOf = (gibibytes: string): number => diskBytes(Number(gibibytes) * 2 ** 30);
const wordsOf = (text: string): string[] => text.split(/\s+/).filter(Boolean);
/** People write `192.0.2.0/24, ro`. */
const clientsOf = (text: string): string[] => wordsOf(text.replace(/ *, */g, ','));
const sizeInput = { min: 0.0625, step: 'any', required: true, requestKey: 'sizeBytes' } as const;

function ClientsField(props: Bound<string>) {
  return (
    <TextAreaField
      label="Clients"
      hint="One address or subnet on each line, such as 192.0.2.0/24. Add ,ro for read-only access, and ,root to trust its root user. Nobody else may mount the share."
      spellcheck={false}
      requestKey="shareClients"
      {...props}
    />
  );
}

export function CreateDialog() {
  const route = useRouteWhileShown();
  const [form, bind] = useForm({
    ...{ name: '', project: '', sizeGiB: '', image: '', placement: defaultPlacement },
    ...{ network: '', vlan: '', address: '', gateway: '', dns: '', clients: '' },
  });
  const library = useResource('GET /v1/images', {}).data ?? [];
  const images = library.flatMap(({ kind, name }) => (kind === 'disk' ? name : []));
  const image = form.image || (images.findLast((name) => name.startsWith('debian')) ?? images[0]);
  const networks = useNetworkOptions(knownBridges()).filter(({ value }) => value !== userNetwork);
  const network = form.network || (networks[0]?.value ?? '');
  const { project } = useCardContext(form.project);

  async function create(cancelled: AbortSignal): Promise<void> {
    const address = form.address.trim();
    const demands = { required: project?.filter, staticAddress: address.replace(/\/.*/, '') };
    const [nic = {}] = cardRequests([{ network, vlan: form.vlan }], demands).nics ?? [];
    const dns = wordsOf(form.dns.replaceAll(',', ' '));
    const body = {
      name: form.name.trim(),
      sizeBytes: bytesOf(form.sizeGiB),
      image: `image:${image}`,
      nic,
      ip: { address, ...given({ gateway: form.gateway.trim(), dns }) },
      clients: clientsOf(form.clients),
      ...given({ project: form.project, ...form.placement }),
    };
    const created = await resultOf(await call('POST /v1/shares', { body }), cancelled);
    toastDone(`Created share ${body.name}`, created, cancelled.aborted ? tooLateText : '');
    route(path`/shares/${body.name}`);
  }

  const remedy = isMember()
    ? 'Ask an admin to allow your project a cloud image of Debian.'
    : 'Add a cloud image of Debian under Images first.';
  const lack = image === undefined ? remedy : null;
  return (
    <Dialog
      title="Create a share"
      submitLabel="Create"
      disabledReason={lack ?? (network === '' ? 'It needs a bridge or a private network.' : null)}
      onSubmit={create}
      isCancellable
    >
      <ActiveTasks shows={({ kind, vmName }) => kind === 'vm.create' && vmName === form.name} />
      <TextField label="Name" required requestKey="name" {...bind('name')} />
      <ProjectField emptyLabel="None" {...bind('project')} />
      <div class="grid fields">
        <NumberField label="Size (GiB)" {...sizeInput} {...bind('sizeGiB')} />
        <PlacementFields {...bind('placement')} />
      </div>
      <SelectField
        label="Image"
        hint={
          lack ??
          'A cloud image of Debian. If it lacks the NFS server, the guest installs that, and needs a gateway and a name server.'
        }
        options={namedOptions(images)}
        {...bind('image')}
        value={image ?? ''}
      />
      <div class="grid fields">
        <SelectField label="Network" options={networks} {...bind('network')} value={network} />
        {hasVlans(network) && <VlanField label="VLAN" project={project} {...bind('vlan')} />}
      </div>
      <div class="grid fields">
        <TextField label="Address" required placeholder="192.0.2.60/24" {...bind('address')} />
        <TextField label="Gateway" {...bind('gateway')} />
        <TextField label="Name servers" {...bind('dns')} />
      </div>
      <ClientsField {...bind('clients')} />
    </Dialog>
  );
}

/** It sends only what the user has changed, so that the changes of another admin stay. */
export function ClientsDialog({ share }: { share: Share }) {
  const [form, bind] = useForm({ before: share.clients, text: share.clients.join('\n') });
  async function save(): Promise<void> {
    const wanted = clientsOf(form.text);
    // A client whose options have changed is removed too, or it would keep the former ones.
    const body = {
      addClients: wanted.filter((client) => !form.before.includes(client)),
      removeClients: form.before.filter((client) => !wanted.includes(client)),
    };
    const changed = await call('PATCH /v1/shares/:vm', { vm: share.id, body });
    toastDone(`Changed the clients of ${changed.name}`, changed);
  }
  return (
    <Dialog title={`Clients of ${share.name}`} submitLabel="Save" onSubmit={save}>
      <ClientsField {...bind('text')} />
    </Dialog>
  );
}

export function ResizeDialog({ share: { id, name, sizeBytes } }: { share: Share }) {
  const [form, bind] = useForm({ sizeGiB: '' });
  async function resize(): Promise<void> {
    const body = { sizeBytes: bytesOf(form.sizeGiB) };
    const task = await call('POST /v1/shares/:vm/resize', { vm: id, body });
    reportTask(task, (result) => `Resized share ${name} to ${roundSize(result.sizeBytes)}`);
  }
  return (
    <Dialog title={`Resize ${name}`} submitLabel="Resize" onSubmit={resize}>
      <NumberField
        label="New size (GiB)"
        hint={`It has ${roundSize(sizeBytes)} now, and cannot shrink. It stays mounted.`}
        {...sizeInput}
        {...bind('sizeGiB')}
      />
    </Dialog>
  );
}

export function askToRemove({ id, name }: Share, onRemoved: () => void): Promise<void> {
  return askToDiscard({
    vm: id,
    change: 'remove-share',
    title: `Stop and remove share ${name}`,
    action: 'Remove',
    typeToConfirm: name,
    body: (stay) =>
      `${stay ? `It ${stay}.` : 'Its files are deleted. This cannot be undone.'} A client that still has it mounted waits until it is back.`,
    async run(query) {
      toastDone(`Removed share ${name}`, await call('DELETE /v1/shares/:vm', { vm: id, query }));
      onRemoved();
    },
  });
}
