// How a host reaches a backup repository.

import { HoldfastError } from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';

export function requireRepositories<Port>(host: {
  readonly self: HostId;
  readonly repositories?: Port | undefined;
}): Port {
  if (host.repositories !== undefined) return host.repositories;
  throw new HoldfastError('bad-request', `${host.self} cannot use backup repositories`);
}
