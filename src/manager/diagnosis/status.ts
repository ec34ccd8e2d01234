// The status of the cluster and of its hosts: joins what HA, the store and the upgrade know of each host.

import { hostSubject, type Subject } from '../../model/facts/subject.ts';
import { ruleSubjects } from '../../model/ha/rule-subjects.ts';
import { type VmId } from '../../model/ids.ts';
import { timingProfileOf } from '../../model/settings/timing-profile.ts';
import { type Warning } from '../../model/warnings.ts';
import { atOnce, collect, inOneStep, type Work } from '../../ports/slices.ts';
import { capacityTotals } from '../cluster/capacity/totals.ts';
import { hostAccess, stateOf } from '../data/ceph/storage-views.ts';
import { outlookOf } from '../data/disk/repairs.ts';
import type { ClusterStatus, HostInfo } from '../replies.ts';
import { addressStatus } from '../services/address/status.ts';
import type { VmInfo } from '../services/vm/info.ts';
import type { ManagerContext } from '../shared-context.ts';
import { unabridged } from './warnings/vms.ts';
import { clusterWarnings } from './warnings/warnings.ts';

/** The hosts out of reach on which the VM last ran, or which have a replica or a vote of it. */
export function causesOf({ self, storage, ha }: ManagerContext, vm: VmId): Subject[] {
  const reachable = storage.reachableHosts();
  const away = ha.hosts().filter(({ host }) => host !== self && !reachable.includes(host));
  // The wait list comes over the HA network, so it can name a VM that this host has not heard of.
  if (away.length === 0 || storage.vm(vm) === null) return [];
  const parts = storage
    .storedObjects(vm)
    .flatMap(({ components, votes }) => [...components, ...votes]);
  const used = [storage.vm(vm)?.lock.holder, ...parts.map(({ host }) => host)];
  return away.flatMap(({ host }) => (used.includes(host) ? hostSubject(host) : []));
}

function waiting(context: ManagerContext, only?: VmId): ClusterStatus['waiting'] {
  const { storage, ha } = context;
  const boundTo = ruleSubjects(storage);
  const all = ha.waiting().filter(({ vm }) => only === undefined || vm === only);
  return all.map((one) => {
    const view = storage.vm(one.vm);
    const details = () => ({
      ...(view && { subjects: boundTo(view) }),
      causes: causesOf(context, one.vm),
    });
    const named = { id: one.vm, name: one.name };
    return { ...one, causes: [], ...context.containment.attempt('the wait', details, named) };
  });
}

export function clusterSummary(
  context: ManagerContext,
  vms: readonly VmInfo[],
): Omit<ClusterStatus, 'warnings'> {
  const { self, ha, containment } = context;
  const all = context.reportedHosts();
  const profile = timingProfileOf(context.settings);
  const storages = [...context.settings.all('storage').keys()].flatMap(
    (name) =>
      containment.attempt(`storage ${name}`, () => ({
        name,
        state: stateOf(hostAccess(name, all)),
      })) ?? [],
  );
  const address = containment.attempt('the cluster address', () => addressStatus(context));
  const lostLinks = containment.attempt('the links of the sites', () => ha.lostLinks()) ?? [];
  const capacity = atOnce(
    containment.over('the capacity', { vms, hosts: all }, (some) =>
      inOneStep(() => capacityTotals(some.hosts, some.vms, context.isWitness)),
    ),
  );
  const paused = new Set(vms.flatMap(({ id, power }) => (power === 'paused' ? id : [])));
  return {
    cluster: context.cluster,
    answeredBy: self,
    master: ha.master(),
    ...(profile === 'default' ? {} : { timingProfile: profile }),
    ...(address && { clusterAddress: address }),
    accelerator: context.guests.accelerator,
    hosts: all,
    ...(lostLinks.length > 0 && { lostLinks }),
    vms: {
      total: vms.length,
      running: vms.filter((vm) => vm.power === 'running').length,
      ...(paused.size > 0 && { paused: paused.size }),
      protected: vms.filter((vm) => vm.protection.status === 'protected').length,
      degraded: vms.filter((vm) => vm.redundancy.state === 'degraded').length,
    },
    ...(capacity && { capacity }),
    waiting: waiting(context).map((one) => (paused.has(one.vm) ? { ...one, isPaused: true } : one)),
    migrations: ha.migrations.active(),
    ...(storages.length === 0 ? {} : { storages }),
  };
}

function* repairOutlook({ storage }: ManagerContext) {
  return outlookOf(yield* storage.repairs());
}

/** Run it with `inSlices`, so that other work runs in between, or with `atOnce`. */
export function* clusterStatus(
  context: ManagerContext,
  vms: readonly VmInfo[],
): Work<ClusterStatus> {
  const summary = clusterSummary(context, vms);
  const repair = yield* context.containment.whole('the repairs', repairOutlook(context));
  const status = repair?.disks ? { ...summary, repair } : summary;
  yield;
  const warnings = yield* clusterWarnings(context, status, vms, causesOf.bind(null, context));
  return { ...status, hosts: status.hosts.map(withoutCpu), warnings };
}

/** The warnings of the status that are about this VM. They take no pass over the other VMs' states. */
export function* warningsOfVm(context: ManagerContext, vm: VmInfo): Work<Warning[]> {
  const { self, ha } = context;
  const status = {
    answeredBy: self,
    master: ha.master(),
    hosts: context.reportedHosts(),
    waiting: waiting(context, vm.id),
    repair: outlookOf(context.storage.vmOutlooks()(vm.id)?.disks ?? []),
  };
  const all = yield* clusterWarnings(context, status, [vm], causesOf.bind(null, context), vm.id);
  return unabridged(all).filter(({ subjects }) => subjects.some(({ id }) => id === vm.id));
}

/** The warnings of the status that are about this host. `host` may be its own report, which is newer than its heartbeats. */
export function* warningsOfHost(context: ManagerContext, host: HostInfo): Work<Warning[]> {
  const hosts = context.reportedHosts().map((one) => (one.name === host.name ? host : one));
  const status = { answeredBy: context.self, master: context.ha.master(), hosts, waiting: [] };
  const vms = yield* collect(context.views.eachInfo());
  const all = yield* clusterWarnings(context, status, vms, () => []);
  const isOwn = ({ kind, name }: Subject) => kind === 'host' && name === host.name;
  return all.filter(({ subjects }) => subjects.some(isOwn));
}

/** The status is polled often, and the lists of CPU models and flags would be most of it. */
function withoutCpu(host: HostInfo): HostInfo {
  if (host.capabilities === null) return host;
  const { cpu: _, ...capabilities } = host.capabilities;
  return { ...host, capabilities };
}
