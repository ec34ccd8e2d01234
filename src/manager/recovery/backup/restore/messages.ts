// The messages with which the host that restores a cluster has other hosts restore its VMs.

import type { RepositoryAddress } from '../../../../model/backup/backup.ts';
import type { VmId } from '../../../../model/ids.ts';
import type { JsonValue } from '../../../../model/json.ts';
import type { Message, Outcome } from '../../../../peer/typed-peer.ts';
import type { RestoreTaskResult } from '../../../../schema/backup/results.ts';
import type { Task } from '../../../../schema/tasks.ts';
import type { Order } from './new-vm.ts';

/** A host must find this repository at the address, and this backup in it. */
export interface RepositorySample {
  readonly at: RepositoryAddress;
  readonly repositoryId: string;
  readonly backup: string;
}

export interface RestoreMessages {
  /** The response says why the receiver cannot read the repository. */
  'restore.probe': Message<RepositorySample, { readonly problem: string | null }>;
  'restore.begin': Message<
    { readonly attempt: string; readonly order: Order; readonly user: string | null },
    Outcome<Task<RestoreTaskResult>>
  >;
  /** To the sender of `restore.begin`, with the directory entries of the new VM. The VM is filled only if the response is true. */
  'restore.created': Message<
    { readonly attempt: string; readonly vm: VmId; readonly entries: JsonValue },
    boolean
  >;
}
