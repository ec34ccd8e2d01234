// What others see of VMs, objects and hosts. Each answer is put together when it is asked for, from the directory, the
// heartbeats and the disks that are open here.

import { mainDeviceName } from '../../model/device.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostKind } from '../../model/host.ts';
import type { HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import {
  type Blueprint,
  type Component,
  components,
  type DiskRecord,
  type Lock,
  type NamespaceRecord,
  votersOf,
} from '../../model/record.ts';
import { specOf, type VmSpec } from '../../model/vm/vm.ts';
import type {
  Accessibility,
  AccessScope,
  ComponentState,
  ComponentView,
  DeviceView,
  ObjectView,
  StorageHostView,
  VmView,
  VoteView,
} from '../api/storage.ts';
import { type Fill, fillOf, usualThresholds } from '../devices/fullness.ts';
import {
  classOf,
  type DeviceReport,
  devicesOf,
  deviceWith,
  nameOf,
  type StoreReport,
} from '../devices/report.ts';
import {
  dataHosts,
  accessible as isAccessible,
  objectAccessibility,
  type StoreReachable,
  vmAccessibility,
} from '../directory/accessibility.ts';
import type { AccessibleVms } from '../directory/accessible-vms.ts';
import type { Directory } from '../directory/directory.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';
import type { PlacementDevice, PlacementHost } from '../placement/placement.ts';
import { type Sites, sitesFor } from '../placement/sites.ts';
import type { StoreUsage } from '../placement/usage.ts';
import { complianceProblems } from './compliance.ts';
import { readDescriptor } from './disk-descriptor.ts';
import { detachedDisks } from './optional-disks.ts';
import type { ObjectResync } from './resync-progress.ts';
import { activeSpec } from './spec-change.ts';

export interface StoreMember {
  readonly host: HostId;
  readonly kind: HostKind;
  readonly site?: string | null;
}

/** From this many VMs on, looking at the stores of all hosts is cheaper than looking at the records of each VM. */
const manyVms = 16;

export interface Views {
  vm(record: NamespaceRecord): VmView;
  vms(): VmView[];
  objects(record: NamespaceRecord): ObjectView[];
  object(object: ObjectId): ObjectView | null;
  /** Returns a function that tells the accessibility of each of these VMs; it is meant to be called at once. */
  accessibilityAmong(
    records: readonly NamespaceRecord[],
    scope?: AccessScope,
  ): (record: NamespaceRecord) => Accessibility;
  /** The accessibility of these VMs, or of all. */
  accessibility(vms?: readonly VmId[], scope?: AccessScope): Map<VmId, Accessibility>;
  hosts(): StorageHostView[];
  /** Hosts on which objects could be placed now. */
  placementHosts(): PlacementHost[];
  /** Returns the VM's record in the directory; throws `unknown-vm`. */
  known(vm: VmId): NamespaceRecord;
}

/** A store is within reach if its host answers and reports it as a working device. */
export function storesWithinReach(heartbeats: Heartbeats): StoreReachable {
  return (host, store) => {
    const heard = heartbeats.heard(host);
    return (
      heard !== null &&
      heartbeats.isReachable(host) &&
      deviceWith(heard.store, store)?.problem === null
    );
  };
}

export function createViews(options: {
  readonly self: HostId;
  readonly directory: Directory;
  readonly heartbeats: Heartbeats;
  readonly reachable: StoreReachable;
  readonly accessibleVms: AccessibleVms;
  readonly members: () => readonly StoreMember[];
  readonly sites: Sites;
  readonly usage: (store: StoreId) => StoreUsage;
  /** What is being brought up to date of the object, on whichever host; null: nothing. */
  readonly resyncOf: (object: ObjectId) => ObjectResync | null;
}): Views {
  const { self, directory, heartbeats, reachable, accessibleVms } = options;

  const specs = new WeakMap<NamespaceRecord, VmSpec>();

  function readOnce(record: NamespaceRecord): VmSpec {
    let spec = specs.get(record);
    if (spec === undefined) {
      spec = specOf(record) as VmSpec;
      specs.set(record, spec);
    }
    return spec;
  }

  function accessibility(
    record: NamespaceRecord,
    answer = vmAccessibility(directory, record, reachable),
  ): Accessibility {
    // A caller that is told "not accessible" relies on being notified when that changes. So the index that notifies it
    // must have seen the VM as not accessible, too.
    const isUnseen = !answer.accessible && accessibleVms.get(record.vm)?.unmet === 0;
    if (isUnseen) accessibleVms.look();
    return answer;
  }

  function accessibilityAmong(
    records: readonly NamespaceRecord[],
    scope: AccessScope = 'vm',
  ): (record: NamespaceRecord) => Accessibility {
    if (scope === 'namespace') {
      return (record) => accessibility(record, objectAccessibility(record, reachable));
    }
    if (records.length < manyVms) return (record) => accessibility(record);
    accessibleVms.look();
    return (record) =>
      accessibleVms.get(record.vm)?.unmet === 0 ? isAccessible : accessibility(record);
  }

  function vmView(record: NamespaceRecord, accessible: Accessibility): VmView {
    const spec = readOnce(record);
    return {
      vm: record.vm,
      name: record.name,
      spec,
      activeSpec: activeSpec(record, spec),
      needs: record.needs ?? [],
      lifecycle: record.lifecycle,
      ...lockView(record.lock),
      accessible,
      dataHosts: dataHosts(disksOf(record)),
      revision: record.revision,
      detached: detachedDisks(record),
    };
  }

  function lockView(lock: Lock): Pick<VmView, 'lock' | 'repairedBy'> {
    if (lock.use !== 'repair') return { lock, repairedBy: null };
    return { lock: { holder: null, epoch: lock.epoch }, repairedBy: lock.holder };
  }

  function disksOf(record: NamespaceRecord): DiskRecord[] {
    return record.disks.flatMap((object) => directory.disk(object) ?? []);
  }

  /** Null: the store is within reach. `degraded`: it will not come back by itself. */
  function troubleOf(host: HostId, store: StoreId): 'absent' | 'degraded' | null {
    if (reachable(host, store)) return null;
    const heard = heartbeats.heard(host);
    if (heard === null) return 'absent';
    // What was lost before the host fell silent does not come back with it.
    const wasLost = deviceWith(heard.store, store)?.problem !== null;
    return heartbeats.isReachable(host) || wasLost ? 'degraded' : 'absent';
  }

  function stateOf(record: DiskRecord, component: Component): ComponentState {
    const trouble = troubleOf(component.host, component.store);
    if (trouble !== null) return trouble;
    if (record.inSync.includes(component.id)) return 'active';
    const isResynced = options.resyncOf(record.id)?.components.includes(component.id) === true;
    return isResynced ? 'resyncing' : 'stale';
  }

  /** Null if the host has no further devices. */
  function deviceName({ host, store }: Component): string | null {
    const report = heartbeats.heard(host)?.store;
    if (report?.devices === undefined) return null;
    const device = deviceWith(report, store);
    return device === null ? `${store}, which ${host} does not have now` : nameOf(device);
  }

  function deviceView(device: DeviceReport, report: StoreReport): DeviceView {
    return {
      store: device.id,
      name: nameOf(device),
      class: classOf(device),
      problem: device.problem,
      totalBytes: device.totalBytes,
      freeBytes: device.freeBytes,
      fill: fillOf(device, report.thresholds),
      latencyMs: device.latencyMs ?? null,
      components: device.id === null ? 0 : options.usage(device.id).components,
    };
  }

  function storageHostView({ host, site = null }: StoreMember): StorageHostView {
    const report = heartbeats.heard(host)?.store;
    const devices =
      report === undefined ? [] : devicesOf(report).map((one) => deviceView(one, report));
    const problem = report?.problem ?? null;
    const sum = (of: (device: DeviceView) => number) =>
      devices.reduce((total, device) => total + of(device), 0);
    return {
      host,
      reachable: heartbeats.isReachable(host),
      store: report === undefined ? 'unknown' : problem === null ? 'ok' : 'failed',
      ...(problem === null ? {} : { problem }),
      site,
      fill: fillOfAll(devices),
      totalBytes: sum(({ totalBytes }) => totalBytes),
      freeBytes: sum(({ freeBytes }) => freeBytes),
      components: sum(({ components }) => components),
      devices,
    };
  }

  function placementHost({ host, kind, site = null }: StoreMember): PlacementHost | null {
    const store = heartbeats.heard(host)?.store;
    if (store === undefined || store.id === null || store.problem !== null) return null;
    if (!heartbeats.isReachable(host)) return null;
    const { fullAtPercent } = store.thresholds ?? usualThresholds;
    const devices = devicesOf(store).flatMap((device): PlacementDevice[] => {
      const { id, problem } = device;
      if (id === null || problem !== null) return [];
      const what = { store: id, name: nameOf(device), class: classOf(device), fullAtPercent };
      return [{ ...what, ...options.usage(id), ...spaceOn(device) }];
    });
    const what = { host, kind, site, store: store.id, fullAtPercent };
    return { ...what, ...options.usage(store.id), ...spaceOn(store), devices };
  }

  function componentViews(
    tree: Blueprint,
    state: (component: Component) => ComponentState,
  ): ComponentView[] {
    return tree.mirrors.flatMap(({ stripes }, mirror) =>
      stripes.map((component, stripe) => ({
        component: component.id,
        host: component.host,
        mirror,
        stripe,
        state: state(component),
        device: deviceName(component),
      })),
    );
  }

  function treesOf(record: DiskRecord): Pick<ObjectView, 'components' | 'next'> {
    const filled = ({ host, store }: Component) => troubleOf(host, store) ?? 'resyncing';
    return {
      components: componentViews(record.blueprint, (one) => stateOf(record, one)),
      next: record.next === undefined ? [] : componentViews(record.next, filled),
    };
  }

  function resyncView(object: ObjectId): ObjectView['resync'] {
    const found = options.resyncOf(object);
    if (found === null) return null;
    const { bytesDone, bytesLeft, bytesPerSecond, secondsLeft } = found;
    return { bytesDone, bytesLeft, bytesPerSecond, secondsLeft };
  }

  function voteViews(record: NamespaceRecord | DiskRecord): VoteView[] {
    const withData = new Set(
      record.kind === 'disk' ? components(record.blueprint).map((one) => one.host) : [],
    );
    return votersOf(record).map(({ host, store }) => ({
      host,
      role: withData.has(host) ? 'data' : 'witness',
      state: troubleOf(host, store) ?? 'reachable',
    }));
  }

  function objectView(record: NamespaceRecord | DiskRecord): ObjectView {
    const accessible = objectAccessibility(record, reachable);
    const view = {
      object: record.id,
      vm: record.vm,
      kind: record.kind,
      name: record.name,
      sizeBytes: record.kind === 'disk' ? record.sizeBytes : 0,
      policy: record.policy,
      accessible,
      voters: record.voters.map((one) => one.host),
      nextVoters: (record.nextVoters ?? []).map((one) => one.host),
      ...(record.kind === 'disk' ? treesOf(record) : { components: [], next: [] }),
      votes: voteViews(record),
      inSync: record.kind === 'disk' ? record.inSync : [],
      resync: record.kind === 'disk' ? resyncView(record.id) : null,
    };
    const tree = record.kind === 'disk' ? record.blueprint : {};
    const sites = sitesFor(record, options.sites);
    return { ...view, problems: complianceProblems(view, tree, sites) };
  }

  /** The view of a disk whose record no host within reach has: all that is known comes from the namespace object. */
  function unknownDisk(of: NamespaceRecord, object: ObjectId): ObjectView {
    const { name, sizeBytes, policy, voters } = readDescriptor(of, object);
    const hosts = voters.map(({ host }) => host);
    const text = `its record is known to nobody within reach; it was on ${hosts.join(', ')}`;
    return {
      ...{ object, vm: of.vm, kind: 'disk', name, sizeBytes, policy },
      accessible: { accessible: false, object, hosts, text },
      ...{ components: [], next: [], inSync: [], resync: null },
      ...{ voters: hosts, nextVoters: [] },
      votes: voters.map(({ host, store }) => ({
        host,
        role: 'data',
        state: troubleOf(host, store) ?? 'reachable',
      })),
      problems: [`It is not accessible: ${text}`],
    };
  }

  function diskViews(of: NamespaceRecord): ObjectView[] {
    return of.disks.flatMap((object) => {
      const record = directory.disk(object);
      if (record !== null) return objectView(record);
      // A disk that is being made or removed has no record for a moment.
      return of.lifecycle === 'ready' && !directory.isDeleted(object)
        ? unknownDisk(of, object)
        : [];
    });
  }

  function accessibilityOfAll(
    vms: readonly VmId[] = directory.namespaces().map(({ vm }) => vm),
    scope?: AccessScope,
  ): Map<VmId, Accessibility> {
    const known = vms.flatMap((vm) => directory.namespace(vm) ?? []);
    const accessibilityOf = accessibilityAmong(known, scope);
    return new Map(
      vms.map((vm) => {
        const record = directory.namespace(vm);
        const text = `VM ${vm} is not known here`;
        if (record !== null) return [vm, accessibilityOf(record)];
        return [vm, { accessible: false, object: null, hosts: [], text }];
      }),
    );
  }

  return {
    accessibilityAmong,
    accessibility: accessibilityOfAll,
    vm: (record) => vmView(record, accessibility(record)),
    vms() {
      const records = directory.namespaces();
      const accessibilityOf = accessibilityAmong(records);
      return records.map((record) => vmView(record, accessibilityOf(record)));
    },
    objects: (record) => [objectView(record), ...diskViews(record)],
    object(object) {
      const record = directory.get(object)?.record;
      return record?.kind === 'namespace' || record?.kind === 'disk' ? objectView(record) : null;
    },
    hosts: () => options.members().map(storageHostView),
    placementHosts: () => options.members().flatMap((member) => placementHost(member) ?? []),
    known(vm) {
      const record = directory.namespace(vm);
      if (record === null)
        throw new HoldfastError('unknown-vm', `VM ${vm} is not known on ${self}`);
      return record;
    },
  };
}

/** The fill state of a host: `full` if all its devices are, `nearFull` if any is no longer `ok`. */
function fillOfAll(devices: readonly DeviceView[]): Fill {
  const used = devices.filter(({ problem, name }) => problem === null || name === mainDeviceName);
  if (used.length > 0 && used.every(({ fill }) => fill === 'full')) return 'full';
  return used.every(({ fill }) => fill === 'ok') ? 'ok' : 'nearFull';
}

function spaceOn({ freeBytes, totalBytes, awaitedBytes = 0 }: DeviceReport) {
  return { freeBytes, totalBytes, awaitedBytes };
}
