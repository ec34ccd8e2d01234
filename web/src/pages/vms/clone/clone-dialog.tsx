// The dialog that clones a VM, a template or a snapshot. It closes once the task has begun.

import type { CloneResult } from '../../../../../src/schema/vm/clone.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call } from '../../../api/client.ts';
import { resultOf } from '../../../api/task.ts';
import { Dialog } from '../../../components/dialog.tsx';
import {
  type Bound,
  CheckField,
  NumberField,
  SelectField,
  TextField,
  useForm,
} from '../../../components/fields.tsx';
import { toastDone } from '../../../components/outcome.tsx';
import { SkipUnreadableField } from '../../../components/skip-unreadable-field.tsx';
import { Notice } from '../../../components/states.tsx';
import { toastError } from '../../../components/toast.tsx';
import { useCardContext } from '../../firewall/card/card-context.ts';
import { staticAddressOf } from '../../firewall/card/security-values.ts';
import { ProjectField } from '../../projects/project-field.tsx';
import { CloudInitFields, mebibyte } from '../settings-fields.tsx';
import { PlacementFields } from '../storage-fields.tsx';
import { cloneRequest, emptyCloneForm } from './clone-values.ts';

const outcomes = {
  off: 'Leave it powered off',
  start: 'Start it',
  template: 'Mark it as a template',
};

interface Props {
  readonly vm: VmReply;
  /** The snapshot that is chosen at first. */
  readonly snapshot?: string;
}

type AddressProps = Bound<Readonly<Record<string, string>>> & {
  readonly vm: VmReply;
  /** What cloud-init gives the first card. */
  readonly staticAddress: string | undefined;
  readonly isTemplate: boolean;
  /** The name of the clone's project. */
  readonly target: string;
};

/** The source keeps its addresses, so each card with an IP filter needs new ones. */
function AddressFields({ vm, target, staticAddress, isTemplate, value, onChange }: AddressProps) {
  const { nics = [] } = vm.spec;
  const { project } = useCardContext(target, vm, { needsGroups: false });
  const filtered = nics.filter((nic) => nic.bridge && [nic.filter, project?.filter].includes('ip'));
  const defaultOf = (nic: object) => (nic === nics[0] ? staticAddress : undefined);
  const cutOff = filtered.filter((nic) => !value[nic.name]?.trim() && !defaultOf(nic));
  const ranges = project?.addresses.length
    ? ` The project has ${project.addresses.join(', ')}.`
    : '';
  return (
    <>
      {filtered.map((nic) => (
        <TextField
          key={nic.name}
          label={`IP addresses of ${nic.name}`}
          placeholder={defaultOf(nic) && `${defaultOf(nic)}, from cloud-init`}
          hint={`Its filter allows only these.${nic.addresses ? ` The source keeps ${nic.addresses.join(', ')}.` : ''}${ranges}`}
          value={value[nic.name] ?? ''}
          onChange={(text) => onChange({ ...value, [nic.name]: text })}
        />
      ))}
      {cutOff.length > 0 && !isTemplate && (
        <Notice tone="warning">
          Without an address, the clone cannot use the network on{' '}
          {cutOff.map((nic) => nic.name).join(', ')}.
        </Notice>
      )}
    </>
  );
}

export function CloneDialog({ vm, snapshot = '' }: Props) {
  const [form, bind] = useForm({ ...emptyCloneForm, snapshot });
  const snapshots = (vm.spec.snapshots ?? [])
    .filter(({ state }) => state === 'ready')
    .map(({ name }) => ({ value: name, label: `Snapshot ${name}` }));

  function report(result: CloneResult): void {
    const { name, host, lacks } = result;
    const text = `Cloned ${vm.name} as ${name}${host === null ? '' : `, which runs on ${host}`}`;
    toastDone(text, result, '', lacks ? 'warning' : 'good');
  }
  async function clone(): Promise<void> {
    const body = cloneRequest(form, vm.spec.nics?.[0]?.name);
    const task = await call('POST /v1/vms/:vm/clone', { vm: vm.id, body });
    resultOf(task).then(report, toastError);
  }
  return (
    <Dialog title={`Clone ${vm.name}`} submitLabel="Clone" onSubmit={clone}>
      <p>The clone outlives its source, and has new MAC addresses, UUID and cloud-init identity.</p>
      <TextField label="Name of the clone" required {...bind('name')} />
      {snapshots.length > 0 && (
        <SelectField
          label="Copy from"
          options={[{ value: '', label: 'The present state' }, ...snapshots]}
          {...bind('snapshot')}
        />
      )}
      <div class="grid fields">
        <ProjectField isForCopy emptyLabel="The source's" {...bind('project')} />
        <NumberField label="vCPUs" min={1} placeholder={`${vm.spec.cpus}`} {...bind('cpus')} />
        <NumberField
          label="Memory (MiB)"
          min={16}
          step="any"
          placeholder={`${vm.spec.memoryBytes / mebibyte}`}
          {...bind('memoryMiB')}
        />
      </div>
      <PlacementFields defaultLabel="The source's" {...bind('placement')} />
      {vm.spec.disks.some((disk) => 'image' in disk) && (
        <CheckField
          label="Full copy"
          hint="Otherwise, disks that stay in their Ceph storage are linked: that takes seconds, and shares unchanged data."
          {...bind('full')}
        />
      )}
      <SelectField label="When it is complete" options={outcomes} {...bind('outcome')} />
      {vm.spec.tpm && (
        <CheckField
          label="Copy the TPM's state"
          hint="For a guest whose disks are sealed to it, as with BitLocker. Both VMs then have the same keys."
          {...bind('keepTpm')}
        />
      )}
      {(vm.unreadable ?? vm.liveRestore) && <SkipUnreadableField {...bind('skipUnreadable')} />}
      <AddressFields
        vm={vm}
        target={form.project || (vm.spec.project ?? '')}
        staticAddress={staticAddressOf(form.cloudInit) || undefined}
        isTemplate={form.outcome === 'template'}
        {...bind('addresses')}
      />
      <CloudInitFields {...bind('cloudInit')} />
    </Dialog>
  );
}
