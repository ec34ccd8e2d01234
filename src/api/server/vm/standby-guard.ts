// A standby VM must equal its backups. Every route that changes a VM is refused for it, unless it is listed here.

import type { Manager } from '../../../manager/api.ts';
import type { Route } from '../../routes/route-list.ts';
import type { RouteKey } from '../../routes/table.ts';

/** They leave its content and definition as they are. The manager refuses a start by itself. */
const allowed: ReadonlySet<RouteKey> = new Set([
  'POST /v1/vms/:vm/start',
  'POST /v1/vms/:vm/stop',
  'POST /v1/vms/:vm/disks/:disk/policy',
  'DELETE /v1/vms/:vm/disks/:disk/serve',
  'DELETE /v1/vms/:vm/backup-schedules/:schedule',
]);

/** Its present disks may be half written, so only its snapshots are read. */
const readers: ReadonlySet<RouteKey> = new Set([
  'POST /v1/vms/:vm/clone',
  'POST /v1/vms/:vm/disks/:disk/serve',
]);

export function guardStandbyVm(
  manager: Manager,
  { key, method }: Route,
  { params, body }: { readonly params: unknown; readonly body: unknown },
): void {
  if (method === 'GET' || !key.includes(' /v1/vms/:vm') || allowed.has(key)) return;
  const { vm } = params as { readonly vm: string };
  if (!readers.has(key))
    manager.assertNotStandby(vm, key.endsWith('/backups') ? 'backed up' : 'changed');
  else if ((body as { snapshot?: string } | undefined)?.snapshot === undefined)
    manager.assertNotStandby(vm, 'read without --snapshot');
}
