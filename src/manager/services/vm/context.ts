// The context of the parts that look at VMs.

import { type HostContext, loggingAs } from '../../context/host.ts';
import { Containment } from '../containment.ts';
import { DiskServices } from '../export/disk-services.ts';
import { IdentityClaims } from '../identity/claims.ts';
import { resolvingNames } from '../repositories/resolving.ts';
import { Tasks } from '../tasks/tasks.ts';
import { createVmImports } from './import.ts';
import { createInUseChecks } from './in-use.ts';
import { createVmViews } from './views.ts';

export type VmContext = ReturnType<typeof createVmContext>;

export function createVmContext(host: HostContext) {
  const diskServices = new DiskServices(loggingAs(host, 'disks'));
  const containment = new Containment(host);
  const views = createVmViews(host, diskServices, containment);
  return {
    ...host,
    ...(host.repositories && { repositories: resolvingNames(host.repositories, host.settings) }),
    containment,
    diskServices,
    views,
    inUse: createInUseChecks(host, views),
    identities: new IdentityClaims(host),
    imports: createVmImports(host),
    tasks: new Tasks(host),
  };
}
