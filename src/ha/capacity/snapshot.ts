// A snapshot of the cluster as one host knows it: the input of what-if, admission control and balancing.

import {
  type Footprint,
  footprintOf,
  freed,
  hypervisorOf,
  type Sizing,
  sizingOf,
} from '../../model/ha/footprint.ts';
import {
  haService,
  protectionKey,
  readProtection,
  restartFacts,
} from '../../model/ha/protection.ts';
import { type HostSites, noSites } from '../../model/host-sites.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import {
  added,
  asksForDevices,
  grantedOf,
  type PoolCounts,
} from '../../model/passthrough/counts.ts';
import { append } from '../../model/primitives/multimap.ts';
import type { Quorum } from '../../model/redundancy.ts';
import { needsAdminText } from '../../model/storage/path-writers.ts';
import { forEachOf, type Work } from '../../ports/slices.ts';
import { diskWithoutLock } from '../../storage/api/path-writer-lists.ts';
import type {
  StorageCatalog,
  StorageMetadata,
  StorageRedundancy,
  VmView,
} from '../../storage/api/storage.ts';
import type { HaHostView, RunningVm } from '../api.ts';
import type { FenceAgents } from '../fence-agents/fence-agents.ts';
import {
  lessMemory,
  lessWishes,
  placeable,
  type Taken,
  type Target,
} from '../placement/placement.ts';
import type { MissingVm } from '../placement/restarts.ts';

/** Its needs are those of its next start. */
export interface SnapshotVm extends MissingVm {
  /** Null: it runs on no host that this one knows. */
  readonly host: HostId | null;
  /** The memory that it takes of that host, with QEMU's own. */
  readonly used: Footprint;
  /** Its guest asks for PCI or USB devices, so it cannot migrate. */
  readonly isImmovable?: true;
  /** Its guest is killed, not paused, when its lease lapses. */
  readonly endsAtDeadline?: true;
  /** Why its restart would wait for an admin if its host failed. */
  readonly needsAdmin?: string;
  /** Why no other host is expected to have one of its disks at paths. */
  readonly lacksDisk?: string;
  readonly migratingTo?: HostId | undefined;
  /** HA keeps it running. Without a host, it waits for its restart. */
  readonly isProtected: boolean;
  readonly quorums: readonly Quorum[];
}

export interface Snapshot {
  readonly targets: readonly Target[];
  /** VMs that are off are included only if their rules bind others: by a `together` group, or by `separateBy`. */
  readonly vms: readonly SnapshotVm[];
  /** Absent: no host has a site. */
  readonly sites?: HostSites;
}

export interface SnapshotSource {
  readonly storage: Pick<StorageCatalog, 'vmIds' | 'vm'> &
    Pick<StorageMetadata, 'getMetadata'> &
    Pick<StorageRedundancy, 'quorums'>;
  readonly hosts: readonly Pick<HaHostView, 'host' | 'running'>[];
  readonly targets: readonly Target[];
  readonly sites?: HostSites;
  /** Absent: what a restart would need of an admin is left out. */
  readonly fenceAgents?: Pick<FenceAgents, 'has' | 'works'>;
  /** Starts that are under way, with their hosts. They count as running. */
  readonly starts?: ReadonlyMap<VmId, HostId>;
}

