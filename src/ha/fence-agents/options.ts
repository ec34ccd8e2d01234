// What the parts of this folder get from their host.

import type { Emit } from '../../model/events.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { ClusterSettings } from '../../model/settings/settings.ts';
import type { AnyNetwork } from '../../peer/any-network.ts';
import type { Clock } from '../../ports/clock.ts';
import type { FenceDevices } from '../../ports/fence-devices.ts';
import type { Jobs } from '../../ports/jobs.ts';
import type { Messages } from './messages.ts';

export interface FenceOptions {
  readonly self: HostId;
  /** With this host and the witnesses. */
  readonly members: () => readonly HostId[];
  readonly isWitness: (host: HostId) => boolean;
  readonly clock: Clock;
  readonly jobs: Jobs;
  readonly timings: Timings;
  readonly settings: ClusterSettings;
  readonly emit: Emit;
  readonly network: AnyNetwork<Messages>;
  readonly devices: FenceDevices;
  /** Whether there is a sign of life of the host on either network. */
  readonly isHeard: (host: HostId) => boolean;
  readonly hasStalledSince: (atMs: number) => boolean;
}
