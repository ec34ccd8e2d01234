// The messages about found replicas (`found.*`).

import type { ComponentId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { FoundFiles } from '../api/found.ts';
import type { SeenGeneration } from '../devices/generation.ts';
import type { DirectoryEntry } from '../directory/directory.ts';
import type { ReplicaMove } from '../disk/open-disk.ts';

export interface FoundCopy extends FoundFiles {
  /** Its store has been used since this copy was made. */
  readonly isOutdated: boolean;
  /** Of two copies of a component, the one with the higher version is newer. -1: its files cannot be read. */
  readonly version: number;
  /** The epoch of its last writer. */
  readonly epoch: number;
}

export interface FoundMessages {
  'found.list': Message<null, readonly FoundCopy[]>;
  /** What the journals of former stores, and undecided votes, have of the VMs with this name or id. */
  'found.records': Message<{ readonly vm: string }, readonly DirectoryEntry[]>;
  /** The disks that those records describe. */
  'found.disks': Message<null, readonly DiskName[]>;
  'found.generations': Message<{ readonly store: StoreId }, readonly SeenGeneration[]>;
  /** To the holder of the VM's lock. False: the writer knows that the copy lacks flushed writes. */
  'found.move': Message<ReplicaMove, boolean>;
  /** `withVotes`: also all other files of the former stores. */
  'found.discard': Message<{
    readonly components: readonly ComponentId[];
    readonly withVotes: boolean;
  }>;
}

export interface DiskName {
  readonly object: ObjectId;
  readonly vm: VmId;
  readonly vmName: string;
  readonly disk: string;
}
