// The fields of a VM's CPU model and flags. Each model says which hosts lack it.

import type { HostReply } from '../../../../../src/schema/cluster/cluster.ts';
import { useResource } from '../../../api/resource.ts';
import { binder, type Option, SelectField } from '../../../components/fields.tsx';
import { type MachineProps, SettingFields } from './setting-fields.tsx';

function modelOptions(hosts: readonly HostReply[], current: string): Option<string>[] {
  const offers = hosts.flatMap(({ name, capabilities: has }) =>
    has === null ? [] : [{ name, models: [...has.cpuModels, ...(has.cpu?.models ?? [])] }],
  );
  return [...new Set(['auto', ...offers.flatMap(({ models }) => models), current])].map((value) => {
    if (value === 'auto') return { value, label: 'Best that all hosts can run' };
    const lacking = offers.filter(({ models }) => !models.includes(value)).map(({ name }) => name);
    const where = lacking.length > 3 ? `${lacking.length} hosts` : lacking.join(', ');
    return { value, label: lacking.length === 0 ? value : `${value} (not on ${where})` };
  });
}

export function CpuFields({ value, onChange }: MachineProps) {
  const bind = binder(value, onChange);
  const hosts = useResource('GET /v1/hosts', {
    everyMs: 60_000,
    when: ({ type }) => type.startsWith('host.'),
  });
  return (
    <div class="grid fields">
      <SelectField
        label="CPU model"
        options={modelOptions(hosts.data ?? [], value.cpuModel)}
        {...bind('cpuModel')}
      />
      <SettingFields part="cpu" value={value} onChange={onChange} />
    </div>
  );
}
