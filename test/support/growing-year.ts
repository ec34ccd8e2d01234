// A year of 200 growing thin disks, in which drives and hosts are added and fail. The production planners place, rebuild
// and balance the replicas. Only the bytes are modelled: how the disks grow, and how long a copy takes.

import { isError } from '../../src/model/errors.ts';
import { componentId, hostId, objectId, type StoreId } from '../../src/model/ids.ts';
import { sum } from '../../src/model/primitives/totals.ts';
import {
  type Component,
  components,
  type DiskRecord,
  stripeMoveOf,
} from '../../src/model/record.ts';
import { atOnce } from '../../src/ports/slices.ts';
import { SeededRandom } from '../../src/simulator/world/random.ts';
import { defaultOvercommitRatio } from '../../src/storage/devices/fullness.ts';
import {
  availableBytesOn,
  devicesAt,
  type PlacementHost,
  shapeOf,
} from '../../src/storage/placement/offers.ts';
import { blueprint, placeAnother, placeObject } from '../../src/storage/placement/placement.ts';
import { stripesFor } from '../../src/storage/placement/stripes.ts';
import { hasPolicyLayout, hostsOfOthers } from '../../src/storage/repair/layout-step.ts';
import { goals } from '../../src/storage/repair/relocation/balance-goals.ts';
import {
  type PlannedRelocation,
  planBalance,
} from '../../src/storage/repair/relocation/balance-plan.ts';
import { DiskGrowth } from '../../src/storage/repair/relocation/disk-growth.ts';
import { MoveHistory } from '../../src/storage/repair/relocation/move-history.ts';
import { type ClusterView, rebuildTarget } from '../../src/storage/repair/targets.ts';
import { sitesOf } from './sites.ts';

const GB = 1e9;
const [hourMs, dayMs] = [3_600_000, 86_400_000];
/** The balancer plans once in a step, and once a day while nothing moves, instead of once a minute. */
const stepMs = 12 * hourMs;
const copiedPerStep = (50e6 * stepMs) / 1000;
const driveSizes = [960, 1920, 3840, 7680].map((size) => size * GB);
const policy = { failuresToTolerate: 1, stripes: 1 };
const overcommit = { ratio: defaultOvercommitRatio, isStrict: false };
const sites = { ...sitesOf(), of: () => '' };

interface Drive {
  readonly host: string;
  readonly store: StoreId;
  readonly totalBytes: number;
  readonly isSystem: boolean;
}

interface Disk {
  record: DiskRecord;
  dataBytes: number;
  readonly bytesPerDay: number;
  /** A factor on the rate, which changes about every ten days. */
  pace: number;
  /** A repair that has found no space is not tried again before this time. */
  retryAtMs: number;
  /** The components that a move replaces, and its plan if the balancer has made it. */
  move: { readonly from: readonly string[]; readonly planned?: PlannedRelocation } | null;
}

export interface YearResult {
  /** When the first drive was full. With two replicas, no guest waits for space before that. */
  readonly day: number;
  /** Of all data drives, on that day, without unfinished copies. */
  readonly usedShare: number;
  /** What balancing has copied, as a part of what the guests have added to all replicas. */
  readonly movedShare: number;
  readonly moves: number;
  readonly mostAtOnce: number;
  /** Moves to a drive that a replica of the disk had left in the 30 days before. */
  readonly returns: number;
  readonly disks: number;
  readonly stripedDisks: number;
  /** Disks with a lost replica for which no drive has room. */
  readonly unrepairedDisks: number;
}

export function growingYear(seed: number, isBalanced = true): YearResult {
  return new Year(seed, isBalanced).run();
}

class Year {
  readonly #random: SeededRandom;
  readonly #isBalanced: boolean;
  readonly #drives = new Map<StoreId, Drive>();
  readonly #disks: Disk[] = [];
  /** The part of each unfinished copy that is done. */
  readonly #copies = new Map<string, number>();
  readonly #growth = new DiskGrowth();
  readonly #history = new MoveHistory();
  readonly #leftAtMs = new Map<string, number>();
  readonly #count = { names: 0, written: 0, moved: 0, moves: 0, mostAtOnce: 0, returns: 0 };
  #nowMs = 0;
  #movedAtMs = 0;

