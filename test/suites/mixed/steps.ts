// Draws the steps of a sequence. Each begins and ends with a running guest in a healthy cluster.

import type { SeededRandom } from '../../support/seeded-random.ts';
import { type FaultName, faults } from './faults.ts';
import { type OperationName, operations, type Power, type State } from './operations.ts';
import { asksForUsb } from './testbed.ts';

export interface Step {
  /** The second begins while the first is under way. */
  readonly operations: readonly OperationName[];
  /** What the VM is brought to first; absent: it keeps running. */
  readonly power?: Power;
  readonly fault?: FaultName;
  /** A host other than the VM's is down throughout. */
  readonly isHostDown?: boolean;
}

export function drawStep(random: SeededRandom, before: State, maxOperations: number): Step {
  const canSuspend = operations.suspend.isPossible?.(before) === true && !asksForUsb(before.vm);
  const stopped = canSuspend && random.chance(0.3) ? 'suspended' : 'off';
  const power = random.chance(0.18) ? stopped : 'running';
  const hasFault = random.chance(1 / 3);
  const isHostDown = !hasFault && random.chance(0.08);
  const urn = Object.entries(operations)
    .filter(([, { isPossible }]) => isPossible?.({ ...before, power }) ?? true)
    .filter(([, { needsAllHosts }]) => !(isHostDown && needsAllHosts))
    .flatMap(([name, { weight }]) => Array.from({ length: weight }, () => name as OperationName));
  const length = Math.min(maxOperations, random.pick([1, 2]));
  const drawn = Array.from({ length }, () => random.pick(urn));
  const fits = drawn.every((one) =>
    drawn.every((other) => operations[one].partners?.includes(other) ?? true),
  );
  return {
    operations: fits ? drawn : drawn.slice(0, 1),
    power,
    isHostDown,
    ...(hasFault && { fault: random.pick(Object.keys(faults) as FaultName[]) }),
  };
}

export function stepText({ operations, power = 'running', fault, isHostDown }: Step): string {
  const conditions = [power !== 'running' && power, isHostDown && 'a host is down', fault];
  return [operations.join(' + '), ...conditions.filter(Boolean)].join(', ');
}
