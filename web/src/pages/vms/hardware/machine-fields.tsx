// The folded parts of a VM's form: its firmware and devices, its service checks, and its tags and description.

import type { ComponentChildren } from 'preact';
import { binder, Folded, NumberField } from '../../../components/fields.tsx';
import { ProjectField } from '../../projects/project-field.tsx';
import { CpuFields } from './cpu-fields.tsx';
import { cpusOf } from './machine-values.ts';
import { type MachineProps, SettingField, SettingFields } from './setting-fields.tsx';

interface Props extends MachineProps {
  readonly isOpen?: boolean;
  /** The firmware and the TPM change only while the VM is off. */
  readonly isRunning?: boolean;
  readonly children?: ComponentChildren;
}

export function MachineFields({ value, onChange, isOpen, isRunning, children }: Props) {
  const bind = binder(value, onChange);
  const count = { min: 1, placeholder: cpusOf(value) === null ? 'Automatic' : '1' };
  return (
    <Folded summary="Firmware and devices" isOpen={isOpen}>
      <SettingField
        name="os"
        hint={
          value.os === 'windows' &&
          'Windows 11 needs UEFI, secure boot and a TPM. Its installer needs SATA disks, or the virtio drivers in the second CD-ROM.'
        }
        {...{ value, onChange }}
      />
      <fieldset class="stack vm-group" disabled={isRunning}>
        <SettingField
          name="firmware"
          hint={isRunning && 'Shut the VM down to change its firmware or TPM.'}
          {...{ value, onChange }}
        />
        {value.firmware === 'uefi' && <SettingField name="secureBoot" {...{ value, onChange }} />}
        <SettingField name="tpm" {...{ value, onChange }} />
      </fieldset>
      <CpuFields value={value} onChange={onChange} />
      <div class="grid fields">
        <NumberField label="Sockets" requestKey="topology" {...count} {...bind('sockets')} />
        <NumberField label="Cores per socket" {...count} {...bind('cores')} />
        <NumberField label="Threads per core" {...count} {...bind('threads')} />
      </div>
      <SettingFields part="devices" value={value} onChange={onChange} />
      {children}
    </Folded>
  );
}

export function ServiceFields({ value, onChange }: MachineProps) {
  return (
    <Folded summary="Service checks">
      <SettingFields part="checks" value={value} onChange={onChange} />
    </Folded>
  );
}

export function LabelFields({ value, onChange }: MachineProps) {
  const bind = binder(value, onChange);
  return (
    <>
      <ProjectField {...bind('project')} />
      <Folded summary="Tags and description">
        <SettingFields part="labels" value={value} onChange={onChange} />
      </Folded>
    </>
  );
}
