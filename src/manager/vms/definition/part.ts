// The steps that a part of a VM's definition, such as its disks, takes when a VM is created, changed or copied.

import type { VmId } from '../../../model/ids.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { RestoreRequestBody } from '../../../schema/backup/backups.ts';
import type { RequestCheck } from '../../../schema/vm/vm-request-check.ts';
import type { HostContext } from '../../context/host.ts';
import type { DiskRequest, VmChange, VmRequest } from '../../requests.ts';
import type { VmContext } from '../../services/vm/context.ts';
import type { DeviceLayout } from './layout.ts';
import type { Origin } from './origins.ts';
import type { WholeChange } from './partial-change.ts';
export interface Step {
  readonly context: VmContext;
  readonly vm: VmId;
  /** A change has the origin `request`. */
  readonly origin: Origin;
  /** The definition before a change; absent for a new VM. */
  readonly before?: VmSpec;
  readonly layout?: DeviceLayout | undefined;
  /** Whether the change names one of these keys; true for a new VM. What a change leaves alone is not checked against the
   * cluster again, which may have lost a host or a bridge since. */
  readonly touches: (...keys: (keyof VmChange)[]) => boolean;
}

/** A disk whose content is copied, or whose RBD image is taken over. */
export type SourceDisk = { readonly name: string } & Pick<
  DiskRequest,
  'sizeBytes' | 'storage' | 'image'
>;

export interface CopySource {
  readonly vm: string;
  /** No path or image is taken from it. */
  readonly spec: VmSpec;
  /** Other disks are left out, except scratch disks. */
  readonly disks: readonly SourceDisk[];
  /** The definition was read from this place outside the cluster, so it is untrusted and may not suit the hosts. */
  readonly saved?: { readonly place: string; readonly check: RequestCheck };
}

/** What the user has chosen for a copy. */
export type CopyOptions = Pick<VmRequest, 'name' | 'policy'> &
  Pick<RestoreRequestBody, 'storage' | 'bridge' | 'addresses' | 'pools'> & {
    /** The random id from which the private networks of a test follow. */
    readonly testNetwork?: string;
  };

export interface CopyStep {
  readonly context: HostContext;
  readonly origin: Origin;
  readonly source: CopySource;
  readonly options: CopyOptions;
  /** Collects what the copy has not got, as sentences without a full stop. */
  readonly notes: string[];
}

export interface Part {
  create?(spec: VmSpec, request: VmRequest, step: Step): VmSpec | Promise<VmSpec>;
  /** It must have no effects, because the register may call it several times. */
  change?(spec: VmSpec, change: WholeChange, step: Step): VmSpec;
  /** Follows `create` and `change`, and throws a refusal. */
  check?(spec: VmSpec, step: Step): void;
  /** Returns its keys of the request for a copy. `spec` has only the disks and cards that the copy gets. */
  copy?(spec: VmSpec, step: CopyStep): Partial<VmRequest>;
  /** Adapts that request to this cluster, once it has passed the API's schema. */
  fit?(request: VmRequest, step: CopyStep): VmRequest;
}
