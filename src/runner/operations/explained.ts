// The error of an operation, as its user reads it.

import { asHoldfastError, type HoldfastError, isError, reworded } from '../../model/errors.ts';

/** `what` names the VM and begins the message: "Cannot snapshot VM web". */
export function explained(error: unknown, what: string): HoldfastError {
  return reworded(error, () => `${what}: ${asHoldfastError(error).reason}`);
}

/** For a change of a VM's disks, whose outcome may be unknown. `what` is followed by the VM. */
export function explainedChange(error: unknown, what: string, name: string): HoldfastError {
  const lead = isError(error, 'outcome-unknown')
    ? 'The disks may or may not have changed in'
    : what;
  return explained(error, `${lead} VM ${name}`);
}

/** For `catch`: throws the error again, `explained`. */
export const explaining =
  (what: string) =>
  (error: unknown): never => {
    throw explained(error, what);
  };
