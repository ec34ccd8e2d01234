// What whoever asked another host is told when that fails.

import { asHoldfastError } from '../model/errors.ts';
import type { Reply } from './peer.ts';

export function failing(reply: Reply): (error: unknown) => void {
  return (error) => reply.fail(asHoldfastError(error, 'internal'));
}
