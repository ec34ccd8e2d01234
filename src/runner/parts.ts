// The parts of the runner that its features build on. A feature names the ones that it uses with `Pick`.

import type { BackendOf } from './backends/backend.ts';
import type { ImageWriters } from './ceph/image-writers.ts';
import type { ChangeTracker } from './changes/tracker.ts';
import type { Fencing } from './fencing.ts';
import type { GuestDisks } from './guest-disks.ts';
import type { GuestEvents } from './guest-events.ts';
import type { LocalVms } from './local-vms.ts';
import type { Operations } from './operations/operations.ts';
import type { PathFence } from './path-fence.ts';
import type { PowerOffRecorder } from './power-off-recorder.ts';
import type { Teardown } from './teardown.ts';

export interface SharedParts {
  readonly vms: LocalVms;
  readonly operations: Operations;
  readonly writers: ImageWriters;
  readonly tracker: ChangeTracker;
  readonly pathFence: PathFence;
  readonly teardown: Teardown;
  readonly recorder: PowerOffRecorder;
  readonly fencing: Fencing;
  readonly backendOf: BackendOf;
  readonly disks: GuestDisks;
  readonly guestEvents: GuestEvents;
}