export function* takeSnapshot(source: SnapshotSource): Work<Snapshot> {
  const { storage, hosts, starts, fenceAgents, sites = noSites } = source;
  const members = new Set<string>(hosts.map(({ host }) => host));
  const cluster = {
    has: (host: string) => members.has(host),
    hostsIn: (site: string) => sites.hostsIn(site),
  };
  const reports = new Map<VmId, { readonly host: HostId; readonly row: RunningVm }>();
  for (const { host, running } of hosts) {
    for (const row of running) {
      if (row.epoch >= (reports.get(row.vm)?.row.epoch ?? 0)) reports.set(row.vm, { host, row });
    }
    yield;
  }
  const vms: SnapshotVm[] = [];
  const hypervisor = hypervisorOf(source.targets);
  const unlisted: Taken[] = [];
  const wishing = new Map<HostId | null, Sizing[]>();
  yield* forEachOf(storage.vmIds(), (vm) => {
    const view = storage.vm(vm);
    if (view?.lifecycle !== 'ready') return;
    const report = reports.get(vm);
    const host = report?.host ?? starts?.get(vm) ?? null;
    const isProtected = view.spec.protected && (host !== null || awaitsRestart(storage, view));
    if (host === null && !isProtected && (view.spec.together ?? view.spec.separateBy) === undefined)
      return;
    const used = footprintOf([report?.row ?? view.spec], hypervisor);
    if (report === undefined) unlisted.push([host, used]);
    const isImmovable = asksForDevices(report?.row ?? view.spec);
    if (report === undefined && isImmovable) append(wishing, host, view.spec);
    const unlocked = host && fenceAgents && diskWithoutLock(storage, vm, view.spec, host);
    const lacksAgent = unlocked && !fenceAgents.works(host);
    const lacksDisk = report?.row.pathProblem ?? report?.row.unsharedPath;
    vms.push({
      vm,
      host,
      used,
      ...(isImmovable && { isImmovable }),
      ...(report?.row.endsAtDeadline && { endsAtDeadline: true }),
      ...(lacksAgent && { needsAdmin: needsAdminText(unlocked, host, fenceAgents.has(host)) }),
      ...(lacksDisk !== undefined && { lacksDisk }),
      migratingTo: report?.row.migratingTo,
      isProtected,
      dataHosts: view.dataHosts,
      quorums: storage.quorums(vm),
      ...placeable(restartFacts(view.spec, view.needs), cluster),
    });
  });
  const targets = lessMemory(source.targets, unlisted);
  return { targets: targets.map((it) => lessWishes(it, wishing.get(it.host) ?? [])), vms, sites };
}

function awaitsRestart(storage: SnapshotSource['storage'], { vm }: VmView): boolean {
  const [state] = storage.getMetadata(haService, protectionKey, [vm]).values;
  return readProtection(state?.value)?.protected === true;
}

/** The snapshot with these VMs on other hosts. */
export function relocated(snapshot: Snapshot, hosts: ReadonlyMap<VmId, HostId>): Snapshot {
  const taken: Taken[] = [];
  const vms = snapshot.vms.map((one) => {
    const host = hosts.get(one.vm);
    if (host === undefined) return one;
    taken.push([one.host, freed(one.used)], [host, one.used]);
    return { ...one, host };
  });
  return { ...snapshot, targets: lessMemory(snapshot.targets, taken), vms };
}

/** The snapshot after a running VM has grown to this size. */
export function grown(snapshot: Snapshot, vm: VmId, size: Sizing): Snapshot {
  const memory = footprintOf([size], hypervisorOf(snapshot.targets));
  const taken: Taken[] = [];
  const vms = snapshot.vms.map((one) => {
    if (one.vm !== vm || one.host === null) return one;
    const used = { ...memory, devices: one.used.devices };
    if (used.bytes > one.used.bytes) taken.push([one.host, freed(one.used)], [one.host, used]);
    return { ...one, ...sizingOf(size), used };
  });
  return { ...snapshot, targets: lessMemory(snapshot.targets, taken), vms };
}

/** The snapshot after a running VM has got these USB requests, for which it takes the `more` devices that its host has free. */
export function withUsb(
  snapshot: Snapshot,
  vm: VmId,
  usb: readonly string[],
  more: PoolCounts,
): Snapshot {
  const host = snapshot.vms.find((one) => one.vm === vm)?.host;
  const targets = snapshot.targets.map((it) =>
    it.host === host
      ? { ...it, freeDevices: added(it.freeDevices, grantedOf(it.freeDevices, more), -1) }
      : it,
  );
  return {
    ...snapshot,
    targets,
    vms: snapshot.vms.map((one) => (one.vm === vm ? { ...one, usb } : one)),
  };
}

/** Equal for two snapshots only if the same failures have the same outcomes in both. */
export function* fingerprint({ targets, vms, sites = noSites }: Snapshot): Work<string[]> {
  const parts = [JSON.stringify(sites.names.map((site) => [site, sites.membersOf(site)]))];
  for (const { running: _, ...target } of targets) parts.push(JSON.stringify(target));
  yield* forEachOf(vms, (vm) => parts.push(JSON.stringify(vm)));
  return parts;
}
