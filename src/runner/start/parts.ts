// The parts of the runner that bring a guest up, in a start and on the target of a migration.

import type { PowerListener } from '../api.ts';
import type { BackendOf } from '../backends/backend.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import type { ChangeTracker } from '../changes/tracker.ts';
import type { Fencing } from '../fencing.ts';
import type { GuestDisks } from '../guest-disks.ts';
import type { GuestEvents } from '../guest-events.ts';
import type { LocalVms } from '../local-vms.ts';
import type { PathFence } from '../path-fence.ts';
import type { Teardown } from '../teardown.ts';
import type { Admission } from './admission.ts';
import type { PrestartedGuests } from './prestarted-guests.ts';

export interface StartParts {
  readonly vms: LocalVms;
  readonly admission: Admission;
  readonly prestartedGuests: PrestartedGuests;
  readonly writers: ImageWriters;
  readonly pathFence: PathFence;
  readonly backendOf: BackendOf;
  readonly teardown: Teardown;
  readonly fencing: Fencing;
  readonly disks: GuestDisks;
  readonly guestEvents: GuestEvents;
  readonly tracker: ChangeTracker;
  readonly onPoweredOn: PowerListener;
}
