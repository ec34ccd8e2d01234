// A temporary VM is deleted when its task ends, so nothing of a user's may get into it. Every route that changes a VM is
// refused for it, unless it is listed here.

import type { Manager } from '../../../manager/api.ts';
import type { Route } from '../../routes/route-list.ts';
import type { RouteKey } from '../../routes/table.ts';

/** They inspect the guest, move or end it, or copy data out of it. */
const allowed: ReadonlySet<RouteKey> = new Set([
  'POST /v1/vms/:vm/console/input',
  'POST /v1/vms/:vm/agent/ping',
  'POST /v1/vms/:vm/agent/exec',
  'POST /v1/vms/:vm/agent/set-password',
  'POST /v1/vms/:vm/reset',
  'POST /v1/vms/:vm/migrate',
  'POST /v1/vms/:vm/migrate/cancel',
  'POST /v1/vms/:vm/stop',
  'DELETE /v1/vms/:vm',
  'POST /v1/vms/:vm/clone',
  'POST /v1/vms/:vm/backups',
]);

export function guardTemporaryVm(manager: Manager, { key, method }: Route, params: unknown): void {
  const { vm } = params as { readonly vm?: string };
  if (vm !== undefined && method !== 'GET' && !allowed.has(key)) manager.assertNotTemporary(vm);
}
