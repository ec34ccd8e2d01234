// The maintenance protocol. It travels over the HA network.

import type { Message } from '../../../peer/typed-peer.ts';
import type {
  EvacuationEstimate,
  RemainingVm,
  StuckVm,
} from '../../../schema/cluster/maintenance.ts';

export interface MaintenanceMessages {
  /** Asks a host about its own maintenance. */
  'maintenance.report': Message<null, DrainReport>;
}

export interface DrainReport {
  readonly isInMaintenance: boolean;
  readonly vms: readonly RemainingVm[];
  readonly stuck?: readonly StuckVm[];
  readonly returning?: readonly RemainingVm[];
  /** Absent without guests. */
  readonly estimate?: EvacuationEstimate;
}
