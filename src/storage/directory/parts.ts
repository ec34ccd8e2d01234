// The parts of the store up to the directory, for those that are built on them.

import type { Environment } from '../../peer/environment.ts';
import type { Registers } from '../register/registers.ts';
import type { StoreReachable } from './accessibility.ts';
import type { Directory } from './directory.ts';
import type { Records } from './records.ts';
import type { DirectorySync } from './sync.ts';
import type { Usage } from './usage.ts';

export interface DirectoryParts extends Environment {
  readonly registers: Registers;
  readonly directory: Directory;
  readonly usage: Usage;
  readonly sync: DirectorySync;
  readonly records: Records;
  readonly isReachable: StoreReachable;
  readonly isReadable: StoreReachable;
}
