// A VM's cloud-init settings, and the dialog that changes them.

import { Pencil } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { ipText } from '../../../../../src/model/vm/cloud-init.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call } from '../../../api/client.ts';
import { Card, Facts } from '../../../components/card.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import {
  type Bound,
  binder,
  TextAreaField,
  TextField,
  useForm,
} from '../../../components/fields.tsx';
import { reportChange } from '../change-report.ts';
import { UnattendField } from '../unattend-field.tsx';
import { type AddressForm, seedChanges, seedFormOf } from './cloud-init-values.ts';

interface AddressProps extends Bound<AddressForm> {
  readonly nic: string;
  readonly isFirst: boolean;
}

function AddressFields({ nic, isFirst, value, onChange }: AddressProps) {
  const bind = binder(value, onChange);
  return (
    <>
      <TextField
        label={`Address of ${nic}`}
        placeholder={isFirst ? 'DHCP' : 'None'}
        hint="Such as 192.0.2.50/24, or dhcp."
        requestKey={`ip.${nic}.address`}
        {...bind('address')}
      />
      {value.address.includes('/') && (
        <div class="grid fields">
          <TextField
            label={`Gateway of ${nic}`}
            requestKey={`ip.${nic}.gateway`}
            {...bind('gateway')}
          />
          <TextField
            label={`Name servers of ${nic}`}
            requestKey={`ip.${nic}.dns`}
            {...bind('dns')}
          />
        </div>
      )}
    </>
  );
}

function CloudInitDialog({ vm }: { vm: VmReply }) {
  const [before] = useState(() => seedFormOf(vm.spec));
  const [form, bind, setForm] = useForm(before);
  async function save(): Promise<void> {
    const cloudInit = seedChanges(before, form);
    if (Object.keys(cloudInit).length === 0) return;
    const changed = await call('PATCH /v1/vms/:vm', { vm: vm.id, body: { cloudInit } });
    reportChange(`Changed VM ${vm.name}`, changed);
  }
  return (
    <Dialog title={`cloud-init of ${vm.name}`} onSubmit={save}>
      <TextAreaField
        label="SSH public keys"
        hint="One on each line."
        {...bind('keys')}
        formKey="sshKeys"
      />
      {Object.entries(form.cards).map(([nic, card], index) => (
        <AddressFields
          key={nic}
          nic={nic}
          isFirst={index === 0}
          value={card}
          onChange={(value) => setForm({ ...form, cards: { ...form.cards, [nic]: value } })}
        />
      ))}
      <TextAreaField
        label="User data"
        hint="A #cloud-config document or a script. After a change the guest runs all of it again."
        {...bind('userData')}
      />
      <UnattendField {...bind('unattend')} />
      <p class="muted">The guest applies these settings at its next start.</p>
    </Dialog>
  );
}

export function CloudInitCard({ vm }: { vm: VmReply }) {
  const { sshKeys = [], ip = {}, userData, unattend } = vm.spec.cloudInit ?? {};
  const edit = (
    <DialogButton icon={Pencil} needs="PATCH /v1/vms/:vm" dialog={<CloudInitDialog vm={vm} />}>
      Edit cloud-init
    </DialogButton>
  );
  return (
    <Card title="cloud-init" actions={edit}>
      {vm.spec.cloudInit === undefined ? (
        <p class="muted">This VM does not use cloud-init.</p>
      ) : (
        <Facts
          items={[
            ['SSH keys', `${sshKeys.length}`],
            ...Object.entries(ip).map(
              ([nic, config]) => [`Address of ${nic}`, ipText(config)] as const,
            ),
            userData !== undefined && ['User data', 'Yes'],
            unattend !== undefined && ['Answer file', 'Yes'],
          ]}
        />
      )}
    </Card>
  );
}
