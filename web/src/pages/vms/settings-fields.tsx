// The settings that both the creation and the editing of a VM offer.

import type { VmReply } from '../../../../src/api/schema/vm.ts';
import { CheckField, SelectField, TextField } from '../../components/fields.tsx';

export const mebibyte = 2 ** 20;
const priorities = ['highest', 'high', 'medium', 'low', 'lowest'] as const;

export interface Settings {
  readonly name: string;
  readonly cpus: string;
  readonly memoryMiB: string;
  readonly priority: VmReply['spec']['priority'];
  readonly protected: boolean;
}

export function requestOf({ cpus, memoryMiB, ...rest }: Settings) {
  return { ...rest, cpus: Number(cpus), memoryBytes: Math.round(Number(memoryMiB) * mebibyte) };
}

export function SettingsFields({
  value,
  onChange,
}: {
  value: Settings;
  onChange: (value: Settings) => void;
}) {
  const bind = <Key extends keyof Settings>(key: Key) => ({
    value: value[key],
    onChange: (changed: Settings[Key]) => onChange({ ...value, [key]: changed }),
  });
  return (
    <>
      <TextField label="Name" required {...bind('name')} />
      <div class="grid vm-fields">
        <TextField label="vCPUs" type="number" min={1} required {...bind('cpus')} />
        <TextField
          label="Memory (MiB)"
          type="number"
          min={16}
          step="any"
          required
          {...bind('memoryMiB')}
        />
        <SelectField
          label="Restart priority"
          options={priorities.map((priority) => ({ value: priority, label: priority }))}
          {...bind('priority')}
        />
      </div>
      <CheckField
        label="Protect with HA"
        hint="Restart the VM on another host after a failure."
        {...bind('protected')}
      />
    </>
  );
}
