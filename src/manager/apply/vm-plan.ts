// What it takes to make a VM match its definition. A plan only describes: the caller carries it out with the ordinary
// requests, which check everything again.

import type { ErrorCode } from '../../model/errors.ts';
import type { VmPlanReply } from '../../schema/vm/plan.ts';

export interface Refusal {
  readonly code: ErrorCode;
  readonly message: string;
  readonly todo: string;
}

export interface VmPlanOf<Change> extends Omit<VmPlanReply, 'change'> {
  readonly change: Change;
}
