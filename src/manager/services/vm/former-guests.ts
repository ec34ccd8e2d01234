// What disks at paths mean for a request: warnings for a new disk, and a refusal to give a disk up.

import { aboutVm, HoldfastError } from '../../../model/errors.ts';
import { action, advise, type Hint, option } from '../../../model/facts/action.ts';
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
  const hosts = failoverHosts(hostSites(), spec).filter((host) => !fenceAgents.works(host));
  if (hosts.length === 0) return null;
  const locks = await Promise.all(disks.map(({ path }) => runner.pathLock(path)));
  const disk = disks.find((_, index) => !locks[index]?.fences);
  if (disk === undefined) return null;
  const set = action('PUT /v1/hosts/:host/fence-agent', { host: undefined });
  const working = hosts.some((host) => fenceAgents.has(host)) ? ' that works' : '';
  const lack = `${namesText(hosts)} ${hosts.length === 1 ? 'has' : 'have'} no fence agent${working}`;
  return advise`VM ${spec.name} will not restart by itself after a host failure: ${disk.path} gets no NFS 4 lock, and ${lack}. Use NFS 4, or run ${set}.`
    .hint;
}

/** Says that a new VM has a path that none of its hosts has; null if there is none. */
export function absentPathWarningOf({ upgrade }: HostContext, spec: VmSpec): string | null {
  const paths = pathDisks(spec.disks).flatMap(({ path, identity }) => (identity ? [] : path));
  if (paths.length === 0 || !upgrade.has('pathIdentity')) return null;
  return `VM ${spec.name} cannot start yet: no host where it may run can open ${namesText(paths)}.`;
}

/** For a disk that the VM gives up. A guest that runs closes it first. */
export function assertNoFormerWriter(context: VmContext, view: VmView, disk: string): void {
  const disks = view.spec.disks.filter(({ name }) => name === disk);
  const at = context.views.running(view);
  const runsOn = at?.guest.state === 'stopping' ? undefined : at?.host;
  assertNoWriter(context, { ...view, spec: { ...view.spec, disks } }, runsOn);
}

/** Another VM could get the path, and would know nothing of the writer. An NFS 4 lock keeps that VM out by itself. */
export function assertNoWriter(
  { storage }: VmContext,
  { vm, name, spec }: VmView,
  except?: HostId,
): void {
  const writer = pathWritersOf(storage, vm).find(
    (one) => one.host !== except && unlockedDisks(one, spec).length > 0,
  );
  if (writer === undefined) return;
  throw new HoldfastError('conflict', aboutVm(name, writerText(writer, spec)), {
    hint: confirmOffHint([writer]),
  });
}

/** Why the VM could not be removed if its votes were lost; null if it could. What is left of its record may lack a writer,
 * so each member must say that it has none, and each removed host must be off. */
export async function lostWritersRefusal(
  { runner, members, formerHosts, isWitness, upgrade }: VmContext,
  { vm, name, spec, accessible }: VmView,
  confirmedOff: readonly string[],
): Promise<HoldfastError | null> {
  const paths = pathDisks(spec.disks).flatMap(({ path, unfenced }) => (unfenced ? [] : path));
  if (paths.length === 0) return null;
  if (accessible.accessible)
    return new HoldfastError('conflict', `VM ${name} has just lost its votes; try again`);
  const refusal = (hosts: readonly HostId[], hint: string | Hint) => {
    const text = `its record is lost, and a former guest on ${namesText(hosts)} may still write to ${namesText(paths)}`;
    return new HoldfastError('conflict', aboutVm(name, text), { hint });
  };
  // Release 0.8.0 cannot answer.
  const asked = upgrade.has('pathIdentity') ? members().filter((host) => !isWitness(host)) : [];
  const answers = await Promise.all(asked.map((host) => runner.mayWriteOn(host, vm)));
  const writing = asked.filter((_, index) => answers[index]);
  if (writing.length > 0)
    return refusal(
      writing,
      `Let ${namesText(writing)} reach the cluster and the storage, or reboot there.`,
    );
  const former = formerHosts();
  const unknown = former.filter((host) => !confirmedOff.includes(host));
  if (unknown.length === 0) return null;
  const hint = advise`Switch these removed hosts off. Then state that, by adding ${option('hostsOff', `\`--confirm-off ${former.join(',')}\``)} to \`holdfast vm remove\`.`;
  return refusal(unknown, hint);
}
