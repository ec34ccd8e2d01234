// The error of an operation, as its user reads it.

import { asHoldfastError, type HoldfastError, reworded } from '../../model/errors.ts';

/** `what` names the VM and begins the message: "Cannot snapshot VM web". */
export function explained(error: unknown, what: string): HoldfastError {
  return reworded(error, () => `${what}: ${asHoldfastError(error).reason}`);
}
