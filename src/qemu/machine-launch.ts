// A launch as the driver's machines see it: the host's request, and what a migration adds to it.

import type { GuestLaunch } from '../ports/guests.ts';

export interface MachineLaunch extends GuestLaunch {
  /** Set if the guest waits for its state from another host. It has what the source's definition does not tell. */
  readonly incoming?: {
    /** The exact size of the RAM; undefined for a process guest. */
    readonly ramBytes: number | undefined;
    readonly hasSparePorts: boolean;
  };
}

export function hasSparePorts({ incoming, hardware, nics = [] }: MachineLaunch): boolean {
  return incoming?.hasSparePorts ?? (hardware !== undefined || nics.length > 0);
}

/** Whether the guest's processors are stopped until it is activated, or until `begin`. */
export function waitsAtStart({ incoming, disks }: MachineLaunch): boolean {
  return incoming !== undefined || disks.some((disk) => 'image' in disk);
}

/** What a guest was started with. The VM's definition may change while the guest runs; its machine does not. */
export type StartedMachine = Pick<
  GuestLaunch,
  | 'cpus'
  | 'memoryBytes'
  | 'boot'
  | 'absentDisks'
  | 'hardware'
  | 'nics'
  | 'cloudInit'
  | 'bootOrder'
  | 'uefi'
  | 'tpm'
> & {
  readonly accelerator: string;
  readonly diskOrder: readonly string[];
  readonly hasSparePorts: boolean;
};
