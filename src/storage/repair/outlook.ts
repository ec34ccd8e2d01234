// The disks that lack a replica, each with the progress of its repair or with what that waits for. Any host can tell,
// from the records, the heartbeats and the reports of the disks' writers. This is for status output only.

import type { HostId, ObjectId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import { append } from '../../model/primitives/multimap.ts';
import {
  type Component,
  components,
  type DiskRecord,
  type NamespaceRecord,
} from '../../model/record.ts';
import { namesText } from '../../model/text/names-text.ts';
import { diskName } from '../../model/vm/vm.ts';
import { flatMapOf, type Work } from '../../ports/slices.ts';
import type { DiskRepair, RepairWait } from '../api/inventory.ts';
import { objectAccessibility, type StoreReachable } from '../directory/accessibility.ts';
import type { Directory } from '../directory/directory.ts';
import { stripeMargins } from '../directory/redundancy.ts';
import type { HostViews } from '../objects/host-views.ts';
import type { RepairObstacles } from '../objects/repair-obstacles.ts';
import type { ResyncReports } from '../objects/resync-progress.ts';
import { availableBytesOn, devicesAt, type PlacementHost } from '../placement/offers.ts';
import type { Absence } from './absence.ts';
import { firstReachableVoter, isProtected } from './idle-vms.ts';

interface Sources {
  readonly directory: Directory;
  readonly isReachable: StoreReachable;
  readonly hostViews: HostViews;
  readonly absence: Absence;
  readonly resyncReports: ResyncReports;
  readonly obstacles: RepairObstacles;
}

interface View extends Sources {
  /** Those that could take a replica. */
  readonly hosts: readonly PlacementHost[];
  /** The names of the stopped VMs that each host is repairing. */
  readonly inRepair: ReadonlyMap<HostId | null, readonly string[]>;
}

export function repairOutlook(sources: Sources): Work<DiskRepair[]> {
  const hosts = sources.hostViews
    .placementHosts()
    .filter((one) => one.kind === 'full' && devicesAt(one).length > 0);
  const vms = [...sources.directory.namespaces()];
  const inRepair = new Map<HostId | null, string[]>();
  for (const { lock, name } of vms) if (lock.use === 'repair') append(inRepair, lock.holder, name);
  const view = { ...sources, hosts, inRepair };
  return flatMapOf(vms, (vm) =>
    vm.lifecycle === 'ready' ? vm.disks.flatMap((object) => repairOf(view, vm, object) ?? []) : [],
  );
}

function repairOf(view: View, vm: NamespaceRecord, object: ObjectId): DiskRepair | null {
  const { directory, isReachable } = view;
  const record = directory.disk(object);
  const stripes = record === null ? [] : stripeMargins(record, isReachable);
  const holders = stripes.sort((a, b) => a.spare - b.spare)[0]?.hosts ?? [];
  if (record === null ? directory.isDeleted(object) : holders.length >= replicaCount(record.policy))
    return null;
  const isUsable = record !== null && objectAccessibility(record, isReachable).accessible;
  return {
    disk: `${vm.name}/${record?.name ?? diskName(vm, object)}`,
    copies: holders.length,
    writer: vm.lock.holder,
    progress: view.resyncReports.of(object),
    wait: isUsable ? waitOf(view, vm, record, holders) : { reason: 'inaccessible' },
  };
}

/** Null: all that the disk lacks is being copied. */
function waitOf(
  view: View,
  vm: NamespaceRecord,
  record: DiskRecord,
  holders: readonly HostId[],
): RepairWait | null {
  const { isReachable, hosts, absence } = view;
  const wanted = replicaCount(record.policy);
  const filled = view.resyncReports.of(record.id)?.components ?? [];
  const isAway = ({ host, store }: Component): boolean => !isReachable(host, store);
  const isCovered = (one: Component): boolean =>
    !isAway(one) && (record.inSync.includes(one.id) || filled.includes(one.id));
  const covered = [record.blueprint, record.next].map(
    (layout) => layout?.mirrors.filter(({ stripes }) => stripes.every(isCovered)).length ?? 0,
  );
  if (filled.length > 0 && Math.max(...covered) >= wanted) return null;

  const all = components(record.blueprint);
  const able = [...hosts, ...all.filter((one) => !isAway(one))].map(({ host }) => host);
  if (new Set([...holders, ...able]).size < wanted) return { reason: 'host' };
  const lacking = all.filter((one) => !isCovered(one));
  const devices = hosts.flatMap(devicesAt);
  for (const { host, store } of lacking) {
    const device = devices.find((one) => one.store === store);
    if (device !== undefined && availableBytesOn(device) <= 0)
      return { reason: 'space', detail: `the device ${device.name} of ${host} is full` };
  }
  const obstacle = view.obstacles.of(record.id);
  if (obstacle !== null)
    return { reason: obstacle.isSpace ? 'space' : 'fault', detail: obstacle.text };
  const delayMs = Math.max(
    0,
    ...lacking.filter(isAway).map(({ host, store }) => absence.goneInMs(host, store)),
  );
  return delayMs > 0
    ? { reason: 'delay', delayMs }
    : { reason: 'turn', detail: turnText(view, vm) };
}

function turnText({ isReachable, inRepair }: View, vm: NamespaceRecord): string {
  const { holder } = vm.lock;
  if (holder !== null) return `${holder} has the VM's lock, and has not begun the copy`;
  if (isProtected(vm)) return 'the VM is left to HA until it starts or the repair delay is over';
  const host = firstReachableVoter(vm, isReachable);
  if (host === null) return 'no voter of the VM is reachable';
  const others = inRepair.get(host);
  return others === undefined
    ? `${host} has yet to begin its next attempt`
    : `${host} is repairing ${namesText(others, 3)}`;
}
