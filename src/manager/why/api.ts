// `vm why` and `host why` as the API sees them.

import type { HostState } from '../../ha/api.ts';
import type { HostExplanationOf, VmExplanation } from '../../model/operations/explanation.ts';

export type HostExplanation = HostExplanationOf<HostState>;

export interface Explainer {
  /** Rejects with `unknown-vm`. */
  vm(nameOrId: string): Promise<VmExplanation>;
  /** Rejects with `unknown-host`. */
  host(name: string): Promise<HostExplanation>;
}
