// The folded parts of a VM's form: its firmware and devices, its service checks, and its tags and description.

import type { ComponentChildren } from 'preact';
import {
  binder,
  CheckField,
  optionsFrom,
  SelectField,
  TextAreaField,
  TextField,
} from '../../../components/fields.tsx';
import { ProjectField } from '../../projects/project-field.tsx';
import { CpuFields } from './cpu-fields.tsx';
import { cpusOf, type Machine, systemNames } from './machine-values.ts';

interface Props {
  readonly value: Machine;
  readonly onChange: (value: Machine) => void;
}

interface MachineProps extends Props {
  readonly isOpen?: boolean;
  /** The firmware and the TPM change only while the VM is off. */
  readonly isRunning?: boolean;
  readonly children?: ComponentChildren;
}

function MaximumFields({ value, onChange }: Props) {
  const bind = binder(value, onChange);
  const limit = {
    type: 'number',
    min: 1,
    placeholder: 'No hot-plug',
    hint: 'The running guest can grow to this.',
  } as const;
  return (
    <div class="grid vm-fields">
      <TextField label="Maximum vCPUs" {...limit} {...bind('maxCpus')} />
      <TextField label="Maximum memory in MiB" {...limit} {...bind('maxMemoryMiB')} />
    </div>
  );
}

export function MachineFields({ value, onChange, isOpen, isRunning, children }: MachineProps) {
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
        <SelectField
          label="Operating system"
          hint={
            value.os === 'windows' &&
            'Windows 11 needs UEFI, secure boot and a TPM. Its installer needs SATA disks, or the virtio drivers in the second CD-ROM.'
          }
          options={optionsFrom(systemNames)}
          {...bind('os')}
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
        <MaximumFields value={value} onChange={onChange} />
        <CheckField
          label="Balloon device"
          hint="The guest reports its use of memory. No memory is taken from it."
          {...bind('balloon')}
        />
        <CheckField
          label="Watchdog"
          hint="A guest that lets it expire counts as hung."
          {...bind('watchdog')}
        />
        <CheckField
          label="Freeze file systems"
          hint="Without the freeze, backups, snapshots and clones are as after a power cut."
          {...bind('freeze')}
        />
        {children}
      </div>
    </details>
  );
}

export function ServiceFields({ value, onChange }: Props) {
  const bind = binder(value, onChange);
  const seconds = { type: 'number', min: 1, max: 3600, step: 'any' } as const;
  return (
    <details class="vm-more">
      <summary>Service checks</summary>
      <div class="stack">
        <TextAreaField
          label="Checks"
          hint="One on each line, such as tcp:5432, http:8080/health or exec:pg_isready."
          {...bind('checks')}
        />
        <div class="grid vm-fields">
          <TextField label="Interval in seconds" {...seconds} {...bind('checkIntervalSeconds')} />
          <TextField label="Grace period in seconds" {...seconds} {...bind('checkGraceSeconds')} />
        </div>
        <SelectField
          label="When a check keeps failing"
          options={optionsFrom({ report: 'Report it', restart: 'Restart the guest' })}
          {...bind('whenFailing')}
        />
      </div>
    </details>
  );
}

export function LabelFields({ value, onChange }: Props) {
  const bind = binder(value, onChange);
  return (
    <>
      <ProjectField {...bind('project')} />
      <details class="vm-more">
        <summary>Tags and description</summary>
        <div class="stack">
          <TextField label="Tags" hint="Such as prod, team=web." {...bind('tags')} />
          <TextAreaField
            label="Description"
            hint="Every user can read it."
            {...bind('description')}
          />
        </div>
      </details>
    </>
  );
}
