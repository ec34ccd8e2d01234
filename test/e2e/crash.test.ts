// A few rounds of `make crash-test`: real daemons are killed under load, and an outside driver checks that nothing
// acknowledged is lost. See test/suites/crash/.

import { expect, it } from 'vitest';
import { crashLoop } from '../suites/crash/loop.ts';
import { isLongRun } from '../support/effort.ts';

const { rounds, slowdown } = isLongRun ? { rounds: 4, slowdown: 1 } : { rounds: 2, slowdown: 24 };

it('nothing that was acknowledged is lost by kill -9', { timeout: 30 * 60_000 }, async () => {
  const findings = await crashLoop({ rounds, slowdown, seed: 7, hosts: 3, print: console.log });
  expect(findings.violations).toEqual([]);
  expect(findings.of('rounds')).toBe(rounds);
  expect(findings.of('writes acknowledged')).toBeGreaterThan(100);
  expect(findings.of('SETs acknowledged')).toBeGreaterThan(10);
  expect(findings.of('disks whose copies were compared in the files')).toBeGreaterThan(0);
});
