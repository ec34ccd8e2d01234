// Answers a request with the error of a rejected promise.

import { asHoldfastError } from '../model/errors.ts';
import type { Reply } from './peer.ts';

export function failing(reply: Pick<Reply, 'fail'>): (error: unknown) => void {
  return (error) => reply.fail(asHoldfastError(error));
}
