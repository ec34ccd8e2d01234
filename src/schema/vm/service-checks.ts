// The schema of the result of a VM's service checks.

import { Type } from 'typebox';
import { serviceStates } from '../../model/vm/service-checks.ts';
import { closed, field, optional } from '../common.ts';

export const ServiceStatusSchema = closed({
  state: field(
    Type.Enum([...serviceStates]),
    '`starting`: the checks have not passed yet, and the grace period lasts. `unknown`: the host cannot check.',
  ),
  problem: optional(Type.String(), 'Which check does not pass, and why.'),
});
