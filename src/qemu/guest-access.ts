// What the parts of a guest (devices, layers, block copies, migration) share: its monitor and its launch record.

import { HoldfastError } from '../model/errors.ts';
import type { Clock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { QmpClient } from './qmp/qmp.ts';
import type { LaunchChange, LaunchRecord, RunFiles } from './run-files.ts';

export interface GuestAccess {
  /** Names of the VM and of this host, for messages. */
  readonly vm: string;
  readonly host: string;
  readonly files: RunFiles;
  readonly guardPath: string;
  readonly clock: Clock;
  readonly log: Log;
  isRunning(): boolean;
  isMigrating(): boolean;
  /** Throws if the guest is not running or its monitor is not connected. */
  qmp(): QmpClient;
  record(): LaunchRecord | null;
  /** Updates the launch record, and rejects if that takes longer than `limitMs` (by default a few seconds). Does nothing once
   * the guest was killed, powered off or detached. */
  save(change: LaunchChange, limitMs?: number): Promise<void>;
  /** Has the guard hold the images that QEMU has open now, and no others. Resolves with whether it does. */
  holdImages(): Promise<boolean>;
  /** Runs the task when no device is being changed. */
  betweenChanges<T>(task: () => Promise<T>): Promise<T>;
}

export function refuseWhileMigrating({ vm, isMigrating }: GuestAccess): void {
  if (!isMigrating()) return;
  throw new HoldfastError('conflict', `The devices of VM ${vm} cannot change while it migrates`);
}