  constructor(seed: number, isBalanced: boolean) {
    this.#random = new SeededRandom(seed);
    this.#isBalanced = isBalanced;
  }

  run(): YearResult {
    const random = this.#random;
    for (let host = 0; host < 6; host += 1) this.#addHost();
    const someDrive = () => random.pick(this.#dataDrives());
    const events = [
      ...[40, 110, 190, 250].map((day) => ({ day, act: () => this.#addDrive(someDrive().host) })),
      ...[70, 170, 230].map((day) => ({ day, act: () => this.#drives.delete(someDrive().store) })),
      ...[90, 210].map((day) => ({ day, act: () => this.#addHost() })),
      { day: 150, act: () => this.#failHost(someDrive().host) },
      ...this.#creations(),
    ];
    for (; this.#nowMs < 1000 * dayMs; this.#nowMs += stepMs) {
      for (const { day, act } of events) if (day * dayMs === this.#nowMs) act();
      for (const disk of this.#disks) this.#advance(disk);
      const hosts = this.#hosts();
      if (hosts.flatMap(devicesAt).some(({ freeBytes }) => freeBytes <= 0)) {
        break;
      }
      for (const disk of this.#disks) this.#repair(disk, hosts);
      const isCalm =
        this.#disks.every(({ move }) => move === null) && this.#nowMs > this.#movedAtMs + stepMs;
      if (this.#isBalanced && (!isCalm || this.#nowMs % dayMs === 0)) this.#balance(hosts);
    }
    const { written, moved, moves, mostAtOnce, returns } = this.#count;
    const isOnData = ({ store }: Component) => this.#drives.get(store)?.isSystem === false;
    const usedBytes = this.#disks.flatMap((disk) =>
      components(disk.record.blueprint)
        .filter((one) => isOnData(one) && disk.record.inSync.includes(one.id))
        .map((one) => this.#bytesOf(disk, one)),
    );
    return {
      day: Math.floor(this.#nowMs / dayMs),
      usedShare: sum(usedBytes) / this.#capacity(),
      movedShare: moved / written,
      ...{ moves, mostAtOnce, returns },
      unrepairedDisks: this.#disks.filter(({ record }) =>
        components(record.blueprint).some(({ store }) => !this.#drives.has(store)),
      ).length,
      disks: this.#disks.length,
      stripedDisks: this.#disks.filter(({ record }) => record.policy.stripes > 1).length,
    };
  }

  #dataDrives(): Drive[] {
    return [...this.#drives.values()].filter(({ isSystem }) => !isSystem);
  }

  #capacity(): number {
    return sum(this.#dataDrives().map(({ totalBytes }) => totalBytes));
  }

  #name(prefix: string): string {
    this.#count.names += 1;
    return `${prefix}${this.#count.names}`;
  }

  #addDrive(host: string, isSystem = false): void {
    const store = this.#name('drive') as StoreId;
    const totalBytes = isSystem ? 240 * GB : this.#random.pick(driveSizes);
    this.#drives.set(store, { host, store, totalBytes, isSystem });
  }

  #addHost(): void {
    const host = this.#name('h');
    this.#addDrive(host, true);
    for (let left = 4 + this.#random.below(4); left > 0; left -= 1) this.#addDrive(host);
  }

  #failHost(name: string): void {
    for (const { host, store } of this.#drives.values())
      if (host === name) this.#drives.delete(store);
  }

  /** Half of the disks exist from the first day. Sizes spread over two orders of magnitude, and all replicas together
   * are provisioned to 1.8 times the first capacity. Each disk would be full after one to two years. */
  #creations() {
    const random = this.#random;
    const weights = Array.from({ length: 200 }, (_, index) =>
      index % 70 === 0 ? 400 : 100 ** random.next(),
    );
    const unitBytes = (0.9 * this.#capacity()) / sum(weights);
    return weights.map((weight, index) => ({
      day: index < 100 ? 0 : random.below(140),
      act: () => this.#create(Math.ceil((weight * unitBytes) / 2 ** 30) * 2 ** 30),
    }));
  }

  #create(sizeBytes: number): void {
    const hosts = this.#hosts();
    const id = objectId(this.#name('disk'));
    const shape = { ...policy, isNew: true, mayOvercommit: true };
    const stripes = stripesFor(shape, sizeBytes, hosts);
    const place = (mayOvercommit: boolean) => {
      const wanted = { ...shape, stripes, mayOvercommit };
      return placeObject(wanted, sizeBytes, hosts);
    };
    const fitting = attempt(() => place(false));
    const fits = fitting !== null && fitting.dataHosts.every(({ isLastChoice }) => !isLastChoice);
    const { voters, dataHosts } = fits ? fitting : place(true);
    const layout = blueprint(id, { ...policy, stripes }, sizeBytes, dataHosts);
    const record = {
      ...{ kind: 'disk', id, sizeBytes, voters, policy: { ...policy, stripes }, blueprint: layout },
      inSync: components(layout).map((one) => one.id),
      ...(!fits && { overcommitted: true }),
    } as unknown as DiskRecord;
    const bytesPerDay = sizeBytes / (330 + this.#random.below(500));
    this.#disks.push({ record, dataBytes: 0, bytesPerDay, pace: 1, retryAtMs: 0, move: null });
  }

  #bytesOf({ record, dataBytes }: Disk, { id, sizeBytes }: Component): number {
    return ((dataBytes * sizeBytes) / record.sizeBytes) * (this.#copies.get(id) ?? 1);
  }

  /** As heartbeats and the directory describe them. */
  #hosts(): PlacementHost[] {
    const devices = new Map(
      [...this.#drives.values()].map(({ store, totalBytes, isSystem }) => {
        const space = { totalBytes, freeBytes: totalBytes - (isSystem ? 20 * GB : 0) };
        const deviceClass = isSystem ? ('large' as const) : ('fast' as const);
        const empty = { placedBytes: 0, components: 0 };
        return [store, { store, name: store, class: deviceClass, overcommit, ...space, ...empty }];
      }),
    );
    for (const disk of this.#disks) {
      for (const one of components(disk.record.blueprint)) {
        const device = devices.get(one.store);
        if (device === undefined) continue;
        device.freeBytes -= this.#bytesOf(disk, one);
        device.placedBytes += one.sizeBytes;
        device.components += 1;
      }
    }
    const drives = [...this.#drives.values()];
    return drives
      .filter(({ isSystem }) => isSystem)
      .map(({ host, store }) => ({
        ...(devices.get(store) as NonNullable<ReturnType<typeof devices.get>>),
        host: hostId(host),
        kind: 'full',
        devices: drives.flatMap((one) => (one.host === host && devices.get(one.store)) || []),
      }));
  }

  /** The guest writes, and the disk's copies progress. */
  #advance(disk: Disk): void {
    const { record } = disk;
    if (this.#random.chance(stepMs / (10 * dayMs)))
      disk.pace = this.#random.pick([0, 0, 0, 0.5, 0.5, 1, 1, 1, 2, 5]);
    const wanted = (disk.bytesPerDay * disk.pace * stepMs) / dayMs;
    const addedBytes = Math.min(wanted, record.sizeBytes - disk.dataBytes);
    disk.dataBytes += addedBytes;
    this.#count.written += 2 * addedBytes;
    if (record.inSync.length === record.blueprint.mirrors.length * record.policy.stripes) return;
    const copying = components(record.blueprint).filter(({ id }) => this.#copies.has(id));
    const bytes = (disk.dataBytes * copying.length) / record.policy.stripes;
    for (const one of copying) {
      const before = this.#bytesOf(disk, one);
      const done = Math.min(1, (this.#copies.get(one.id) ?? 0) + copiedPerStep / (bytes + 1));
      this.#copies.set(one.id, done);
      if (disk.move?.planned) this.#count.moved += this.#bytesOf(disk, one) - before;
      if (done < 1) continue;
      this.#copies.delete(one.id);
      disk.record = { ...disk.record, inSync: [...disk.record.inSync, one.id] };
    }
    if (disk.move !== null && copying.every(({ id }) => !this.#copies.has(id))) this.#finish(disk);
  }

  #finish(disk: Disk): void {
    const { id } = disk.record;
    const { from = [], planned } = disk.move ?? {};
    this.#removeMirror(disk, from);
    if (planned === undefined) return;
    this.#count.moves += 1;
    this.#movedAtMs = this.#nowMs;
    this.#history.record(id, planned.left, this.#nowMs);
    for (const store of planned.left) this.#leftAtMs.set(`${id} ${store}`, this.#nowMs);
  }

  #removeMirror(disk: Disk, gone: readonly string[]): void {
    const { blueprint: layout, inSync } = disk.record;
    const mirrors = layout.mirrors.filter(
      ({ stripes }) => !stripes.some(({ id }) => gone.includes(id)),
    );
    const staying = inSync.filter((id) => !gone.includes(id));
    disk.record = { ...disk.record, blueprint: { ...layout, mirrors }, inSync: staying };
    disk.move = null;
  }

  #addMirror(disk: Disk, to: PlannedRelocation['order']['to'], move: Disk['move']): void {
    const { blueprint: layout } = disk.record;
    const from = move?.from ?? [];
    const old = layout.mirrors.find(({ stripes }) => stripes.some(({ id }) => from.includes(id)));
    const stripes = (old?.stripes ?? []).map((one) => {
      const store = to.stores[from.indexOf(one.id)];
      return store === undefined ? one : this.#newComponent(one, { host: to.host, store });
    });
    const mirrors = [...layout.mirrors, { stripes }];
    disk.record = { ...disk.record, blueprint: { ...layout, mirrors } };
    disk.move = move;
  }

  #newComponent({ sizeBytes }: Component, at: Pick<Component, 'host' | 'store'>): Component {
    const id = componentId(this.#name('component'));
    this.#copies.set(id, 0);
    return { id, host: at.host, store: at.store, sizeBytes };
  }

  /** Gives up a move whose disk has lost a drive or whose target is too full, rebuilds, and gathers a scattered replica. */
  #repair(disk: Disk, hosts: readonly PlacementHost[]): void {
    const isLost = ({ store }: Component) => !this.#drives.has(store);
    const isCrowded = ({ store }: Component) =>
      hosts.flatMap(devicesAt).some((one) => one.store === store && availableBytesOn(one) < 0);
    if (disk.move !== null) {
      const { blueprint: layout } = disk.record;
      const successor = stripeMoveOf(layout)?.to;
      const added = successor ? [successor] : (layout.mirrors.at(-1)?.stripes ?? []);
      if (!components(disk.record.blueprint).some(isLost) && !added.some(isCrowded)) return;
      this.#removeMirror(
        disk,
        added.map(({ id }) => id),
      );
    }
    if (this.#nowMs < disk.retryAtMs) return;
    const lost = components(disk.record.blueprint).filter(isLost);
    for (const { id } of lost) this.#rebuild(disk, id);
    if (lost.length > 0) disk.retryAtMs = this.#nowMs + 3 * dayMs;
    const { record } = disk;
    const scattered = record.blueprint.mirrors.find(({ stripes }) =>
      stripes.some(({ host }) => host !== stripes[0]?.host),
    );
    if (scattered === undefined || !isInSync(record)) return;
    const taken = hostsOfOthers(record.blueprint);
    disk.retryAtMs = this.#nowMs + 3 * dayMs;
    const to = attempt(() =>
      placeAnother(this.#withRoom(disk), taken, record.sizeBytes, shapeOf(record)),
    );
    if (to !== null) this.#addMirror(disk, to, { from: scattered.stripes.map(({ id }) => id) });
  }

  #rebuild(disk: Disk, id: Component['id']): void {
    const hosts = this.#withRoom(disk);
    const view = {
      placementHosts: () => hosts,
      absence: { isGone: (_: unknown, store: StoreId) => !this.#drives.has(store) },
      failingReplicas: { isLate: () => false },
      sites,
    } as unknown as ClusterView;
    const lost = components(disk.record.blueprint).find((one) => one.id === id) as Component;
    const inSync = disk.record.inSync.filter((one) => one !== id);
    disk.record = { ...disk.record, inSync };
    const target = attempt(() => rebuildTarget(view, hosts, disk.record, lost));
    if (target === null) return;
    const { record } = target;
    const added = this.#newComponent(lost, target);
    const mirrors = record.blueprint.mirrors.map(({ stripes }) => ({
      stripes: stripes.map((one) => (one === lost ? added : one)),
    }));
    disk.record = { ...record, blueprint: { ...record.blueprint, mirrors } };
  }

  /** The devices with room for a stripe's data, beside what the running copies have reserved. */
  #withRoom({ dataBytes, record }: Disk): PlacementHost[] {
    const reserved = new Map<StoreId, number>();
    for (const disk of this.#disks) {
      for (const one of components(disk.record.blueprint)) {
        const rest =
          (1 - (this.#copies.get(one.id) ?? 1)) * (disk.dataBytes / disk.record.policy.stripes);
        reserved.set(one.store, (reserved.get(one.store) ?? 0) + rest);
      }
    }
    return this.#hosts().map((host) => ({
      ...host,
      devices: devicesAt(host)
        .map((one) => ({ ...one, freeBytes: one.freeBytes - (reserved.get(one.store) ?? 0) }))
        .filter((one) => availableBytesOn(one) >= dataBytes / record.policy.stripes),
    }));
  }

  #balance(hosts: readonly PlacementHost[]): void {
    const measured = new Map(
      [...this.#drives.values()].map(({ store, isSystem }) => [
        store,
        {
          store,
          otherBytes: isSystem ? 20 * GB : 0,
          components: Object.create(null) as Record<string, number>,
        },
      ]),
    );
    for (const disk of this.#disks) {
      for (const one of components(disk.record.blueprint)) {
        const use = measured.get(one.store);
        if (use !== undefined) use.components[one.id] = this.#bytesOf(disk, one);
      }
    }
    const isSettled = ({ record }: Disk) => isInSync(record) && hasPolicyLayout(record);
    const isRepairing = this.#disks.some((disk) => !disk.move?.planned && !isInSync(disk.record));
    const running = this.#disks.flatMap(({ move }) => move?.planned ?? []);
    const disks = this.#disks.map((disk) => ({
      record: disk.record,
      name: disk.record.id,
      use: this.#growth.update(disk.record, measured, this.#nowMs),
      reach: isSettled(disk) ? ('cluster' as const) : ('nowhere' as const),
      runsOn: disk.record.blueprint.mirrors[0]?.stripes[0]?.host ?? null,
      formerStores: this.#history.formerStores(disk.record.id, this.#nowMs),
    }));
    const wanted = isRepairing ? goals.critical : goals.automatic;
    const plan = atOnce(
      planBalance({
        hosts,
        disks,
        sites,
        measured,
        goals: wanted,
        running,
        isImmediate: true,
      }),
    );
    for (const planned of plan) this.#begin(planned);
    this.#count.mostAtOnce = Math.max(this.#count.mostAtOnce, running.length + plan.length);
  }

  #begin(planned: PlannedRelocation): void {
    const { disk: id, from, to, isOvercommitted } = planned.order;
    const disk = this.#disks.find(({ record }) => record.id === id) as Disk;
    const present = components(disk.record.blueprint).map(({ store }) => store);
    const isReturn = (store: StoreId) =>
      !present.includes(store) &&
      this.#nowMs - (this.#leftAtMs.get(`${id} ${store}`) ?? -Infinity) < 30 * dayMs;
    this.#count.returns += Number(to.stores.some(isReturn));
    if (isOvercommitted) disk.record = { ...disk.record, overcommitted: true };
    this.#addMirror(disk, to, { from, planned });
  }
}

function isInSync({ blueprint: layout, inSync }: DiskRecord): boolean {
  return layout.mirrors.every(({ stripes }) => stripes.every(({ id }) => inSync.includes(id)));
}

/** Null: there is no space. */
function attempt<Place>(place: () => Place): Place | null {
  try {
    return place();
  } catch (error) {
    if (isError(error, 'no-capacity')) return null;
    throw error;
  }
}
