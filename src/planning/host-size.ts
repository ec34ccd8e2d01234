// A planned host as the placement of VMs and of replicas sees it, and what a VM asks of it.

import { holds, isSuited, type Target, targetOf } from '../ha/placement/placement.ts';
import { defaultCapacityBytes } from '../model/ha/footprint.ts';
import { type HostId, hostId, storeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import { roundSize } from '../model/quantities.ts';
import type { Offer } from '../model/vm/capabilities.ts';
import type { VmSize } from '../model/vm/machine-settings.ts';
import { availableBytesOn, type PlacementHost } from '../storage/placement/offers.ts';

export interface HostSize {
  readonly cpus: number;
  /** All that is installed. */
  readonly memoryBytes: number;
  /** Absent: as much as is needed. */
  readonly storageBytes?: number | undefined;
}

export interface Load extends VmSize {
  /** Unique in the plan. */
  readonly newName: string;
  /** False: it takes only storage. */
  readonly runs: boolean;
  readonly disksBytes: readonly number[];
}

export const kvm: Offer = {
  accelerator: 'kvm',
  cpuModels: [],
  bridges: [],
  vlanBridges: [],
  machineTypes: [],
  features: [],
};

export function emptyTarget({ cpus, memoryBytes }: HostSize, host = hostId('h1')): Target {
  return targetOf(host, { cpus, memoryBytes: defaultCapacityBytes(memoryBytes) }, [], kvm, 1);
}

/** A plan fills a host only to where Holdfast would begin to warn. */
export function storeOf(size: HostSize, host: HostId, placedBytes: number): PlacementHost {
  const { storageBytes: totalBytes = Number.MAX_SAFE_INTEGER } = size;
  return {
    host,
    kind: 'full',
    store: storeId(host),
    totalBytes,
    placedBytes,
    freeBytes: totalBytes - placedBytes,
    fullAtPercent: limits.nearFullAtPercent,
  };
}

export function usableStorageBytes(size: HostSize): number {
  return availableBytesOn(storeOf(size, hostId('h1'), 0));
}

/** What of the VM not even an empty host could take, if anything. */
export function excessOf(vm: Load, size: HostSize): string | false {
  const target = emptyTarget(size);
  if (!isSuited(vm, target)) return `${vm.cpus} vCPUs`;
  if (!holds(target, [vm])) return `${roundSize(vm.memoryBytes)} of memory`;
  const tooLarge = vm.disksBytes.find((bytes) => bytes > usableStorageBytes(size));
  return tooLarge !== undefined && `a disk of ${roundSize(tooLarge)}`;
}
