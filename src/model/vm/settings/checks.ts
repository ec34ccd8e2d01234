// The settings of a VM's service checks.

import { checkLimits, checkSyntax } from '../service-checks.ts';
import { type SettingTable } from './setting.ts';

const check = { applies: 'now', copy: 'kept' } as const;

export const checkSettings = {
  checks: {
    type: {
      kind: 'list',
      item: {
        kind: 'text',
        maxLength: checkLimits.maxLength,
        description: `a check of at most ${checkLimits.maxLength} characters`,
      },
      maxItems: checkLimits.maxChecks,
      description: `a list of at most ${checkLimits.maxChecks} checks`,
    },
    default: [],
    normalise: (checks: readonly string[]): string[] => [...new Set(checks)],
    ...check,
    meaning:
      'Service checks: `tcp:[ADDRESS:]PORT`, `http:[ADDRESS:]PORT[/PATH]` or `exec:COMMAND`. The VM is serving when all pass.',
    changeMeaning: 'Replaces all service checks.',
    defaultText: 'none',
    option: '--check <check>',
    help: `its service checks: ${checkSyntax} (repeatable)`,
    changeHelp: `add a service check: ${checkSyntax} (repeatable)`,
    form: {
      part: 'checks',
      label: 'Checks',
      hint: 'One on each line, such as tcp:5432, http:8080/health or exec:pg_isready.',
      hasLines: true,
    },
  },
  checkIntervalMs: {
    type: { kind: 'duration', ...checkLimits.intervalMs },
    default: 10_000,
    ...check,
    meaning: 'Time between two rounds of checks.',
    defaultText: '10 s',
    option: '--check-interval <duration>',
    help: 'time between checks; 10s unless set',
    form: { part: 'checks', label: 'Interval' },
  },
  checkGraceMs: {
    type: { kind: 'duration', ...checkLimits.graceMs },
    default: 120_000,
    ...check,
    meaning: 'How long the checks may fail after a boot, and before a restart.',
    defaultText: '2 min',
    option: '--check-grace <duration>',
    help: 'how long checks may fail after a boot, and before a restart; 2m unless set',
    form: { part: 'checks', label: 'Grace period' },
  },
  whenFailing: {
    type: { kind: 'choice', choices: ['report', 'restart'] },
    default: 'report',
    ...check,
    meaning: 'Whether HA restarts the guest when a check keeps failing.',
    option: '--when-failing <action>',
    help: 'action when a check keeps failing',
    form: {
      part: 'checks',
      label: 'When a check keeps failing',
      choices: { report: 'Report it', restart: 'Restart the guest' },
    },
  },
} as const satisfies SettingTable;
