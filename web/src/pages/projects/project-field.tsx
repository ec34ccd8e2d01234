// The choice of a VM's project. It is left out where there is nothing to choose.

import { useResource } from '../../api/resource.ts';
import { operatedProjects, refusal, shownVm } from '../../api/session.ts';
import { SelectField } from '../../components/fields.tsx';

interface Props {
  readonly value: string;
  readonly onChange: (project: string) => void;
  readonly emptyLabel?: string;
}

export function ProjectField({ emptyLabel = 'None', ...props }: Props) {
  const mayMove = refusal({ role: 'operator' }) === null;
  const all = useResource('GET /v1/projects', {
    isEnabled: mayMove,
    everyMs: Infinity,
    when: () => false,
  });
  const names = mayMove ? (all.data ?? []).map(({ name }) => name) : operatedProjects();
  if (mayMove ? names.length === 0 : names.length < 2 || shownVm.value !== null) return null;
  const options = [
    { value: '', label: mayMove ? emptyLabel : 'Choose one' },
    ...names.map((value) => ({ value, label: value })),
  ];
  return <SelectField label="Project" options={options} {...props} />;
}
