// What the fencing of disks at paths means for a request: a warning for a new disk, and a refusal to give a disk up.

import { aboutVm, HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { excludesHost } from '../../../model/ha/affinity.ts';
import type { HostSites } from '../../../model/host-sites.ts';
import type { HostId } from '../../../model/ids.ts';
import { confirmOffHint, unlockedDisks, writerText } from '../../../model/storage/path-writers.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { pathDisks, type VmSpec } from '../../../model/vm/vm.ts';
import { pathWritersOf } from '../../../storage/api/path-writer-lists.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import type { VmContext } from './context.ts';

/** The hosts between which HA may move the VM. Empty if it is bound to one, so that no fence would help it. */
export function failoverHosts(sites: HostSites, { affinity }: VmSpec): HostId[] {
  const hosts = sites.fullHosts().filter((it) => !excludesHost(affinity, it, sites.siteOf(it)));
  return hosts.length > 1 ? hosts : [];
}

/** Says why HA would not restart the VM without an admin; null if it would, as far as this host's mounts tell. */
export async function fenceWarningOf(
  { runner, fenceAgents, hostSites }: HostContext,
  spec: VmSpec,
): Promise<string | null> {
  const disks = pathDisks(spec.disks).filter(({ unfenced }) => !unfenced);
  if (disks.length === 0 || !spec.protected) return null;
  const hosts = failoverHosts(hostSites(), spec).filter((host) => !fenceAgents.has(host));
  if (hosts.length === 0) return null;
  const locks = await Promise.all(disks.map(({ path }) => runner.pathLock(path)));
  const disk = disks.find((_, index) => !locks[index]?.fences);
  if (disk === undefined) return null;
  const set = action('PUT /v1/hosts/:host/fence-agent', { host: undefined });
  const lack = `${namesText(hosts)} ${hosts.length === 1 ? 'has' : 'have'} no fence agent`;
  return advise`VM ${spec.name} will not restart by itself after a host failure: ${disk.path} gets no NFS 4 lock, and ${lack}. Use NFS 4, or run ${set}.`
    .hint;
}

/** Another VM could get the path, and would know nothing of the writer. An NFS 4 lock keeps that VM out by itself. */
export function assertNoFormerWriter(
  { storage, views }: VmContext,
  view: VmView,
  disk?: string,
): void {
  const spec = { disks: view.spec.disks.filter(({ name }) => name === (disk ?? name)) };
  const runsOn = views.running(view)?.host;
  const writer = pathWritersOf(storage, view.vm).find(
    (one) => one.host !== runsOn && unlockedDisks(one, spec).length > 0,
  );
  if (writer === undefined) return;
  throw new HoldfastError('conflict', aboutVm(view.name, writerText(writer, spec)), {
    hint: confirmOffHint([writer]),
  });
}
