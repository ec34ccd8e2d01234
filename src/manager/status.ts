// The status of the cluster and of its hosts: joins what HA, the store and the upgrade know of each host.

import type { HaHostView, RunningVm } from '../ha/api.ts';
import { hostSubject, type Subject } from '../model/facts/subject.ts';
import { ruleSubjects } from '../model/ha/rule-subjects.ts';
import { type VmId } from '../model/ids.ts';
import { timingProfileOf } from '../model/settings/timing-profile.ts';
import { atOnce, inSlices, type Work } from '../ports/slices.ts';
import type { StorageHostView } from '../storage/api/storage.ts';
import { addressStatus } from './address/status.ts';
import { capacityTotals } from './capacity/totals.ts';
import { hostAccess, stateOf } from './ceph/storage-views.ts';
import type { VmContext } from './context/vm.ts';
import { staleGuests } from './health/stale-guests.ts';
import { byName } from './name-order.ts';
import type { ClusterStatus, HostInfo } from './replies.ts';
import type { VmInfo } from './vm/info.ts';
import { clusterWarnings } from './warnings/warnings.ts';

function hostInfo(
  context: VmContext,
  known: HaHostView,
  store: StorageHostView | undefined,
  stale: ReadonlySet<RunningVm>,
): HostInfo {
  const { self, runner } = context;
  const storageState =
    store?.store === 'failed' ? 'failed' : store?.reachable === true ? 'reachable' : 'unreachable';
  const hasLeft = known.host === self && runner.hasLeft;
  return {
    name: known.host,
    version: context.upgrade.versionOf(known.host),
    state: known.state,
    storage: storageState,
    problem: hasLeft ? 'it was removed from the cluster' : (store?.problem ?? null),
    maintenance: context.settings.get('maintenance', known.host) !== null,
    drain: known.drain ?? null,
    quarantine: known.link?.quarantine ?? null,
    blackHoles: known.link?.blackHoles ?? [],
    detours: known.link?.detours ?? [],
    hasLostStorageLink: known.link?.hasLostLink === true,
    clockOffsetMs: known.clockOffsetMs ?? null,
    site: store?.site ?? null,
    capabilities: known.offer ?? null,
    vms:
      known.running.length - (stale.size && known.running.filter((row) => stale.has(row)).length),
    cpus: known.cpus,
    memoryBytes: known.memoryBytes,
    diskTotalBytes: store?.totalBytes ?? 0,
    diskFreeBytes: store?.freeBytes ?? 0,
    diskFill: store?.fill ?? 'ok',
    devices: store?.devices ?? [],
  };
}

export function createStatus(context: VmContext) {
  const { self, storage, ha, views } = context;

  function hosts(): HostInfo[] {
    const stores = new Map(storage.hosts().map((store) => [store.host, store]));
    const all = ha.hosts();
    const stale = staleGuests(all);
    return all.map((known) => hostInfo(context, known, stores.get(known.host), stale)).sort(byName);
  }

  /** The hosts out of reach on which the VM last ran, or which have a replica or a vote of it. */
  function causesOf(vm: VmId): Subject[] {
    const reachable = storage.reachableHosts();
    const away = ha.hosts().filter(({ host }) => host !== self && !reachable.includes(host));
    if (away.length === 0) return [];
    const parts = storage.objects(vm).flatMap(({ components, votes }) => [...components, ...votes]);
    const used = [storage.vm(vm)?.lock.holder, ...parts.map(({ host }) => host)];
    return away.flatMap(({ host }) => (used.includes(host) ? hostSubject(host) : []));
  }

  function waiting(): ClusterStatus['waiting'] {
    const boundTo = ruleSubjects(storage);
    return ha.waiting().map((one) => {
      const view = storage.vm(one.vm);
      return { ...one, ...(view && { subjects: boundTo(view) }), causes: causesOf(one.vm) };
    });
  }

  function summary(vms: readonly VmInfo[]): Omit<ClusterStatus, 'warnings'> {
    const all = hosts();
    const profile = timingProfileOf(context.settings);
    const storages = [...context.settings.all('storage').keys()].map((name) => ({
      name,
      state: stateOf(hostAccess(name, all)),
    }));
    const address = addressStatus(context);
    return {
      cluster: context.cluster,
      answeredBy: self,
      master: ha.master(),
      ...(profile === 'default' ? {} : { timingProfile: profile }),
      ...(address && { clusterAddress: address }),
      accelerator: context.guests.accelerator,
      hosts: all,
      vms: {
        total: vms.length,
        running: vms.filter((vm) => vm.power === 'running').length,
        protected: vms.filter((vm) => vm.protection.status === 'protected').length,
        degraded: vms.filter((vm) => vm.redundancy.state === 'degraded').length,
      },
      capacity: capacityTotals(all, vms, context.isWitness),
      waiting: waiting(),
      migrations: ha.migrations.active(),
      ...(storages.length === 0 ? {} : { storages }),
    };
  }

  function* withWarnings(vms: readonly VmInfo[]): Work<ClusterStatus> {
    const status = summary(vms);
    yield;
    const warnings = yield* clusterWarnings(context, status, vms, causesOf);
    return { ...status, hosts: status.hosts.map(withoutCpu), warnings };
  }

  return {
    status: (vms: readonly VmInfo[] = views.infos()) => atOnce(withWarnings(vms)),
    /** Like `status`, and other work runs in between. */
    statusInSlices: (vms: readonly VmInfo[]) => inSlices(context.clock, withWarnings(vms)),
    summary,
    hosts,
    causesOf,
  };
}

/** The status is polled often, and the lists of CPU models and flags would be most of it. */
function withoutCpu(host: HostInfo): HostInfo {
  if (host.capabilities === null) return host;
  const { cpu: _, ...capabilities } = host.capabilities;
  return { ...host, capabilities };
}
