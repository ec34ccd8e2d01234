// Salvage: reading what is left of a VM's disks when their objects have lost their quorum. It needs no lock and no vote,
// and so it never writes to the objects or their components.

import { type ComponentId, type HostId, type ObjectId, type VmId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import type { DiskReader } from './export-copy.ts';

/**
 * What a component holds, by the newest record that a reachable host has. `current`: it is in the in-sync set. `stale`:
 * it has missed writes, and may have got only some of them since. `incomplete`: it was still being built. `unavailable`:
 * it cannot be read now.
 */
export type SurvivorState = 'current' | 'stale' | 'incomplete' | 'unavailable';

export interface SurvivingComponent {
  readonly component: ComponentId;
  readonly host: HostId;
  readonly stripe: number;
  readonly state: SurvivorState;
  /** Why it is unavailable. */
  readonly problem: string | null;
  /** When its data was last written, in Unix milliseconds by its host's clock; null: unknown. */
  readonly lastWriteAt: number | null;
  /** It is the best component of its stripe, and the one that is copied. */
  readonly isSource: boolean;
}

/** A partial replica holds only what another component, its base, misses. */
export interface SurvivingPartial extends Omit<SurvivingComponent, 'state'> {
  readonly baseHost: HostId;
  /** `complete`: with its base it has every flushed write. `unproven`: the same, but the base may also have writes that were
   * never acknowledged. `damaged`: the files of one of them are damaged, or have gone back. `incomplete`: it was being filled. */
  readonly state: 'complete' | 'unproven' | 'damaged' | 'incomplete' | 'unavailable';
}

export interface SurvivingDisk {
  readonly name: string;
  readonly sizeBytes: number;
  /** That of its worst stripe. `partial`: some stripes have no component left. `lost`: none has. */
  readonly state: Exclude<SurvivorState, 'unavailable'> | 'partial' | 'lost';
  /** Empty if no reachable host has the disk's record. */
  readonly components: readonly SurvivingComponent[];
  /** Absent: there are none. One that `isSource` is laid over its base, and the disk's state is that of both together. */
  readonly partials?: readonly SurvivingPartial[];
}

export interface SalvagedDisk extends SurvivingDisk {
  /** Bytes of the sources that failed their checksums or could not be read. They are zeros in the copy. */
  readonly unreadableBytes: number;
  /** Bytes that were copied although their checksums could not confirm them, mostly because they were written last. */
  readonly unverifiedBytes: number;
}

export interface VmSurvey {
  /** The newest that a reachable host or an adopted drive has. */
  readonly namespace: NamespaceRecord;
  readonly disks: readonly SurvivingDisk[];
}

/** The objects of a disk with snapshots, the raw base first. */
export type ReadChain = readonly {
  readonly name: string;
  readonly reader: DiskReader;
  /** Set for an overlay: its id, and the size of its disk. */
  readonly overlay?: { readonly object: ObjectId; readonly diskBytes: number } | undefined;
}[];

export interface StorageSalvage {
  /** Reads a library image that is ready, from in-sync replicas. It needs the disk's quorum, but no lock. */
  readImage(image: VmId): Promise<DiskReader>;
  /** The same for any object that nobody writes, such as one in the recycle bin. */
  readObject(object: ObjectId): Promise<DiskReader>;
  /** The VM with this name or id that an adopted drive describes; null: there is none. */
  formerVm(nameOrId: string): Promise<VmId | null>;
  /** Examines the components of the VM's disk objects, in the order of the disks, and then those of their layers. */
  surveyDisks(vm: VmId): Promise<VmSurvey>;
  /** Copies what survives of each disk of `from` to the disk of the same name of `to`, whose disks are empty and open
   * on this host. Rejects with `conflict` if a stripe's source is worse than in `accepted`, the survey that the caller
   * went by, or was written or opened meanwhile, and with `stopped` soon after `isCancelled` becomes true.
   * A disk with layers, or in a live restore, is left to `flatten`, which gets the name of its target. */
  salvageDisks(
    from: VmId,
    to: VmId,
    accepted: readonly SurvivingDisk[],
    how: {
      readonly isCancelled: () => boolean;
      readonly flatten: (
        chain: ReadChain,
        target: string,
        onProgress: (doneBytes: number) => void,
      ) => Promise<void>;
      /** Counts what was skipped too. */
      readonly onProgress: (doneBytes: number, totalBytes: number) => void;
      readonly merges: boolean;
    },
  ): Promise<SalvagedDisk[]>;
}
