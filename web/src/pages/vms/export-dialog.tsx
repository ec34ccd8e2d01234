// Downloads VMs as a file for `apply`, or one VM or snapshot as an OVA.

import { Download } from 'lucide-preact';
import { requestOf } from '../../../../src/api/routes/call.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call } from '../../api/client.ts';
import { refusal } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { saveFile, saveReply } from '../../components/download.ts';
import { SelectField, useForm } from '../../components/fields.tsx';
import { toast } from '../../components/toast.tsx';

async function saveVmFile(name: string, vms: readonly VmReply[]): Promise<void> {
  const texts: string[] = [];
  for (const { id } of vms) texts.push((await call('GET /v1/vms/:vm/file', { vm: id })).text);
  saveFile(`${name}.yaml`, texts.join('---\n'));
}

export function ExportButton({ vms }: { vms: readonly VmReply[] }) {
  return (
    <Button icon={Download} needs="GET /v1/vms/:vm/file" onClick={() => saveVmFile('vms', vms)}>
      Export
    </Button>
  );
}

export function ExportDialog({ vm }: { vm: VmReply }) {
  const [{ format, snapshot }, bind] = useForm({ format: 'file', snapshot: '' });
  const snapshots = (vm.spec.snapshots ?? [])
    .filter(({ state }) => state === 'ready')
    .map(({ name }) => ({ value: name, label: `Snapshot ${name}` }));
  const isOva = format === 'ova';

  async function save(): Promise<void> {
    if (!isOva) return saveVmFile(vm.name, [vm]);
    const query = { snapshot: snapshot || undefined };
    saveReply(`${vm.name}.ova`, requestOf('GET /v1/vms/:vm/ova', { vm: vm.id, query }).path);
    toast(`Downloading ${vm.name}.ova`, 'good', 'The task of the export shows its progress.');
  }
  return (
    <Dialog
      title={`Export ${vm.name}`}
      submitLabel="Download"
      disabledReason={isOva ? refusal('GET /v1/vms/:vm/ova') : null}
      onSubmit={save}
    >
      <SelectField
        label="Format"
        options={{ file: 'VM file (YAML)', ova: 'OVA, with the disks' }}
        hint={
          isOva
            ? 'For another hypervisor. The VM may run. An OVA has no UEFI variables and no TPM. Before each disk, the download pauses to measure it.'
            : 'The definition, for holdfast apply. User data and the commands of checks are hidden.'
        }
        {...bind('format')}
      />
      {isOva && snapshots.length > 0 && (
        <SelectField
          label="Export from"
          options={[{ value: '', label: 'The present state' }, ...snapshots]}
          {...bind('snapshot')}
        />
      )}
    </Dialog>
  );
}
