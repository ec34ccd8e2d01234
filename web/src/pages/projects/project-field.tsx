// The choice of a VM's project. It is left out where there is nothing to choose.

import { once, useResource } from '../../api/resource.ts';
import { operatedProjects, refusal, shownVm } from '../../api/session.ts';
import { type Bound, namedOptions, SelectField } from '../../components/fields.tsx';

export function ProjectField({
  emptyLabel = 'None',
  isForCopy = false,
  ...props
}: Bound<string> & { emptyLabel?: string; isForCopy?: boolean }) {
  const mayMove = refusal({ role: 'operator' }) === null;
  const all = useResource('GET /v1/projects', { ...once, isEnabled: mayMove });
  const names = mayMove ? (all.data ?? []).map(({ name }) => name) : operatedProjects();
  if (mayMove ? names.length === 0 : names.length < 2 || (shownVm.value !== null && !isForCopy))
    return null;
  const options = namedOptions(['', ...names], mayMove || isForCopy ? emptyLabel : 'Choose one');
  return <SelectField label="Project" options={options} {...props} />;
}
