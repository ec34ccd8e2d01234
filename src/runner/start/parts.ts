// The parts of the runner that bring a guest up, in a start and on the target of a migration.

import type { PowerListener } from '../api.ts';
import type { SharedParts } from '../parts.ts';
import type { Admission } from './admission.ts';
import type { PrestartedGuests } from './prestarted-guests.ts';

export interface StartParts extends SharedParts {
  readonly admission: Admission;
  readonly prestartedGuests: PrestartedGuests;
  readonly onPoweredOn: PowerListener;
}
