// Named storage policies, as the other parts and the API see them.

import type { StoragePolicy } from '../../model/policy.ts';
import type { PolicyReply } from '../../schema/storage/storage.ts';

/** Named storage policies. The content of a policy is copied into an object when the object is created, or is given the
 * policy. */
export interface Policies {
  list(): Promise<PolicyReply[]>;
  /** Rejects with `unknown-object`. The name `default` stands for whichever policy is the default. */
  get(name: string): Promise<PolicyReply>;
  /** Resolves when this host has it durably. Rejects with `name-in-use`, `bad-request`. */
  create(name: string, policy: StoragePolicy): Promise<PolicyReply>;
  setDefault(name: string): Promise<PolicyReply>;
  /** Removes a policy; objects created with it keep its content. Rejects with `bad-request` for a built-in policy, and
   * with `conflict` for the default. */
  remove(name: string): Promise<void>;
  /** Returns the policy that a name stands for now. Rejects with `bad-request`, naming `key`, the key of the
   * request. */
  resolve(key: string, policy: string | StoragePolicy | undefined): Promise<StoragePolicy>;
}
