// The error for a part of a request that cannot be accepted.

import { HoldfastError } from '../../model/errors.ts';

export function refused(key: string, text: string, hint?: string): HoldfastError {
  return new HoldfastError('bad-request', `${key}: ${text}`, hint === undefined ? {} : { hint });
}
