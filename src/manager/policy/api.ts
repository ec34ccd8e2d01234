// Named storage policies, as the other parts and the API see them.

import type { DeviceClass } from '../../model/device.ts';
import type { StoragePolicy } from '../../model/policy.ts';

export interface PolicyInfo {
  readonly name: string;
  readonly failuresToTolerate: number;
  readonly stripes: number;
  readonly thick: boolean;
  /** Null: devices of either class. */
  readonly deviceClass: DeviceClass | null;
  /** Number of hosts that an object of this policy needs. */
  readonly hostsNeeded: number;
  readonly isBuiltIn: boolean;
  /** Objects that are created without naming a policy get this one. */
  readonly isDefault: boolean;
}

/** Named storage policies. The content of a policy is copied into an object when the object is created, or is given the
 * policy. */
export interface Policies {
  list(): Promise<PolicyInfo[]>;
  /** Rejects with `unknown-object`. The name `default` stands for whichever policy is the default. */
  get(name: string): Promise<PolicyInfo>;
  /** Resolves when this host has it durably. Rejects with `name-in-use`, `bad-request`. */
  create(name: string, policy: StoragePolicy): Promise<PolicyInfo>;
  setDefault(name: string): Promise<PolicyInfo>;
  /** Removes a policy; objects created with it keep its content. Rejects with `bad-request` for a built-in policy, and
   * with `conflict` for the default. */
  remove(name: string): Promise<void>;
  /** Returns the policy that a name stands for now. Rejects with `bad-request`, naming `key`, the key of the
   * request. */
  resolve(key: string, policy: string | StoragePolicy | undefined): Promise<StoragePolicy>;
}
