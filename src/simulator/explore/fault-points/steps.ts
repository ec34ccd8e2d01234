// What a fault point does when it fires.

import type { StepKind } from '../../../scenario/scenario.ts';

export interface FaultPointSteps {
  readonly begin: readonly StepKind[];
  /** The steps that end the fault. */
  readonly end?: readonly StepKind[];
  /** Absent: the `lastsMs` of the fault point. */
  readonly endAfterMs?: number;
  /** Steps for a few seconds after the end. */
  readonly afterwards?: readonly StepKind[];
}
