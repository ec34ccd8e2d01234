// Warnings about VMs on NFS or a SAN: that HA would not restart one without an admin, or that its device needs a stable name.

import { action, advise } from '../../../model/facts/action.ts';
import { byCommand } from '../../../model/facts/advice.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import { fenceRemedies, needsAdminText } from '../../../model/storage/path-writers.ts';
import { needsStableName } from '../../../model/vm/path-identity.ts';
import { pathDisks } from '../../../model/vm/vm.ts';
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
    if (disk === null || fenceAgents.works(host)) return [];
    if (failoverHosts(hostSites(), spec).length === 0) return [];
    const text = `VM ${name} would not restart by itself if ${host} failed: ${needsAdminText(disk, host, fenceAgents.has(host))}`;
    const confirm = action('POST /v1/hosts/:host/confirm-off', { host });
    const effect = advise`It would wait until ${host} is back, or you run ${confirm}.`.hint;
    const advice = fenceRemedies(name, disk.name, host);
    return [warning('vm-needs-fence', text, { effect, advice }, vmSubject(vm))];
  });
  const unstable = vms.flatMap(unstableNameWarnings);
  return [...firstFew('vm-needs-fence', all), ...firstFew('vm-path-unstable', unstable)];
}

/** A new disk is refused such a name, so this is about those from before identities were recorded. */
function unstableNameWarnings(vm: VmInfo): Warning[] {
  const disk = pathDisks(vm.spec.disks).find(needsStableName);
  if (disk === undefined) return [];
  const text = `VM ${vm.name} knows its ${disk.name} only by the name ${disk.path}`;
  const effect = 'A reboot can give that name to another device, so its next start may be refused.';
  const set = `disk set ${vm.name}/${disk.name} --path PATH`;
  const advice = [
    byCommand(
      'Stop it, and give it a stable name of the device, such as one in /dev/disk/by-path',
      set,
    ),
  ];
  return [warning('vm-path-unstable', text, { effect, advice }, vmSubject(vm))];
}
