// What it takes to make a VM match its definition. A plan only describes: the caller carries it out with the ordinary
// requests, which check everything again.

import type { ErrorCode } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { StoragePolicy } from '../../model/policy.ts';

export interface Difference {
  /** A key of the VM request, `nic0`, or a key of a disk such as `disk0.policy`. */
  readonly key: string;
  /** Null: not set. */
  readonly from: unknown;
  readonly to: unknown;
}

export interface DiskChange {
  readonly disk: string;
  readonly policy?: StoragePolicy;
  readonly required?: boolean;
  readonly sizeBytes?: number;
}

export interface Refusal {
  readonly code: ErrorCode;
  readonly message: string;
  readonly todo: string;
}

export interface VmPlanOf<Change> {
  readonly name: string;
  /** Null if there is no such VM yet. */
  readonly id: VmId | null;
  /** The entity tag of the definition that was compared. Only in a plan to update, from feature level 2 on. */
  readonly etag?: string;
  readonly action: 'create' | 'update' | 'none' | 'refuse';
  readonly differences: readonly Difference[];
  readonly change: Change;
  readonly disks: readonly DiskChange[];
  /** Differences that are left as they are. */
  readonly notes: readonly string[];
  readonly refusals: readonly Refusal[];
}
