// The folded parts of a VM's form: its firmware and devices, its service checks, and its tags and description.

import type { ComponentChildren } from 'preact';
import {
  binder,
  CheckField,
  optionsFrom,
  SelectField,
  TextField,
} from '../../../components/fields.tsx';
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
  const count = {
    type: 'number',
    min: 1,
    placeholder: cpusOf(value) === null ? 'Automatic' : '1',
  } as const;
  return (
    <details class="vm-more" open={isOpen}>
      <summary>Firmware and devices</summary>
      <div class="stack">
        <SettingField
          name="os"
          hint={
            value.os === 'windows' &&
            'Windows 11 needs UEFI, secure boot and a TPM. Its installer needs SATA disks, or the virtio drivers in the second CD-ROM.'
          }
          {...{ value, onChange }}
        />
        <fieldset class="stack vm-group" disabled={isRunning}>
          <SelectField
            label="Firmware"
            hint={isRunning && 'Shut the VM down to change its firmware or TPM.'}
            options={optionsFrom({ bios: 'BIOS', uefi: 'UEFI' })}
            {...bind('firmware')}
          />
          {value.firmware === 'uefi' && (
            <CheckField
              label="Secure boot"
              hint="Start only signed boot loaders."
              {...bind('secureBoot')}
            />
          )}
          <CheckField label="TPM 2.0" {...bind('tpm')} />
        </fieldset>
        <CpuFields value={value} onChange={onChange} />
        <div class="grid vm-fields">
          <TextField label="Sockets" {...count} {...bind('sockets')} />
          <TextField label="Cores per socket" {...count} {...bind('cores')} />
          <TextField label="Threads per core" {...count} {...bind('threads')} />
        </div>
        <SettingFields part="devices" value={value} onChange={onChange} />
        {children}
      </div>
    </details>
  );
}

export function ServiceFields({ value, onChange }: MachineProps) {
  return (
    <details class="vm-more">
      <summary>Service checks</summary>
      <div class="stack">
        <SettingFields part="checks" value={value} onChange={onChange} />
      </div>
    </details>
  );
}

export function LabelFields({ value, onChange }: MachineProps) {
  const bind = binder(value, onChange);
  return (
    <>
      <ProjectField {...bind('project')} />
      <details class="vm-more">
        <summary>Tags and description</summary>
        <div class="stack">
          <SettingFields part="labels" value={value} onChange={onChange} />
        </div>
      </details>
    </>
  );
}
