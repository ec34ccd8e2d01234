// The choice of a VM's project. It is left out where there is nothing to choose.

import { once, useResource } from '../../api/resource.ts';
import { operatedProjects, refusal, shownVm } from '../../api/session.ts';
import { type Bound, namedOptions, SelectField } from '../../components/fields.tsx';

export function ProjectField({
  emptyLabel = 'None',
  ...props
}: Bound<string> & { emptyLabel?: string }) {
  const mayMove = refusal({ role: 'operator' }) === null;
  const all = useResource('GET /v1/projects', { ...once, isEnabled: mayMove });
  const names = mayMove ? (all.data ?? []).map(({ name }) => name) : operatedProjects();
  if (mayMove ? names.length === 0 : names.length < 2 || shownVm.value !== null) return null;
  const options = namedOptions(['', ...names], mayMove ? emptyLabel : 'Choose one');
  return <SelectField label="Project" options={options} {...props} />;
}
