// A VM's network cards. They are added and removed while the guest runs.

import { Pencil, Plus, Trash2 } from 'lucide-preact';
import { vlanTexts } from '../../../../../src/model/vm/nic.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call, path } from '../../../api/client.ts';
import { refusal } from '../../../api/session.ts';
import { Button } from '../../../components/button.tsx';
import { confirm, Dialog } from '../../../components/dialog.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import { SelectField, TextField, useForm } from '../../../components/fields.tsx';
import { EmptyState } from '../../../components/states.tsx';
import { actionsColumn, type Column, TableCard } from '../../../components/table.tsx';
import { given } from '../../../given.ts';
import { useCardContext } from '../../firewall/card/card-context.ts';
import { FoldedSecurity } from '../../firewall/card/folded-security.tsx';
import { securityFormOf } from '../../firewall/card/security-values.ts';
import { reportChange } from '../change-report.ts';
import { cardRequest, userNetwork } from '../form-values.ts';
import {
  hasVlans,
  knownBridges,
  TrunkField,
  useNetworkOptions,
  VlanField,
} from '../settings-fields.tsx';

type Nic = NonNullable<VmReply['spec']['nics']>[number];

const nameHint = 'Such as ens192 or enp1s0. The card is put where Linux gives it this name.';

function AddCardDialog({ vm }: { vm: VmReply }) {
  const bridges = knownBridges();
  const networks = useNetworkOptions(bridges);
  const [form, bind] = useForm({
    network: bridges[0] ?? userNetwork,
    vlan: '',
    vlans: '',
    mac: '',
    label: '',
    guestName: '',
    model: 'virtio' as Nic['model'],
    security: securityFormOf({}),
  });
  const context = useCardContext(vm.spec.project ?? '', vm);
  const demands = { required: context.project?.filter };
  const isUser = form.network === userNetwork;
  async function add(): Promise<void> {
    const nic = {
      ...cardRequest(form, demands),
      model: form.model,
      ...given({
        mac: form.mac.trim(),
        label: form.label.trim(),
        guestName: form.guestName.trim(),
      }),
    };
    const changed = await call('PATCH /v1/vms/:vm', { vm: vm.id, body: { addNics: [nic] } });
    reportChange(`Added a network card to ${vm.name}`, changed);
  }
  return (
    <Dialog
      title={`Add a network card to ${vm.name}`}
      submitLabel="Add"
      disabledReason={isUser ? refusal({ role: 'admin' }) : null}
      onSubmit={add}
    >
      <div class="grid fields">
        <SelectField label="Network" options={networks} {...bind('network')} />
        {hasVlans(form.network) && (
          <VlanField label="VLAN" project={context.project} {...bind('vlan')} />
        )}
        {hasVlans(form.network) && <TrunkField label="Trunk" {...bind('vlans')} />}
      </div>
      <div class="grid fields">
        <SelectField
          label="Model"
          options={{ virtio: 'virtio', e1000e: 'e1000e' }}
          {...bind('model')}
        />
        <TextField label="MAC address" placeholder="Automatic" {...bind('mac')} />
        <TextField label="Label" hint="For VM files and OpenTofu." {...bind('label')} />
        <TextField
          label="Name in Linux"
          placeholder="Automatic"
          hint={nameHint}
          {...bind('guestName')}
        />
      </div>
      {!isUser && (
        <FoldedSecurity
          summary="Filter and firewall"
          {...{ context, demands }}
          {...bind('security')}
        />
      )}
    </Dialog>
  );
}

function NameDialog({ vm, nic }: { vm: VmReply; nic: Nic }) {
  const [form, bind] = useForm({ guestName: nic.guestName ?? '' });
  async function save(): Promise<void> {
    const { spec } = await call('GET /v1/vms/:vm', { vm: vm.id });
    const fresh = spec.nics?.find(({ mac }) => mac === nic.mac);
    if (fresh === undefined) throw new Error(`${vm.name} no longer has this card.`);
    const { name } = fresh;
    const nics = { [name]: { guestName: form.guestName.trim() } };
    const changed = await call('PATCH /v1/vms/:vm', { vm: vm.id, body: { nics } });
    reportChange(`Changed ${vm.name}/${name}`, changed);
  }
  return (
    <Dialog title={`Name ${vm.name}/${nic.name} in the guest`} submitLabel="Save" onSubmit={save}>
      <TextField
        label="Name in Linux"
        placeholder="Automatic"
        hint={nameHint}
        {...bind('guestName')}
      />
    </Dialog>
  );
}

function askToRemove(vm: VmReply, { name, mac }: Nic): void {
  confirm({
    title: `Remove ${vm.name}/${name}?`,
    body: `The guest loses the card with the address ${mac}, and its connections.`,
    action: 'Remove',
    async run() {
      const changed = await call('PATCH /v1/vms/:vm', {
        vm: vm.id,
        body: { nics: { [name]: null } },
      });
      reportChange(`Removed ${vm.name}/${name}`, changed);
    },
  });
}

export function NetworkCards({ vm }: { vm: VmReply }) {
  const columns: readonly Column<Nic>[] = [
    {
      header: 'Card',
      cell: ({ name, label }) => (
        <>
          {name} {label && <span class="muted">{label}</span>}
        </>
      ),
    },
    {
      header: 'Network',
      cell: ({ bridge = 'User-mode network', privateNetwork, ...nic }) =>
        privateNetwork ? (
          <a href={path`/private-networks/${bridge}`}>{privateNetwork}</a>
        ) : (
          [bridge, ...vlanTexts(nic)].join(', ')
        ),
    },
    {
      header: 'Name in Linux',
      secondary: true,
      cell: ({ guestName }) => guestName ?? <span class="muted">Automatic</span>,
    },
    { header: 'Model', secondary: true, cell: ({ model }) => model },
    { header: 'MAC address', secondary: true, cell: ({ mac }) => <span class="mono">{mac}</span> },
    actionsColumn((nic) => (
      <>
        <DialogButton
          variant="quiet"
          icon={Pencil}
          needs="PATCH /v1/vms/:vm"
          label={`Name ${nic.name}`}
          dialog={<NameDialog vm={vm} nic={nic} />}
        >
          Name
        </DialogButton>
        <Button
          variant="quiet"
          icon={Trash2}
          needs="PATCH /v1/vms/:vm"
          label={`Remove ${nic.name}`}
          onClick={() => askToRemove(vm, nic)}
        >
          Remove
        </Button>
      </>
    )),
  ];
  const add = (
    <DialogButton icon={Plus} needs="PATCH /v1/vms/:vm" dialog={<AddCardDialog vm={vm} />}>
      Add card
    </DialogButton>
  );
  return (
    <TableCard
      title="Network cards"
      actions={add}
      columns={columns}
      rows={vm.spec.nics ?? []}
      empty={<EmptyState title="No network cards" />}
    />
  );
}
