// The error for a part of a request that cannot be accepted.

import { HoldfastError } from '../../model/errors.ts';
import { type Hint } from '../../model/facts/action.ts';

export function refused(key: string, text: string, hint?: string | Hint): HoldfastError {
  const details = { kind: 'invalid-field', path: key.match(/\w+/g) ?? [], problem: text } as const;
  return new HoldfastError('bad-request', `${key}: ${text}`, { hint, details });
}
