// An incremental index of the accessible VMs, for callers that ask about all of them. It is updated record by record
// and host by host, so that a host that comes or goes does not cost a check of each VM.
//
// A VM is accessible when all its *needs* are met. A need says how many of certain stores must be reachable: a majority
// of a group of voters, or one of the in-sync replicas of a stripe. Equal needs are one object, which knows its VMs. So
// the number of needs grows with the ways to choose hosts, not with the VMs. A store that comes or goes changes some
// needs, and only the VMs of those are touched.
//
// accessibility.ts defines what makes a VM accessible, and gives the reasons, too. This file has the same answer in
// another form, and accessible-vms.property.test.ts checks that both agree.

import { mergeablePair } from '../../model/disk-copies.ts';
import type { HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import { sameJson } from '../../model/json.ts';
import {
  type Component,
  type DiskRecord,
  groupsOf,
  majority,
  type NamespaceRecord,
  type ObjectRecord,
} from '../../model/record.ts';
import { isBinned } from '../../model/storage/recycle-bin.ts';
import type { AccessScope } from '../api/storage.ts';
import type { StoreReachable } from './accessibility.ts';
import { type Directory, listedVm } from './directory.ts';

export interface IndexedVm {
  readonly vm: VmId;
  /** VMs in this order are in the order of `directory.namespaces()`. */
  readonly order: number;
  /** Number of the VM's needs that were not met at the last refresh; 0 if it is accessible. */
  readonly unmet: number;
}

type OnStore = Pick<Component, 'host' | 'store'>;

/** A store of a host that voters or replicas are on. */
interface Place {
  readonly number: number;
  readonly host: HostId;
  readonly store: StoreId;
  isReachable: boolean;
  readonly needs: Set<Need>;
}

interface Need {
  readonly key: string;
  readonly places: readonly Place[];
  readonly atLeast: number;
  isMet: boolean;
  readonly vms: Set<Entry>;
}

interface Entry extends IndexedVm {
  needs: readonly Need[];
  unmet: number;
  /** Whether the VM was reported as newly accessible and has been accessible ever since. */
  isKnown: boolean;
  isTouched: boolean;
}

export class AccessibleVms {
  readonly #directory: Directory;
  readonly #reachable: StoreReachable;
  readonly #scope: AccessScope;
  readonly #vms = new Map<VmId, Entry>();
  readonly #needs = new Map<string, Need>();
  readonly #places = new Map<HostId, Map<StoreId, Place>>();
  readonly #listeners: (() => void)[] = [];
  readonly #metListeners: (() => void)[] = [];
  /** VMs that became accessible or inaccessible since the last `takeNewlyAccessible`. */
  #touched: Entry[] = [];
  #nextOrder = 0;
  #nextPlace = 0;

  constructor(directory: Directory, reachable: StoreReachable, scope: AccessScope = 'vm') {
    this.#directory = directory;
    this.#reachable = reachable;
    this.#scope = scope;
    for (const { vm } of directory.namespaces()) this.#reindex(vm);
    directory.onChange((record, previous) => {
      if (previous === null || !needsTheSame(previous, record)) this.#reindex(record.vm);
    });
  }

  /** Finds out which stores are reachable now. That depends on the clock: a silent host is noticed only by a refresh.
   * So callers refresh before they ask about VMs, which costs one comparison for each store of the cluster. Then the
   * answers are never older than those of accessibility.ts, and all VMs are judged by the same state of the hosts. */
  refresh(): void {
    this.#recheck([...this.#places.values()].flatMap((ofHost) => [...ofHost.values()]));
  }

  /** Returns null if the directory has no such VM. As long as the VM exists, the same object is returned. */
  get(vm: VmId): IndexedVm | null {
    return this.#vms.get(vm) ?? null;
  }

  /** Judges one VM by the hosts as they are now, without a refresh. That is cheaper than reading its records, because
   * VMs share their needs. False if the directory has no such VM. */
  isAccessibleNow(vm: VmId): boolean {
    const isReachable = ({ host, store }: Place): boolean => this.#reachable(host, store);
    return this.#vms.get(vm)?.needs.every((need) => isMet(need, isReachable)) === true;
  }

  /** Returns the VMs that became accessible since the last call and still are, in the order of the directory. They
   * include VMs that were accessible at the last call, but not in between: a caller may have seen them as
   * inaccessible. */
  takeNewlyAccessible(): VmId[] {
    const looked = this.#touched;
    this.#touched = [];
    const became: Entry[] = [];
    for (const entry of looked) {
      entry.isTouched = false;
      if (entry.unmet > 0 || entry.isKnown) continue;
      entry.isKnown = true;
      became.push(entry);
    }
    return became.sort(byOrder).map(({ vm }) => vm);
  }

  /** Called when some VM may have become accessible, and not again until `takeNewlyAccessible`. */
  onPending(listener: () => void): void {
    this.#listeners.push(listener);
    if (this.#touched.length > 0) listener();
  }

  /** Called when a need becomes met: some object may have become accessible. */
  onMet(listener: () => void): void {
    this.#metListeners.push(listener);
  }

  #placeOf({ host, store }: OnStore): Place {
    const ofHost = this.#places.getOrInsertComputed(host, () => new Map());
    return ofHost.getOrInsertComputed(store, () => {
      const isReachable = this.#reachable(host, store);
      return { number: this.#nextPlace++, host, store, isReachable, needs: new Set() };
    });
  }

  #needOf(on: readonly OnStore[], atLeast: number): Need {
    const its = on.map((record) => this.#placeOf(record)).sort(byNumber);
    let key = `${atLeast}`;
    for (const { number } of its) key += `,${number}`;
    return this.#needs.getOrInsertComputed(key, () => {
      const need: Need = { key, places: its, atLeast, isMet: false, vms: new Set() };
      need.isMet = isMet(need);
      for (const place of its) place.needs.add(need);
      return need;
    });
  }

  #needsOf(record: NamespaceRecord): Need[] {
    const found: Need[] = [];
    const add = (on: readonly OnStore[], atLeast: number) => {
      const need = this.#needOf(on, atLeast);
      if (!found.includes(need)) found.push(need);
    };
    const addVoters = (object: ObjectRecord) => {
      for (const group of groupsOf(object)) add(group, majority(group.length));
    };
    addVoters(record);
    if (this.#scope === 'namespace') return found;
    for (const object of requiredDisks(record)) {
      const disk = this.#directory.disk(object);
      if (disk === null) {
        add([], 1); // what is not known cannot be reached
        continue;
      }
      addVoters(disk);
      for (const [stripe, replicas] of replicasInSync(disk).entries()) {
        // An in-sync replica or both of the pair is the same as: one of those or the first, and one of those or the second.
        const pair = mergeablePair(disk, stripe);
        for (const some of pair?.map((one) => [...replicas, one]) ?? [replicas]) add(some, 1);
      }
    }
    return found;
  }

  #leave(need: Need, entry: Entry): void {
    need.vms.delete(entry);
    if (need.vms.size > 0) return;
    this.#needs.delete(need.key);
    for (const place of need.places) {
      place.needs.delete(need);
      if (place.needs.size > 0) continue;
      const ofHost = this.#places.get(place.host);
      ofHost?.delete(place.store);
      if (ofHost?.size === 0) this.#places.delete(place.host);
    }
  }

  #setUnmet(entry: Entry, unmet: number): void {
    const isOther = (unmet === 0) !== (entry.unmet === 0);
    entry.unmet = unmet;
    if (unmet > 0) entry.isKnown = false;
    if (!isOther || entry.isTouched) return;
    entry.isTouched = true;
    this.#touched.push(entry);
    if (this.#touched.length === 1) for (const listener of this.#listeners) listener();
  }

  #reindex(vm: VmId): void {
    const record = listedVm(this.#directory, vm);
    let entry = this.#vms.get(vm);
    if (record === null) {
      if (entry === undefined) return;
      this.#vms.delete(vm);
      for (const need of entry.needs) this.#leave(need, entry);
      entry.unmet = 1;
      // A removed VM is not reported. It must not stay in the list, which may never be taken.
      if (entry.isTouched) this.#touched.splice(this.#touched.indexOf(entry), 1);
      return;
    }
    if (entry === undefined) {
      const order = this.#nextOrder++;
      entry = { vm, order, needs: [], unmet: 1, isKnown: false, isTouched: false };
      this.#vms.set(vm, entry);
    }
    const before = entry.needs;
    const now = this.#needsOf(record);
    for (const need of now) need.vms.add(entry);
    for (const need of before) if (!now.includes(need)) this.#leave(need, entry);
    entry.needs = now;
    this.#setUnmet(entry, now.filter((need) => !need.isMet).length);
    if (now.some((need) => need.isMet)) this.#notifyMet();
    for (const need of now) this.#recheck(need.places);
  }

  #recheck(some: readonly Place[]): void {
    const moved: Place[] = [];
    for (const place of some) {
      if (this.#reachable(place.host, place.store) === place.isReachable) continue;
      place.isReachable = !place.isReachable;
      moved.push(place);
    }
    let isSomeMet = false;
    for (const { needs: its } of moved) {
      for (const need of its) {
        if (isMet(need) === need.isMet) continue;
        need.isMet = !need.isMet;
        isSomeMet ||= need.isMet;
        const step = need.isMet ? -1 : 1;
        for (const entry of need.vms) this.#setUnmet(entry, entry.unmet + step);
      }
    }
    if (isSomeMet) this.#notifyMet();
  }

  #notifyMet(): void {
    for (const listener of this.#metListeners) listener();
  }
}

