// What the page of a plan and its worker tell each other.

import type { Planned, PlanOptions } from '../../../../src/planning/plan.ts';
import type { Inventory } from '../../../../src/planning/rvtools/inventory.ts';

export interface PlanRequest {
  /** The files are read only once. */
  readonly source: readonly File[] | Inventory;
  readonly options: PlanOptions;
}

export interface PlanResult extends Planned {
  readonly inventory: Inventory;
}

export type PlanReply = PlanResult | { readonly problem: string };
