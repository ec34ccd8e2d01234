// What a monitoring system can learn from one host: its view of the cluster as numbers, and whether it is ready.

import type { EventType } from '../../model/events.ts';
import type { Migration } from '../../model/ha/migration.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { DiskIo } from '../../model/monitoring/disk-io.ts';
import type { ServiceStatus } from '../../model/vm/service-checks.ts';
import type { GuestUsage } from '../../ports/hypervisor/migration.ts';
import type { Readiness } from '../../schema/cluster/readiness.ts';
import type { HostFault } from '../diagnosis/warnings/networks.ts';
import type { ClusterStatus } from '../replies.ts';

export interface GuestMeasurement {
  readonly vm: VmId;
  readonly name: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly isReady: boolean;
  readonly service?: ServiceStatus | undefined;
  /** Null: the driver cannot tell, or did not answer in time. */
  readonly usage: GuestUsage | null;
  readonly disks: readonly DiskIo[];
  /** As the guest's process counts them, with their waits. */
  readonly guestDisks: readonly DiskIo[];
}

export type Counts<Key extends string> = ReadonlyMap<Key, number>;

export interface ObjectTotals {
  readonly byState: Counts<'compliant' | 'noncompliant' | 'inaccessible'>;
  readonly resyncing: number;
  readonly resyncBytesLeft: number;
  readonly resyncBytesPerSecond: number;
  readonly unreadableBytes: number | null;
}

/** Something that has ended on this host, and whose duration belongs in a histogram. */
export type Observation =
  | { readonly kind: 'recovery'; readonly durationMs: number }
  | { readonly kind: 'migration'; readonly migration: Migration };

export interface Snapshot {
  /** With the warnings of the capacity forecast. */
  readonly status: ClusterStatus;
  /** Of the networks that VMs use. */
  readonly networkFaults: readonly HostFault[];
  readonly isArmed: boolean;
  readonly featureLevel: number;
  readonly onHaNetwork: ReadonlySet<HostId>;
  /** Null: the forecast was not finished in time. */
  readonly toleratedHostFailures: number | null;
  readonly readiness: Readiness | null;
  readonly vmsByPower: Counts<string>;
  readonly vmsByProtection: Counts<string>;
  readonly vmsByRedundancy: Counts<string>;
  readonly objects: ObjectTotals;
  readonly bin: { readonly items: number; readonly sizeBytes: number } | null;
  /** Those of this host. */
  readonly guests: readonly GuestMeasurement[];
  /** The events of this host since its daemon started. */
  readonly events: Counts<EventType>;
  /** By the name of the background job, since the daemon started. */
  readonly jobFailures: ReadonlyMap<string, Readonly<Record<'expected' | 'unexpected', number>>>;
}
