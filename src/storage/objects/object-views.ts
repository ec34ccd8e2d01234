// Objects with the state of their components and votes, for status output. Each answer is built on request from the
// directory, the heartbeats and the progress reports of resyncs.

import { isRetiredPartial, namedComponents, placedPartials } from '../../model/disk-copies.ts';
import type { HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { recordName } from '../../model/names.ts';
import {
  type Blueprint,
  type Component,
  components,
  type DiskRecord,
  type NamespaceRecord,
  type PlacedComponent,
  placedComponents,
  settledMirrors,
  stripeMoveOf,
  votersOf,
} from '../../model/record.ts';
import { chainOf } from '../../model/snapshots/chain.ts';
import {
  isInBin,
  keptName,
  keptSpare,
  neededDisks,
  neededSpares,
  storedName,
} from '../../model/storage/kept-spares.ts';
import { isBinned } from '../../model/storage/recycle-bin.ts';
import { hardDisks, isObjectDisk, specOf } from '../../model/vm/vm.ts';
import { filterOf, type Work } from '../../ports/slices.ts';
import type {
  ComponentState,
  ComponentView,
  ConversionView,
  DamagedDisk,
  ObjectView,
  VoteView,
} from '../api/inventory.ts';
import { deviceWith, nameOf } from '../devices/report.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import { listedVm } from '../directory/directory.ts';
import { sitesFor } from '../placement/sites.ts';
import { complianceProblems } from './compliance.ts';
import { conversionView } from './conversion-view.ts';
import { readDescriptor } from './disk-descriptor.ts';
import { guestPlaces } from './guest-places.ts';
import type { ObjectResync } from './messages.ts';
import type { ObjectParts } from './parts.ts';

interface ObjectViewsOptions
  extends Pick<ObjectParts, 'directory' | 'heartbeats' | 'isReachable' | 'sites'> {
  /** The object's resync, on whichever host; null: there is none. */
  readonly resyncOf: (object: ObjectId) => ObjectResync | null;
}

export class ObjectViews {
  readonly #options: ObjectViewsOptions;

  constructor(options: ObjectViewsOptions) {
    this.#options = options;
  }

  object(object: ObjectId): ObjectView | null {
    const record = this.#options.directory.get(object)?.record;
    if (record === undefined || record.kind === 'tombstone') return null;
    return isBinned(this.#options.directory.namespace(record.vm)) ? null : this.#view(record);
  }

  evenInBin(object: ObjectId): ObjectView | null {
    const record = this.#options.directory.get(object)?.record;
    return record === undefined || record.kind === 'tombstone' ? null : this.#view(record);
  }

  /** The namespace object first, then the disks. */
  ofVm(namespace: NamespaceRecord): ObjectView[] {
    const { directory } = this.#options;
    const disks = namespace.disks.flatMap((object) => {
      const record = directory.disk(object);
      if (record !== null) return this.#view(record);
      // A disk that is being created or removed has no record for a moment.
      const isMissing = namespace.lifecycle === 'ready' && !directory.isDeleted(object);
      return isMissing
        ? this.#missingDisk(namespace, object, readDescriptor(namespace, object))
        : [];
    });
    return [this.#view(namespace), ...disks];
  }

  /** The VM's objects as in `ofVm`, followed by its kept spares outside the recycle bin. */
  storedOf(namespace: NamespaceRecord): ObjectView[] {
    const { directory } = this.#options;
    const kept = neededSpares(namespace).flatMap((spare) => {
      const { disk, object } = spare;
      const record = directory.disk(object.id);
      if (record !== null) return this.#view(record);
      if (!isObjectDisk(disk) || directory.isDeleted(object.id)) return [];
      return this.#missingDisk(namespace, object.id, { ...disk, ...object, name: keptName(spare) });
    });
    return [...this.ofVm(namespace), ...kept];
  }

  vmsStoredOn(hosts: readonly HostId[], among?: readonly VmId[]): Work<VmId[]> {
    const { directory } = this.#options;
    const isThere = ({ host }: { readonly host: HostId }): boolean => hosts.includes(host);
    const mayBeThere = (object: ObjectId): boolean => {
      const disk = directory.disk(object);
      return disk === null || votersOf(disk).some(isThere) || namedComponents(disk).some(isThere);
    };
    return filterOf(among ?? directory.vmIds(), (id) => {
      const vm = listedVm(directory, id);
      return vm !== null && (votersOf(vm).some(isThere) || neededDisks(vm).some(mayBeThere));
    });
  }

  damagedDisks(): DamagedDisk[] {
    const { directory, isReachable } = this.#options;
    const disks: DamagedDisk[] = [];
    for (const { record } of directory.entries()) {
      if (record.kind !== 'disk' || record.unreadable === undefined) continue;
      const { bytes, stores } = record.unreadable;
      const vm = directory.namespace(record.vm);
      if (isInBin(vm, record.id)) continue;
      const disk = vm === null ? record.id : `${recordName(vm.name)}/${storedName(vm, record)}`;
      const canBeOpened = objectAccessibility(record, isReachable).accessible;
      const isHere = ({ host, store }: Component): boolean => isReachable(host, store);
      const retired = (record.retired ?? []).filter((one) => !isRetiredPartial(one));
      const partials = placedPartials(record);
      const usable = (some: readonly Component[]): HostId[] =>
        bytes < record.sizeBytes ? some.filter(isHere).map(({ host }) => host) : [];
      const away = namedComponents(record, ['target']).filter((one) => !isHere(one));
      disks.push({
        awayHosts: away.map(({ host }) => host),
        retiredHosts: usable(retired),
        partialHosts: usable(partials),
        vm: record.vm,
        disk,
        bytes,
        stores,
        canBeOpened,
        isSpare: vm !== null && keptSpare(vm, record.id) !== undefined,
        inGuest: guestPlaces(record, vm),
      });
    }
    return disks.sort((a, b) => (a.disk < b.disk ? -1 : 1));
  }

  conversion(): ConversionView {
    return conversionView({
      ...this.#options,
      stateOf: (record, component) => this.#stateOf(record, component),
    });
  }

  #view(record: NamespaceRecord | DiskRecord): ObjectView {
    const unreadable = record.kind === 'disk' ? record.unreadable : undefined;
    const acceptingFrom = record.kind === 'disk' ? record.acceptFrom : undefined;
    const owner = record.kind === 'disk' ? this.#options.directory.namespace(record.vm) : null;
    const view = {
      object: record.id,
      vm: record.vm,
      kind: record.kind,
      name: owner === null ? record.name : storedName(owner, record),
      sizeBytes: record.kind === 'disk' ? record.sizeBytes : 0,
      policy: record.policy,
      accessible: objectAccessibility(record, this.#options.isReachable),
      voters: record.voters.map((one) => one.host),
      nextVoters: (record.nextVoters ?? []).map((one) => one.host),
      ...(record.retreat && { homeVoters: record.retreat.home.map((one) => one.host) }),
      ...(record.kind === 'disk' ? this.#layouts(record) : { components: [], next: [] }),
      votes: this.#votes(record),
      inSync: record.kind === 'disk' ? record.inSync : [],
      resync: record.kind === 'disk' ? this.#resync(record.id) : null,
      unreadableBytes: unreadable?.bytes ?? 0,
      unreadableRanges: unreadable?.ranges.map(([offset, length]) => ({ offset, length })) ?? [],
      ...(record.kind === 'disk' &&
        unreadable && {
          unreadableInGuest: guestPlaces(record, this.#options.directory.namespace(record.vm)),
        }),
      ...(acceptingFrom !== undefined && { acceptingFrom }),
    };
    const layout = record.kind === 'disk' ? record.blueprint : {};
    const sites = sitesFor(record, this.#options.sites);
    const full = record.kind === 'disk' ? this.#hostsWithoutSpace(record) : [];
    // The namespace object does not follow the policies of kept spares.
    const votings = { own: record, ofVm: owner?.disks.includes(record.id) ? owner : null };
    return { ...view, problems: complianceProblems(view, layout, votings, sites, full) };
  }

  /** If a client writes to the disk: the hosts of each stripe whose in-sync replicas have no space left. */
  #hostsWithoutSpace({ id: object, vm, name, blueprint, inSync }: DiskRecord): HostId[] {
    const { directory, heartbeats, isReachable } = this.#options;
    const isFull = ({ host, store }: Component): boolean => {
      const report = heartbeats.lastFrom(host)?.store;
      const device = report && deviceWith(report, store);
      const freeBytes = device?.isCapped ? device.unusedBytes : device?.freeBytes;
      return (freeBytes ?? Infinity) - (device?.binBytes ?? 0) < limits.regionBytes;
    };
    if (blueprint.thick === true || !components(blueprint).some(isFull)) return [];
    const namespace = directory.namespace(vm);
    if (!namespace?.lock.holder || namespace.lock.use === 'repair') return [];
    if (keptSpare(namespace, object) !== undefined) return [];
    const { disks = [] } = specOf(namespace);
    if (!hardDisks(disks).some((one) => chainOf({ disks }, one.name).at(-1) === name)) return [];
    const serving = placedComponents(blueprint).filter(
      ({ id, host, store }) => inSync.includes(id) && isReachable(host, store),
    );
    const waits = ({ stripe }: PlacedComponent): boolean =>
      serving.every((one) => one.stripe !== stripe || isFull(one));
    return [...new Set(serving.filter(waits).map(({ host }) => host))];
  }

  /** The view of a disk whose record no reachable host has: all that is known comes from the namespace object. */
  #missingDisk(
    of: NamespaceRecord,
    object: ObjectId,
    {
      name,
      sizeBytes,
      policy,
      voters,
    }: Pick<DiskRecord, 'name' | 'sizeBytes' | 'policy' | 'voters'>,
  ): ObjectView {
    const hosts = voters.map(({ host }) => host);
    const text = `no reachable host has its record; it was on ${hosts.join(', ')}`;
    return {
      object,
      vm: of.vm,
      kind: 'disk',
      name,
      sizeBytes,
      policy,
      accessible: { accessible: false, object, hosts, text },
      components: [],
      next: [],
      inSync: [],
      resync: null,
      unreadableBytes: 0,
      unreadableRanges: [],
      voters: hosts,
      nextVoters: [],
      votes: voters.map(({ host, store }) => ({
        host,
        role: 'data',
        state: this.#outageOf(host, store) ?? 'reachable',
      })),
      problems: [`It is not accessible: ${text}`],
    };
  }

  #layouts(record: DiskRecord): Pick<ObjectView, 'components' | 'next' | 'retired' | 'partials'> {
    const retired = record.retired?.map((one) => ({
      component: one.id,
      host: one.host,
      stripe: one.stripe,
      device: this.#deviceName(one),
      reachable: this.#options.isReachable(one.host, one.store),
      ...(isRetiredPartial(one) && { partial: true as const }),
    }));
    const partials = record.partials?.map((one) => {
      const base = namedComponents(record).find(({ id }) => id === one.base) ?? one;
      const isBaseLost = this.#outageOf(base.host, base.store) === 'degraded';
      const unusable = one.refusal ? ('refused' as const) : ('incomplete' as const);
      const state = one.isComplete ? ('active' as const) : unusable;
      return {
        component: one.id,
        host: one.host,
        stripe: one.stripe,
        device: this.#deviceName(one),
        baseHost: base.host,
        state: isBaseLost ? ('degraded' as const) : (this.#outageOf(one.host, one.store) ?? state),
      };
    });
    const targetState = ({ host, store }: Component) => this.#outageOf(host, store) ?? 'resyncing';
    return {
      components: this.#components(record.blueprint, (one) => this.#stateOf(record, one)),
      next: record.next === undefined ? [] : this.#components(record.next, targetState),
      ...(retired && { retired }),
      ...(partials && { partials }),
    };
  }

  #components(
    layout: Blueprint,
    stateOf: (component: Component) => ComponentState,
  ): ComponentView[] {
    const move = stripeMoveOf(layout);
    const withSuccessor = (one: Component) => (one.id === move?.from.id ? [one, move.to] : [one]);
    return settledMirrors(layout).flatMap(({ stripes }, mirror) =>
      stripes.flatMap((one, stripe) =>
        withSuccessor(one).map((component) => ({
          component: component.id,
          host: component.host,
          mirror,
          stripe,
          state: stateOf(component),
          device: this.#deviceName(component),
        })),
      ),
    );
  }

  #stateOf(record: DiskRecord, component: Component): ComponentState {
    const outage = this.#outageOf(component.host, component.store);
    if (outage !== null) return outage;
    if (record.inSync.includes(component.id)) return 'active';
    const resync = this.#options.resyncOf(record.id);
    return resync?.components.includes(component.id) === true ? 'resyncing' : 'stale';
  }

  /** Null: the store is reachable. `degraded`: it will not come back by itself. */
  #outageOf(host: HostId, store: StoreId): 'absent' | 'degraded' | null {
    const { heartbeats, isReachable } = this.#options;
    if (isReachable(host, store)) return null;
    const last = heartbeats.lastFrom(host);
    if (last === null) return 'absent';
    // A device that failed before its host stopped responding does not come back with the host.
    const wasLost = deviceWith(last.store, store)?.problem !== null;
    return heartbeats.isReachable(host) || wasLost ? 'degraded' : 'absent';
  }

  /** The name of the component's device. Null if the host has only its main device. */
  #deviceName({ host, store }: Component): string | null {
    const report = this.#options.heartbeats.lastFrom(host)?.store;
    if (report?.devices === undefined) return null;
    const device = deviceWith(report, store);
    return device === null ? `${store}, which ${host} does not have now` : nameOf(device);
  }

  #votes(record: NamespaceRecord | DiskRecord): VoteView[] {
    const withData = new Set(
      record.kind === 'disk' ? components(record.blueprint).map((one) => one.host) : [],
    );
    return votersOf(record).map(({ host, store }) => ({
      host,
      role: withData.has(host) ? 'data' : 'witness',
      state: this.#outageOf(host, store) ?? 'reachable',
    }));
  }

  #resync(object: ObjectId): ObjectView['resync'] {
    const found = this.#options.resyncOf(object);
    if (found === null) return null;
    const { bytesDone, bytesLeft, bytesPerSecond, secondsLeft, isEstimating = false } = found;
    return { bytesDone, bytesLeft, bytesPerSecond, secondsLeft, isEstimating };
  }
}
