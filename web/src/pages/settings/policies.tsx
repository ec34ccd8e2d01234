// The named storage policies.

import { Plus, Trash2 } from 'lucide-preact';
import { storedLimits } from '../../../../src/model/disk-limits.ts';
import { limits } from '../../../../src/model/limits.ts';
import { hostsNeeded } from '../../../../src/model/policy.ts';
import type { PolicyReply } from '../../../../src/schema/storage/storage.ts';
import { call } from '../../api/client.ts';
import { cluster } from '../../api/live.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import {
  CheckField,
  NumberField,
  SelectField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { plural } from '../../format.ts';
import { given } from '../../given.ts';
import { limitsFormOf, limitsOf, ratesText } from '../vms/hardware/disk-values.ts';
import { LimitFields } from '../vms/hardware/limit-fields.tsx';

const classes = { '': 'Any', fast: 'Fast', large: 'Large' };

const needsText = (hosts: number) =>
  `It needs ${plural(hosts, 'host')}; the cluster has ${cluster.value?.hosts.length}.`;

function PolicyDialog() {
  const [form, bind] = useForm({
    name: '',
    failures: '1',
    replicas: '',
    stripes: '1',
    deviceClass: '' as keyof typeof classes,
    thick: false,
    ...limitsFormOf(),
  });
  const body = {
    name: form.name.trim(),
    failuresToTolerate: Number(form.failures),
    stripes: Number(form.stripes),
    ...(form.thick && { thick: true }),
    ...(form.replicas !== '' && { replicas: Number(form.replicas) }),
    ...given({ deviceClass: form.deviceClass }),
    ...storedLimits(limitsOf(form)),
  };
  const [fewest, hosts] = [body.failuresToTolerate + 1, hostsNeeded(body)];
  return (
    <Dialog
      title="Create a storage policy"
      submitLabel="Create"
      onSubmit={() => call('POST /v1/policies', { body })}
    >
      <TextField label="Name" required {...bind('name')} />
      <NumberField
        label="Host failures to tolerate"
        hint={needsText(hosts)}
        min={0}
        max={limits.maxFailuresToTolerate}
        required
        {...bind('failures')}
      />
      <NumberField
        label="Replicas"
        hint={`With more replicas the data survives more lost devices. A VM still needs ${fewest} of its ${plural(hosts, 'host')} to run.`}
        min={fewest}
        max={hosts}
        placeholder={`${fewest}`}
        {...bind('replicas')}
      />
      <NumberField
        label="Stripes"
        hint="A disk that is larger than a device gets more."
        min={1}
        max={limits.maxStripes}
        required
        {...bind('stripes')}
      />
      <SelectField label="Device class" options={classes} {...bind('deviceClass')} />
      <CheckField
        label="Thick"
        hint="Allocates all space when a disk is created."
        {...bind('thick')}
      />
      <p>I/O limits apply to each disk. Limit either the total, or reads and writes.</p>
      <LimitFields bind={bind} />
    </Dialog>
  );
}

function Actions({ policy }: { policy: PolicyReply }) {
  const { name } = policy;
  const makeDefault = () =>
    confirm({
      title: `Make ${name} the default policy?`,
      body: `It applies where no policy is named. Existing disks keep theirs. ${needsText(policy.hostsNeeded)}`,
      action: 'Make default',
      isDestructive: false,
      run: () => call('POST /v1/policies/:policy/default', { policy: name }),
    });
  const remove = () =>
    confirm({
      title: `Remove policy ${name}?`,
      body: 'Existing disks keep its settings.',
      action: 'Remove',
      run: () => call('DELETE /v1/policies/:policy', { policy: name }),
    });
  if (policy.isDefault) return <Badge tone="info">Default</Badge>;
  return (
    <div class="row">
      <Button
        needs="POST /v1/policies/:policy/default"
        label={`Make default: ${name}`}
        onClick={makeDefault}
      >
        Make default
      </Button>
      {!policy.isBuiltIn && (
        <Button
          icon={Trash2}
          needs="DELETE /v1/policies/:policy"
          label={`Remove ${name}`}
          onClick={remove}
        />
      )}
    </div>
  );
}

const columns: readonly Column<PolicyReply>[] = [
  { header: 'Name', cell: ({ name }) => <strong>{name}</strong> },
  { header: 'Tolerates', cell: (policy) => plural(policy.failuresToTolerate, 'failure') },
  { header: 'Replicas', secondary: true, cell: (policy) => policy.replicas },
  { header: 'Hosts needed', secondary: true, cell: (policy) => policy.hostsNeeded },
  { header: 'Stripes', secondary: true, cell: (policy) => policy.stripes },
  { header: 'Devices', secondary: true, cell: (policy) => classes[policy.deviceClass ?? ''] },
  { header: 'Space', secondary: true, cell: (policy) => (policy.thick ? 'Thick' : 'Thin') },
  { header: 'I/O limits', secondary: true, cell: (policy) => ratesText(policy.limits) || '–' },
  { header: 'Actions', cell: (policy) => <Actions policy={policy} /> },
];

export function Policies() {
  const policies = useResource('GET /v1/policies', {});
  const create = (
    <DialogButton icon={Plus} needs="POST /v1/policies" dialog={<PolicyDialog />}>
      Create policy
    </DialogButton>
  );
  return (
    <TableCard
      title="Storage policies"
      actions={create}
      label="Policies"
      columns={columns}
      rows={policies}
    />
  );
}
