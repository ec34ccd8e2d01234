// The type of a rehearsal's case.

import type { StepKind } from '../../scenario/scenario.ts';

export interface Fault {
  readonly steps: readonly StepKind[];
  /** A second failure, which begins `afterMs` after the first. The first lasts until the end of both. */
  readonly second?: { readonly afterMs: number; readonly steps: readonly StepKind[] };
  /** What ends the fault; absent: it lasts. */
  readonly end?: readonly StepKind[];
  /** How long it lasts at least, for HA to move VMs that still run. */
  readonly forMs?: number;
}

export interface Case {
  readonly id: string;
  readonly title: string;
  /** One after another. */
  readonly faults: readonly Fault[];
  /** The hosts that fail, or whose links do. */
  readonly hosts?: readonly string[];
  /** Of a split: its smaller side. */
  readonly minority?: readonly string[];
  /** The second path would spare the guests. */
  readonly lacksSecondPath?: boolean;
}
