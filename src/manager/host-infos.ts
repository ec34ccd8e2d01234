// The hosts as users see them.

import type { HaHostView } from '../ha/api.ts';
import { isDown } from '../model/monitoring/split.ts';
import type { RunningVm } from '../runner/api.ts';
import type { StorageHostView } from '../storage/api/storage.ts';
import { byName } from './name-order.ts';
import type { HostInfo } from './replies.ts';
import type { Containment } from './services/containment.ts';
import type { VmContext } from './services/vm/context.ts';
import { staleGuests } from './services/vm/stale-guests.ts';

/** With `containment`, for a report: of a host whose description throws, only its name and state remain. */
export function hostInfos(context: VmContext, containment?: Containment): HostInfo[] {
  const { storage, ha } = context;
  const stores = new Map(storage.hosts().map((store) => [store.host, store]));
  const all = ha.hosts();
  const stale = staleGuests(all);
  const graces = storage.graces();
  const infos = all.map((known) => {
    const described = () => hostInfo(context, known, stores.get(known.host), stale);
    const info = containment
      ? (containment.attempt('the state', described, { name: known.host }) ??
        bareInfo(known, stores.get(known.host)))
      : described();
    const grace = graces.get(known.host);
    return grace && isDown(info) ? { ...info, grace: { leftMs: grace.leftMs } } : info;
  });
  return infos.sort(byName);
}

const storageStateOf = (store: StorageHostView | undefined): HostInfo['storage'] =>
  store?.store === 'failed' ? 'failed' : store?.reachable === true ? 'reachable' : 'unreachable';

function bareInfo({ host, state }: HaHostView, store: StorageHostView | undefined): HostInfo {
  return {
    ...{ name: host, state, storage: storageStateOf(store), problem: 'it cannot be reported' },
    ...{ version: null, drain: null, quarantine: null, clockOffsetMs: null, site: null },
    ...{ capabilities: null, maintenance: false, hasLostStorageLink: false, diskFill: 'ok' },
    ...{ vms: 0, cpus: 0, memoryBytes: 0, diskTotalBytes: 0, diskFreeBytes: 0 },
    ...{ blackHoles: [], detours: [], devices: [] },
  };
}

function hostInfo(
  context: VmContext,
  known: HaHostView,
  store: StorageHostView | undefined,
  stale: ReadonlySet<RunningVm>,
): HostInfo {
  const { self, runner } = context;
  const hasLeft = known.host === self && runner.hasLeft;
  return {
    name: known.host,
    version: context.upgrade.versionOf(known.host),
    state: known.state,
    storage: storageStateOf(store),
    problem: hasLeft ? 'it was removed from the cluster' : (store?.problem ?? null),
    maintenance: context.settings.get('maintenance', known.host) !== null,
    drain: known.drain ?? null,
    quarantine: known.link?.quarantine ?? null,
    blackHoles: known.link?.blackHoles ?? [],
    detours: known.link?.detours ?? [],
    hasLostStorageLink: known.link?.hasLostLink === true,
    clockOffsetMs: known.clockOffsetMs ?? null,
    ...(hasLeft && { isRemoved: true }),
    ...(known.isBeyondLostLink && { isBeyondLostLink: true }),
    ...(context.isWitness(known.host) && { isWitness: true }),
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
