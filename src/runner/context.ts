// What every part of the runner gets from its host.

import { HoldfastError } from '../model/errors.ts';
import type { Feature } from '../model/features.ts';
import type { HostKind } from '../model/host.ts';
import type { HostSites } from '../model/host-sites.ts';
import type { VmId } from '../model/ids.ts';
import { diskMovesKey, type MoveState, readMoveState } from '../model/storage/disk-move.ts';
import { runnerService } from '../model/vm/vm.ts';
import type { Environment } from '../peer/environment.ts';
import type { Peer } from '../peer/peer.ts';
import type { BackupRepositories } from '../ports/backup-repositories.ts';
import { type ImageExport } from '../ports/disk-provider.ts';
import type { GuestConverter } from '../ports/guest-converter.ts';
import type { GuestDriver } from '../ports/guests.ts';
import type { HistoryFiles } from '../ports/history-files.ts';
import { type ExportAddress } from '../storage/api/export-copy.ts';
import type { StorageLimits } from '../storage/api/limits.ts';
import { type BaseServer, type LocalNbd, type ServedImage } from '../storage/api/local-nbd.ts';
import { knownValue } from '../storage/api/metadata.ts';
import type { StorageRelocation } from '../storage/api/relocation.ts';
import {
  type RecycleBinStore,
  type StorageCatalog,
  type StorageDisks,
  type StorageInventory,
  type StorageLocks,
  type StorageLockTransfer,
  type StorageMetadata,
  type VmView,
} from '../storage/api/storage.ts';
import type { Transfers } from '../storage/api/transfers.ts';
import type { CephPools } from './ceph-pools.ts';
import type { NetworkProbes } from './network/network-probes.ts';

export type RunnerStorage = StorageLocks &
  StorageLockTransfer &
  StorageLimits & { readonly bin: Pick<RecycleBinStore, 'diskItem'> } & Pick<
    StorageCatalog,
    'vm' | 'vms' | 'vmIds' | 'vmsNamed' | 'changeSpec' | 'exportEntries' | 'importEntries'
  > &
  Pick<StorageRelocation, 'gatherScratchDisks'> &
  Pick<StorageInventory, 'objects' | 'hosts'> &
  Pick<StorageMetadata, 'getMetadata' | 'setMetadata' | 'watchMetadata'> &
  Pick<StorageDisks, 'openDisks' | 'spareDisks' | 'diskSizes' | 'secondCopies' | 'space'>;

export interface RunnerContext
  extends Pick<Environment, 'self' | 'clock' | 'jobs' | 'log' | 'probe' | 'timings' | 'emit'> {
  /** Counts the machines that have had this host's name. */
  readonly installation: number;
  /** A witness runs no VMs. */
  readonly kind: HostKind;
  readonly hostSites: () => HostSites;
  readonly storage: RunnerStorage;
  readonly guests: GuestDriver;
  readonly upgrade: { has(feature: Feature): boolean };
  readonly cephPools: CephPools;
  readonly networkProbes?: Pick<NetworkProbes, 'faults'> | undefined;
  readonly socketPath: (vm: VmId, disk: string) => string;
  /** Serves an RBD image over NBD. */
  readonly serveImage: (options: ImageExport) => Promise<{ close(): Promise<void> }>;
  readonly serveBase: (address: ExportAddress, image: ServedImage) => Promise<BaseServer>;
  readonly nbd: LocalNbd;
  readonly guestConverter?: GuestConverter | undefined;
  /** An address may be the name of a repository. */
  readonly repositories?: BackupRepositories | undefined;
  readonly transfers: Transfers;
  readonly changeFiles?: HistoryFiles | undefined;
  /** Connects to the other hosts over the storage network. */
  readonly peer: Peer;
  /** Both networks. */
  readonly peers: readonly Peer[];
  /** Until then a lapsed lease may be due to a stall of this daemon, and its keeper holds the lock. */
  readonly lastStall?: { readonly regainByMs: number };
}

export function viewOf({ storage }: RunnerContext, vm: VmId): VmView {
  const view = storage.vm(vm);
  if (view === null) throw new HoldfastError('unknown-vm', `VM ${vm} is not known on this host`);
  return view;
}

export function moveStateIn(storage: Pick<StorageMetadata, 'getMetadata'>, vm: VmId): MoveState {
  return readMoveState(knownValue(storage, runnerService, diskMovesKey, vm));
}

export function repositoriesOf({ self, repositories }: RunnerContext): BackupRepositories {
  if (repositories !== undefined) return repositories;
  throw new HoldfastError('bad-request', `${self} cannot use backup repositories`);
}

export function namespaceOf({ storage }: RunnerContext, vm: VmId) {
  const namespace = storage.objects(vm).find(({ kind }) => kind === 'namespace');
  if (namespace === undefined) throw new HoldfastError('unknown-vm', 'it was removed');
  return namespace;
}
