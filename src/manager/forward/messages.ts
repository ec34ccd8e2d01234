// The forwarding protocol, on the HA network (docs/internals/protocols/forwarding.md).

import type { ErrorCode } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { Manager } from '../api.ts';
import type { RepositoryTasks } from '../backup/repository/admin.ts';

export interface ForwardMessages {
  /** Asks what the receiver reaches on the storage network. It changes nothing. */
  'forward.probe': Message<{ readonly vms: readonly string[] }, Reach>;
  /** Has the receiver carry out a user's request itself. */
  'forward.call': Message<Call, Outcome>;
}

/** Which objects of a VM a host reaches. A greater value allows more requests. */
export const access = { none: 0, namespace: 1, all: 2 } as const;

export interface VmReach {
  readonly vm: VmId;
  readonly access: (typeof access)[keyof typeof access];
}

export interface Reach {
  /** The release of the receiver. */
  readonly version: string | null;
  /** Hosts that it reaches, itself included. Empty if it has no store, and so cannot change anything. */
  readonly hosts: readonly HostId[];
  /** For each name or id of the request; null if it stands for no VM there, or for several. */
  readonly vms: readonly (VmReach | null)[];
}

/** The requests of the manager's parts, by their names on the wire. */
interface PartCalls {
  readonly listSnapshots: Manager['snapshots']['list'];
  readonly createSnapshot: Manager['snapshots']['create'];
  readonly revertSnapshot: Manager['snapshots']['revert'];
  readonly removeSnapshot: Manager['snapshots']['remove'];
  readonly startMigration: Manager['migrations']['start'];
  readonly cancelMigration: Manager['migrations']['cancel'];
  readonly setSchedule: Manager['backupSchedules']['set'];
  readonly runSchedule: Manager['backupSchedules']['run'];
  readonly removeSchedule: Manager['backupSchedules']['remove'];
}

type Methods = Manager & PartCalls & Pick<RepositoryTasks, 'beginRestore'>;

/** The requests whose first argument names a VM. */
export type VmMethod =
  | 'showVm'
  | 'startVm'
  | 'stopVm'
  | 'rebootVm'
  | 'resetVm'
  | 'changeVm'
  | 'setBoot'
  | 'setRequired'
  | 'setCdromEjected'
  | 'setDiskPolicy'
  | 'removeVm'
  | 'suspendVm'
  | 'cloneVm'
  | 'createBackup'
  | 'addDisk'
  | 'removeDisk'
  | 'moveDisk'
  | 'resizeDisk'
  | keyof PartCalls;

export type Method = VmMethod | 'createVm' | 'beginRestore' | 'readMetadata' | 'setMetadata';
export type Arguments<Name extends Method> = Parameters<Methods[Name]>;
export type Result<Name extends Method> = Awaited<ReturnType<Methods[Name]>>;
/** The manager's methods, in a form in which the compiler matches a name with its arguments and result. */
export type Calls = {
  readonly [Name in Method]: (...args: Arguments<Name>) => Promise<Result<Name>>;
};

export interface Call<Name extends Method = Method> {
  readonly method: Name;
  readonly args: Arguments<Name>;
}

/** An error of the request is a response, so that the sender can tell it from a failure of the connection. */
export type Outcome =
  | { readonly value?: unknown }
  | {
      readonly error: { readonly code: ErrorCode; readonly message: string; readonly todo: string };
    };
