// The field with which a request that discards data says what its user has agreed to.

import { optional, textUpTo } from './common.ts';

export const fingerprint = optional(
  textUpTo(64, 'a fingerprint'),
  'From `GET /v1/vms/:vm/check`. The request, or later its task, fails if it would discard anything else.',
);
