// A VM's virtual hardware: its disks, its network cards, its PCI and USB devices and its machine.

import { Pencil } from 'lucide-preact';
import { roundSize } from '../../../../../src/model/quantities.ts';
import { vmSettings } from '../../../../../src/model/vm/settings/table.ts';
import { settingValue } from '../../../../../src/model/vm/settings/values.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { Card, Facts } from '../../../components/card.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import { Notice } from '../../../components/states.tsx';
import { ActiveTasks } from '../../../components/task-state.tsx';
import { plural } from '../../../format.ts';
import { CardSecurity } from '../../firewall/card/card-security.tsx';
import { VmDevices } from '../../pools/vm-devices.tsx';
import { pendingText } from '../change-report.ts';
import { EditDialog } from '../vm-dialogs.tsx';
import { CloudInitCard } from './cloud-init.tsx';
import { Disks } from './disks.tsx';
import { ConvertButton } from './guest-conversion.tsx';
import { firmwareText, formKeys } from './machine-values.ts';
import { NetworkCards } from './network-cards.tsx';

function cpuText({ cpus, topology }: VmReply['spec']): string {
  if (topology === undefined) return `${cpus}`;
  const { sockets = 1, cores = 1, threads = 1 } = topology;
  return `${cpus} (${plural(sockets, 'socket')} × ${plural(cores, 'core')} × ${plural(threads, 'thread')})`;
}

/** The settings of the form's part for devices whose values have this type. */
function deviceFacts(spec: VmReply['spec'], type: 'number' | 'boolean'): [string, string][] {
  return formKeys.flatMap((key) => {
    const {
      form,
      type: { kind },
    } = vmSettings[key];
    const value = settingValue(spec, key);
    if (form.part !== 'devices' || typeof value !== type) return [];
    if (kind === 'flag') return [[form.label, value ? 'Yes' : 'No']];
    return [[form.label, kind === 'memory' ? roundSize(Number(value)) : `${Number(value)}`]];
  });
}

function Machine({ vm }: { vm: VmReply }) {
  const { spec } = vm;
  const actions = (
    <>
      {spec.boot === 'disk' && !spec.standby && <ConvertButton vm={vm} />}
      <DialogButton
        icon={Pencil}
        needs="PATCH /v1/vms/:vm"
        dialog={<EditDialog vm={vm} showsMachine />}
      >
        Edit machine
      </DialogButton>
    </>
  );
  return (
    <Card title="Machine" actions={actions}>
      <div class="grid">
        <Facts
          items={[
            ['vCPUs', cpuText(spec)],
            ['Memory', roundSize(spec.memoryBytes)],
            ...deviceFacts(spec, 'number'),
            ['Operating system', vmSettings.os.form.choices[settingValue(spec, 'os')]],
            spec.timeZone !== undefined && ['Time zone', spec.timeZone],
            ['Firmware', firmwareText(spec)],
            ['TPM', spec.tpm ? 'TPM 2.0' : 'None'],
          ]}
        />
        <Facts
          items={[
            ...deviceFacts(spec, 'boolean'),
            spec.generation !== undefined && ['Generation', `${spec.generation}`],
            spec.hardware !== undefined && ['CPU model', spec.hardware.cpuModel],
            spec.hardware?.baseCpuFlags !== undefined && [
              'Base CPU flags',
              spec.hardware.baseCpuFlags.join(' '),
            ],
            spec.hardware?.cpuFlags !== undefined && [
              'CPU flags',
              spec.hardware.cpuFlags.join(' '),
            ],
            spec.bootOrder !== undefined && ['Boot order', spec.bootOrder.join(', ')],
            spec.uuid !== undefined && ['UUID', <span class="mono">{spec.uuid}</span>],
          ]}
        />
      </div>
    </Card>
  );
}

export function HardwareTab({ vm }: { vm: VmReply }) {
  const pending = pendingText(vm);
  return (
    <>
      {pending !== '' && <Notice>Changes to {pending} wait for the next start or reboot.</Notice>}
      <ActiveTasks vm={vm.id} shows={({ kind }) => /^(disk\.|cdrom\.|vm\.convert$)/.test(kind)} />
      <Disks vm={vm} />
      <NetworkCards vm={vm} />
      <CardSecurity vm={vm} />
      <VmDevices vm={vm} />
      <Machine vm={vm} />
      <CloudInitCard vm={vm} />
    </>
  );
}