const byNumber = (a: Place, b: Place) => a.number - b.number;
const byOrder = (a: Entry, b: Entry) => a.order - b.order;

const wasReachable = (place: Place): boolean => place.isReachable;

function isMet({ places, atLeast }: Need, isReachable = wasReachable): boolean {
  let count = 0;
  for (const place of places) if (isReachable(place) && ++count >= atLeast) return true;
  return count >= atLeast;
}

function requiredDisks({ disks, optional = [] }: NamespaceRecord): ObjectId[] {
  return disks.filter((object) => !optional.includes(object));
}

/** The in-sync replicas of each stripe. */
function replicasInSync({ blueprint, inSync }: DiskRecord): Component[][] {
  const stripes = blueprint.mirrors[0]?.stripes ?? [];
  return stripes.map((_, stripe) =>
    blueprint.mirrors
      .flatMap((mirror) => mirror.stripes[stripe] ?? [])
      .filter((component) => inSync.includes(component.id)),
  );
}

/** Whether both records lead to the same needs. Most changes are only of locks, fences and metadata. */
function needsTheSame(a: ObjectRecord, b: ObjectRecord): boolean {
  if (!onSameStores(a.voters, b.voters)) return false;
  if (!onSameStores(a.nextVoters ?? [], b.nextVoters ?? [])) return false;
  if ((a.nextVoters === undefined) !== (b.nextVoters === undefined)) return false;
  if (a.kind === 'namespace' && b.kind === 'namespace') {
    if (isBinned(a) !== isBinned(b)) return false;
    return sameJson(a.disks, b.disks) && sameJson(a.optional, b.optional);
  }
  if (a.kind !== 'disk' || b.kind !== 'disk') return a.kind === b.kind;
  if (!sameJson(a.partials as never, b.partials as never)) return false;
  if (a.partials !== undefined && !sameJson(a.retired as never, b.retired as never)) return false;
  return sameJson(a.inSync, b.inSync) && sameJson(a.blueprint as never, b.blueprint as never);
}

function onSameStores(a: readonly OnStore[], b: readonly OnStore[]): boolean {
  if (a === b) return true;
  return (
    a.length === b.length &&
    a.every(({ host, store }, index) => host === b[index]?.host && store === b[index].store)
  );
}
