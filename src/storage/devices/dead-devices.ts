// Decides when a failed device counts as dead, so that its replicas are rebuilt without the repair delay. Only the
// device's own host can tell a dead drive from one that is unmounted, full or slow. A wrong verdict costs a copy and no
// data, because a replaced replica is retired. docs/internals/protocols/retired-replicas.md, "Dead devices".

import { isError } from '../../model/errors.ts';
import { DiskError } from '../../ports/disk.ts';

/** A reset of a drive or of its link is over within this time. */
const errorsForMs = 30_000;
/** Time to put a pulled drive back, or for a controller or an enclosure to return. */
const inDoubtForMs = 300_000;

export interface DeviceFault {
  /** `errors`: it fails its requests. `vanished`: it was there while this daemon ran, and is no longer. */
  readonly kind: 'errors' | 'vanished';
  readonly sinceMs: number;
}

/** The fault of a device that has just failed an attempt to use it. Null: the error says nothing against the drive. */
export function faultAfter(
  before: DeviceFault | null,
  error: unknown,
  { nowMs, wasRead }: { readonly nowMs: number; readonly wasRead: boolean },
): DeviceFault | null {
  // Another thread or process has yet to release the device.
  if (isError(error, 'conflict')) return before;
  if (!(error instanceof DiskError) || error.kind === 'full') return null;
  const sinceMs = before?.sinceMs ?? nowMs;
  if (error.kind === 'failed') return { kind: 'errors', sinceMs };
  // A dead drive stays dead when an operator unmounts it.
  if (before?.kind === 'errors' && nowMs - sinceMs >= errorsForMs) return before;
  return wasRead || before !== null ? { kind: 'vanished', sinceMs } : null;
}

/** The part of a device's report that says when it counts as dead. `all` has the faults of all devices of its host. */
export function deadlinePart(
  fault: DeviceFault | null,
  all: readonly (DeviceFault | null)[],
  nowMs: number,
): { readonly deadInMs?: number } {
  if (fault === null) return {};
  // Drives that fail together have probably lost their controller or their cable.
  const isShared = all.some(
    (other) =>
      other !== null && other !== fault && Math.abs(other.sinceMs - fault.sinceMs) < errorsForMs,
  );
  const forMs = fault.kind === 'errors' && !isShared ? errorsForMs : inDoubtForMs;
  return { deadInMs: Math.max(0, Math.ceil(fault.sinceMs + forMs - nowMs)) };
}
