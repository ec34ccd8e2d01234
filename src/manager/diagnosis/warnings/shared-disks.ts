// The warning about VMs on NFS or a SAN that HA would not restart without an admin, and the same for a new VM.

import { action, advise } from '../../../model/facts/action.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import { fenceRemedies, needsAdminText } from '../../../model/storage/path-writers.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import { diskWithoutLock } from '../../../storage/api/path-writer-lists.ts';
import type { HostContext } from '../../context/host.ts';
import { failoverHosts } from '../../services/vm/former-guests.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { firstFew } from './vms.ts';

export function sharedDiskWarnings(
  { storage, fenceAgents, hostSites }: HostContext,
  vms: readonly VmInfo[],
): Warning[] {
  const all = vms.flatMap((vm) => {
    const { id, name, host, spec, power } = vm;
    if (power !== 'running' || host === null || !spec.protected) return [];
    const disk = diskWithoutLock(storage, id, spec, host);
    if (disk === null || fenceAgents.has(host)) return [];
    if (failoverHosts(hostSites(), spec).length === 0) return [];
    const text = `VM ${name} would not restart by itself if ${host} failed: ${needsAdminText(disk, host)}`;
    const confirm = action('POST /v1/hosts/:host/confirm-off', { host });
    const effect = advise`It would wait until ${host} is back, or you run ${confirm}.`.hint;
    const advice = fenceRemedies(name, disk.name, host);
    return [warning('vm-needs-fence', text, { effect, advice }, vmSubject(vm))];
  });
  return firstFew('vm-needs-fence', all);
}
