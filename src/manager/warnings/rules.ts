// Warnings about running VMs that break a hard placement rule, and that HA cannot migrate.

import type { RuleViolation } from '../../ha/migration/api.ts';
import type { Warning } from '../../model/warnings.ts';
import { firstFew } from './vms.ts';

export function ruleWarnings(violations: readonly RuleViolation[]): Warning[] {
  const code = 'vm-breaks-rule';
  return firstFew(
    code,
    violations.map(({ name, host, rule, obstacle }) => ({
      code,
      text: `VM ${name} breaks a rule on ${host}: ${rule}. It is not migrated: ${obstacle}`,
      fix: `Remove the obstacle, move it with \`holdfast vm migrate ${name}\`, or change the rule with \`holdfast vm set ${name}\`.`,
    })),
  );
}
