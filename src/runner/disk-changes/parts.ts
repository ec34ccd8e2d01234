// The parts of the runner for the features that change which disks a VM has.

import type { SharedParts } from '../parts.ts';
import type { DiskSets } from './disk-set.ts';
import type { MoveGarbage } from './garbage.ts';

export interface DiskParts extends SharedParts {
  readonly diskSets: DiskSets;
  readonly garbage: MoveGarbage;
}
