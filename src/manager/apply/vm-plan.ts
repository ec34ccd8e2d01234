// What it takes to make a VM match its definition. A plan only describes: the caller carries it out with the ordinary
// requests, which check everything again.

import type { VmPlanReply } from '../../schema/vm/plan.ts';

export interface VmPlanOf<Change> extends Omit<VmPlanReply, 'change'> {
  readonly change: Change;
}
