// What the error of a request says about a replica.

import type { HoldfastError } from '../../model/errors.ts';

/** Whether a retry may help: the component was unreachable, or a restart of its host invalidated the token. */
export function isTransient(error: HoldfastError): boolean {
  return error.code === 'timeout' || error.code === 'unreachable' || error.code === 'fenced';
}

/** Whether the component's host is reachable but fails to store data. `internal`, an unexpected exception on that host,
 * is handled like a device error: retrying at once does not help, and the replica may have to be rebuilt elsewhere. */
export function isDeviceError(error: HoldfastError | null): boolean {
  return ['disk-full', 'disk-error', 'sync-failed', 'internal'].includes(error?.code ?? '');
}

/** Whether the device refused just this operation, so that nothing else is in doubt. */
export function isRefusal(error: HoldfastError): boolean {
  return isDeviceError(error) && error.code !== 'sync-failed';
}

/** Whether the error only says that some block is not, or may not be, what was written to it. */
export function isBlockError(error: HoldfastError): boolean {
  return error.code === 'bad-block' || error.code === 'unsettled-block';
}
