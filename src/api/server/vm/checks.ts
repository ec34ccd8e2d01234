// Refuses a route that would change a standby VM, which must equal its backups, a temporary VM, which is deleted with all
// its content when its task ends, or a half-imported VM, which must become what its move file says.
// A route's `checks` state the exceptions.

import type { Manager } from '../../../manager/api.ts';
import type { Route } from '../../routes/route-list.ts';

export function checkVm(
  manager: Manager,
  { method, checks: { standby, temporary, halfImported } = {} }: Route,
  { params, body }: { readonly params: unknown; readonly body: unknown },
): void {
  const { vm } = params as { readonly vm?: string };
  if (method === 'GET' || vm === undefined) return;
  if (temporary !== 'skip') manager.assertNotTemporary(vm);
  if (halfImported !== 'skip') manager.assertNotHalfImported(vm);
  if (standby === 'skip') return;
  if (standby !== 'unlessSnapshot')
    manager.assertNotStandby(vm, standby === 'asBackup' ? 'backed up' : 'changed');
  // The present disks of a standby VM may be half written.
  else if ((body as { snapshot?: string } | undefined)?.snapshot === undefined)
    manager.assertNotStandby(vm, 'read without --snapshot');
}
