// A short fixed sequence of `make test-mixed`. See test/suites/mixed/.

import { expect, it } from 'vitest';
import { Findings } from '../suites/crash/findings.ts';
import { runSequence } from '../suites/mixed/sequence.ts';
import type { Step } from '../suites/mixed/steps.ts';
import { isLongRun } from '../support/effort.ts';

const longSteps: readonly Step[] = [
  { operations: ['backup'] },
  { operations: ['backup', 'clone'] },
  { operations: ['copyDisk', 'copyBackupDisk'] },
  { operations: ['replace'], power: 'off' },
  { operations: ['binInPartition'] },
  { operations: ['copyFromBin', 'drainDevice'] },
  { operations: ['growDisk'] },
  { operations: ['snapshot', 'set'] },
  { operations: ['migrate', 'firewall'] },
  { operations: ['drainDevice', 'backup'] },
  { operations: ['revert'] },
  { operations: ['removeSnapshot'], fault: 'daemon' },
  { operations: ['export'], power: 'suspended' },
  { operations: ['snapshot', 'migrate'], isInTurn: true, mood: 'dyingAgent' },
  { operations: ['migrate'], fault: 'panicAndStay' },
  { operations: ['suspend'], fault: 'panicAndStay' },
];

/** Without the steps that stop the guest and start it again, which cost the most. */
const quickSteps: readonly Step[] = [
  { operations: ['backup'] },
  { operations: ['backup', 'clone'] },
  { operations: ['addDisk'] },
  { operations: ['growDisk'] },
  { operations: ['snapshot', 'set'] },
  { operations: ['migrate', 'firewall'] },
  { operations: ['removeSnapshot'] },
  { operations: ['removeDisk'] },
];

const steps = isLongRun ? longSteps : quickSteps;
const kinds = [
  'full backup',
  'incremental backup',
  'VM',
  'snapshot',
  ...(isLongRun ? ['export', 'disk'] : []),
];

it('each copy is one instant of a guest that keeps writing', { timeout: 30 * 60_000 }, async () => {
  const findings = new Findings();
  await runSequence({ seed: 0, steps, findings, print: console.log });
  expect(findings.violations).toEqual([]);
  for (const kind of kinds) {
    expect(findings.of(`checked: ${kind}`)).toBeGreaterThan(0);
  }
});
