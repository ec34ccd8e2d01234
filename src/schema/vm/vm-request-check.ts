// Validates a VM request that did not arrive through a route, such as one from an image's metadata.

import { type Check, compileCheck, problemsText } from '../problems.ts';
import { VmRequestSchema } from './vm-request.ts';

let checkVmRequest: Check | undefined;

export function vmRequestProblem(request: unknown): string | null {
  checkVmRequest ??= compileCheck(VmRequestSchema);
  const problems = checkVmRequest(request);
  return problems.length === 0 ? null : problemsText(problems);
}
