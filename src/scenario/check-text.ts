// Checks as text. The text of a check depends on nothing but the check, so it stays the same
// when a scenario is written to a file and read again.

import type { CheckKind } from './scenario.ts';
import { timeText } from './values.ts';

/** `pattern` stands for the VMs of the check; checks that are not about VMs ignore it. */
export function checkText(check: CheckKind, pattern: string): string {
  switch (check.kind) {
    case 'state': {
      const on = check.on === null ? '' : ` on ${check.on.join(', ')}`;
      const reason = check.for === null ? '' : ` for ${check.for}`;
      return `at ${timeText(check.atMs)} vm ${pattern} state ${check.state}${on}${reason}`;
    }
    case 'never': {
      const span = `from ${timeText(check.fromMs)} to ${timeText(check.toMs)}`;
      return `${span} vm ${pattern} never ${check.state}`;
    }
    case 'masters': {
      const groups = check.groups.map((group) => group.join(' ')).join(' | ');
      return `at ${timeText(check.atMs)} masters ${groups}`;
    }
    case 'protected':
      return `at ${timeText(check.atMs)} protected ${pattern}`;
    case 'apart':
    case 'together':
      return `at ${timeText(check.atMs)} ${check.kind} ${check.patterns.join(', ')}`;
    case 'refused': {
      const reason = check.reason === null ? '' : ` with "${check.reason}"`;
      return `at ${timeText(check.stepAtMs)} ${check.step} is refused${reason}`;
    }
    case 'restartedWithin':
      return `vm ${pattern} restartedWithin ${timeText(check.withinMs)}`;
    case 'counter':
      return `counter ${check.counter}${boundsText(check)}`;
    case 'vmsPerHost': {
      const on = check.on === null ? '' : ` on ${check.on.join(', ')}`;
      return `at ${timeText(check.atMs)} vmsPerHost ${pattern}${on}${boundsText(check)}`;
    }
  }
}

function boundsText({ min, max }: Extract<CheckKind, { min: unknown }>): string {
  return `${min === null ? '' : ` min ${min}`}${max === null ? '' : ` max ${max}`}`;
}
