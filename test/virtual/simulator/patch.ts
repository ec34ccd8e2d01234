// What a planted bug consists of.

import type { InvariantName } from '../../../src/simulator/checkers/violation.ts';
import type { Shortfall } from '../../../src/simulator/explore/outages/looks.ts';

export interface Patch {
  readonly name: string;
  /** What the mistake breaks. */
  readonly why: string;
  /** Relative to src/. */
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

export interface PlantedBug extends Patch {
  /** Only a violation of one of these counts as found. A patch that merely throws proves nothing. */
  readonly foundBy: readonly (InvariantName | Shortfall['check'])[];
  /** A seed that has found it, and is tried first. If it no longer does, the search begins at seed 1. */
  readonly seed?: number;
  /** It takes more faults than the policy tolerates. */
  readonly beyondPolicy?: true;
  /** It takes a cluster with keepers. */
  readonly daemonFaults?: true;
  /** It takes the seeds with outages. `differential`: and a comparison with the mechanisms off. */
  readonly outages?: true | 'differential';
  /** A file in scenarios/ that is run in place of random ones, because these rarely have the timing. */
  readonly scenario?: string;
  /** An end-to-end test that is run in place of the simulator, which lacks this code. It needs root. */
  readonly test?: string;
  /** A test on a simulated cluster that must fail, for a rule that random scenarios rarely or never reach. */
  readonly failingTest?: { readonly file: string; readonly title: string; readonly seeds?: number };
}
