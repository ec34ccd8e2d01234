// The error of an operation, as its user reads it.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';

/** `what` names the VM and begins the message: "Cannot snapshot VM web". */
export function explained(error: unknown, what: string): HoldfastError {
  const { code, message, todo } = asHoldfastError(error);
  const why = message.replace(/^(The migration of )?VM \S+( failed)?: /, '');
  return new HoldfastError(code, `${what}: ${why}`, { todo, cause: error });
}
