// The error of an operation, as its user reads it.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';

/** `what` names the VM and begins the message: "Cannot snapshot VM web". */
export function explained(error: unknown, what: string): HoldfastError {
  const { code, reason, hint } = asHoldfastError(error);
  return new HoldfastError(code, `${what}: ${reason}`, { hint, cause: error });
}
