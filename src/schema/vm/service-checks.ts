// Schemas of a VM's service checks and of their result.

import { Type } from 'typebox';
import { checkLimits, serviceStates } from '../../model/vm/service-checks.ts';
import { between, closed, field, optional } from '../common.ts';

const { maxChecks, maxLength, intervalMs, graceMs } = checkLimits;

export const checkSettings = {
  checks: optional(
    Type.Array(
      Type.String({ maxLength, description: `a check of at most ${maxLength} characters` }),
      { maxItems: maxChecks, description: `a list of at most ${maxChecks} checks` },
    ),
    'Service checks: `tcp:[ADDRESS:]PORT`, `http:[ADDRESS:]PORT[/PATH]` or `exec:COMMAND`. The VM is serving when all pass.',
    'none',
  ),
  checkIntervalMs: optional(
    between(intervalMs.min, intervalMs.max),
    'Time between two rounds of checks.',
    '10 s',
  ),
  checkGraceMs: optional(
    between(graceMs.min, graceMs.max),
    'How long the checks may fail after a boot, and before a restart.',
    '2 min',
  ),
  whenFailing: optional(
    Type.Enum(['report', 'restart'], { description: 'report or restart' }),
    'Whether HA restarts the guest when a check keeps failing.',
    '`report`',
  ),
};

export const ServiceStatusSchema = closed({
  state: field(
    Type.Enum([...serviceStates]),
    '`starting`: the checks have not passed yet, and the grace period lasts. `unknown`: the host cannot check.',
  ),
  problem: optional(Type.String(), 'Which check does not pass, and why.'),
});
