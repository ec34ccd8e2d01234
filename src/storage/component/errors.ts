// Translates the errors of a device into the error codes that a component's writer gets. Any other exception becomes
// `internal`.

import { asHoldfastError, type ErrorCode, HoldfastError } from '../../model/errors.ts';
import { DiskError } from '../../ports/disk.ts';
import { UnreadableError } from './block-reads.ts';

export function componentError(error: unknown, what: string): HoldfastError {
  if (!(error instanceof DiskError)) return asHoldfastError(error);
  return new HoldfastError(codeOf(error), `${what}: ${error.message}`, { cause: error });
}

export function syncFailed(error: unknown, component: string): HoldfastError {
  const { message } = componentError(error, component);
  return new HoldfastError('sync-failed', message, { cause: error });
}

function codeOf(error: DiskError): ErrorCode {
  if (error instanceof UnreadableError) return 'bad-block';
  return error.kind === 'full' ? 'disk-full' : 'disk-error';
}
