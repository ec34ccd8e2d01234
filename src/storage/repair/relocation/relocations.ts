// The replicas and votes that are to leave their places: all those on hosts whose data is evacuated, the replicas
// on drained or slow devices, both on devices that are excluded for lack of encryption, and single replicas by order.
// moves.ts plans their moves.
//
// An evacuation or a drain follows from the cluster settings, so any host resumes it. An order is kept only in the memory of the
// responsible host. If it is lost, repair finds one replica too many and removes the least useful one.

import { HoldfastError } from '../../../model/errors.ts';
import type { HostId, ObjectId, StoreId } from '../../../model/ids.ts';
import type { StoragePolicy } from '../../../model/policy.ts';
import { sum } from '../../../model/primitives/totals.ts';
import {
  type Component,
  components,
  type DiskRecord,
  type ObjectRecord,
} from '../../../model/record.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import type { MoveReason } from '../../../model/storage/move-reasons.ts';
import { namespacePolicyOn } from '../../../model/storage/shrinking.ts';
import { specOf } from '../../../model/vm/vm.ts';
import { forEachOf, inSlices } from '../../../ports/slices.ts';
import type { ObjectParts } from '../../objects/parts.ts';
import type { Excluded } from '../../placement/exclusions.ts';
import { devicesAt, roomOn, shapeOf } from '../../placement/offers.ts';
import { type PlacementHost } from '../../placement/placement.ts';
import { hasPolicyLayout, twinsOf } from '../layout-step.ts';
import type { Move } from '../successor.ts';
import { bySizeOrData } from '../successor.ts';
import type { RelocationOrder } from './messages.ts';
import { areOthersInSync, replicasOf } from './rules.ts';

/** An order is dropped if its relocation has not begun within this time. */
const beginWithinMs = 60_000;
/** A move that keeps failing is tried again within this time, also for a stopped VM. */
const failureKeptMs = 660_000;

interface RelocationOptions
  extends Pick<ObjectParts, 'clock' | 'directory' | 'exclusions' | 'members' | 'placementHosts'> {
  readonly settings: Pick<ClusterSettings, 'get' | 'all' | 'onChange'> | undefined;
  /** The devices that have been slower than their peers for long, by their hosts' reports. */
  readonly slowStores: () => readonly StoreId[];
  /** A step may show in the record only when it ends. */
  readonly isStepRunning: (disk: ObjectId) => boolean;
}

interface Ordered {
  readonly order: RelocationOrder;
  readonly untilMs: number;
  hasBegun: boolean;
}

export class Relocations {
  readonly #options: RelocationOptions;
  readonly #orders = new Map<ObjectId, Ordered>();
  readonly #listeners: ((record: ObjectRecord) => void)[] = [];
  readonly #failures = new Map<ObjectId, { readonly text: string; readonly atMs: number }>();
  #evacuated: ReadonlySet<string> = new Set();
  /** An excluded device is emptied like a drained one. */
  #drained: ReadonlySet<string> = new Set();
  #slow: ReadonlySet<StoreId> = new Set();
  #excluded: Excluded;

  constructor(options: RelocationOptions) {
    this.#options = options;
    this.#excluded = options.exclusions.now;
    this.#readSettings();
    options.settings?.onChange(() => this.#readSettings());
    options.exclusions.onChange(() => this.#readSettings());
    options.directory.onChange((record, previous) => this.#onRecord(record, previous));
  }

  /** Calls back for records that may have something to relocate, although they have not changed. */
  onWanted(listener: (record: ObjectRecord) => void): void {
    this.#listeners.push(listener);
  }

  isEvacuated(host: HostId): boolean {
    return this.#evacuated.has(host);
  }

  /** Unlike an evacuation, an exclusion never leaves an object with fewer voters: a vote stays until it has a successor. */
  losesVotes(host: HostId): boolean {
    return this.isEvacuated(host) || this.#options.exclusions.now.hosts.has(host);
  }

  /** The number of members that are neither evacuated nor excluded. */
  stayingHosts(): number {
    return this.#options.members().filter((host) => !this.losesVotes(host)).length;
  }

  hasEvacuation(): boolean {
    return this.#evacuated.size > 0 && this.#options.members().some((it) => this.isEvacuated(it));
  }

  /** The policy that the object's voters are to meet. If an evacuation leaves too few hosts for a namespace object, it gets
   * fewer voters. Its policy stays, so it gets them back when there are more hosts. */
  votingPolicy(record: ObjectRecord): StoragePolicy {
    if (record.kind !== 'namespace' || !this.hasEvacuation()) return record.policy;
    const staying = this.stayingHosts();
    return staying > 0 ? namespacePolicyOn(specOf(record), record.policy, staying) : record.policy;
  }

  isDrained(store: StoreId): boolean {
    return this.#drained.has(store);
  }

  hasDrainedReplica({ blueprint }: DiskRecord): boolean {
    return (
      this.#drained.size > 0 && components(blueprint).some(({ store }) => this.isDrained(store))
    );
  }

  /** Whether a move has chosen the place of the disk's new replica, so that a rebuild is not to choose another. */
  choosesSuccessor(record: DiskRecord): boolean {
    const isOffSlow = this.hasSlowReplica(record) && twinsOf(record.blueprint).length > 0;
    return isOffSlow || this.hasDrainedReplica(record) || this.isOrdered(record.id);
  }

  /** Keeps the reason why a step for a disk on a drained device has failed, until its layout changes. A conflict passes
   * by itself. */
  noteFailure(record: DiskRecord, { code, message }: HoldfastError): void {
    if (code === 'conflict' || code === 'stopped' || !this.hasDrainedReplica(record)) return;
    this.#failures.set(record.id, { text: message, atMs: this.#options.clock.now() });
  }

  failures(): { readonly disk: ObjectId; readonly text: string }[] {
    const sinceMs = this.#options.clock.now() - failureKeptMs;
    return [...this.#failures].flatMap(([disk, { text, atMs }]) =>
      atMs > sinceMs ? { disk, text } : [],
    );
  }

  /** Why the replica with these stripes is to move. An order, which only this host knows, brings its own reason. */
  reasonToLeave(stripes: readonly Component[]): MoveReason | undefined {
    const { stores } = this.#options.exclusions.now;
    if (stripes.some(({ host }) => this.isEvacuated(host))) return 'maintenance';
    if (stripes.some(({ store }) => stores.has(store))) return 'encryption';
    if (stripes.some(({ store }) => this.isDrained(store))) return 'drain';
    return stripes.some((one) => this.isSlow(one)) ? 'slow-device' : undefined;
  }

  isLeaving(record: DiskRecord, component: Component): boolean {
    return this.isSlow(component) || this.mustLeave(record, component);
  }

  mustLeave(record: DiskRecord, { id, host, store }: Component): boolean {
    if (this.isDrained(store)) return true;
    return this.isEvacuated(host) || this.#orderFor(record.id)?.from.includes(id) === true;
  }

  /** Whether a replica must leave. One on a slow device does not count: it may stay for good, and holds nothing else up. */
  hasLeavingReplica(record: DiskRecord): boolean {
    if (this.#evacuated.size + this.#drained.size + this.#orders.size === 0) return false;
    return components(record.blueprint).some((one) => this.mustLeave(record, one));
  }

  isSlow({ store }: Component): boolean {
    return this.#slow.has(store);
  }

  hasSlowReplica({ blueprint }: DiskRecord): boolean {
    return this.#slow.size > 0 && components(blueprint).some((one) => this.isSlow(one));
  }

  /** Finds out which devices are slow; to be called regularly. */
  refresh(): void {
    const before = this.#slow;
    this.#slow = new Set(this.#options.slowStores());
    if ([...this.#slow].some((store) => !before.has(store))) this.#announce();
  }

  hasLeavingVoter({ voters }: ObjectRecord): boolean {
    const count = this.#evacuated.size + this.#options.exclusions.now.hosts.size;
    return count > 0 && voters.some(({ host }) => this.losesVotes(host));
  }

  orders(): RelocationOrder[] {
    return [...this.#orders.keys()].flatMap((disk) => this.#orderFor(disk) ?? []);
  }

  isOrdered(disk: ObjectId): boolean {
    return this.#orderFor(disk) !== null;
  }

  /** Only the leaving replica may be out of sync. */
  #movable({ disk, from }: RelocationOrder): DiskRecord {
    const record = this.#options.directory.disk(disk);
    const isSettled =
      record !== null &&
      hasPolicyLayout(record) &&
      areOthersInSync(record, ({ id }) => from.includes(id));
    if (isSettled && !this.hasLeavingReplica(record)) return record;
    throw new HoldfastError('conflict', 'the disk is being repaired or moved');
  }

  /** Throws `conflict` or `no-capacity` if the relocation is not possible now. */
  order(order: RelocationOrder): void {
    const { clock } = this.#options;
    const record = this.#movable(order);
    this.#planOrdered(record, order);
    this.#orders.set(order.disk, { order, untilMs: clock.now() + beginWithinMs, hasBegun: false });
    for (const listener of this.#listeners) listener(record);
  }

  /** The move that the disk's order asks for. Throws if that is not possible now. */
  planOrder(record: DiskRecord, hosts: readonly PlacementHost[]): Move {
    const order = this.#orderFor(record.id);
    if (order === null) throw new HoldfastError('conflict', 'the order to move it has expired');
    return this.#planOrdered(record, order, hosts);
  }

  #planOrdered(
    record: DiskRecord,
    { from, to, why, isOvercommitted }: RelocationOrder,
    hosts: readonly PlacementHost[] = this.#options.placementHosts(),
  ): Move {
    const replicas = replicasOf(record);
    const isNamed = ({ id }: Component): boolean => from.includes(id);
    const mayGoAlone = (host: HostId): boolean => from.length === 1 && host === to.host;
    const leaving = replicas.find(({ host, stripes }) =>
      mayGoAlone(host) ? stripes.some(isNamed) : stripes.every(isNamed),
    );
    const target = hosts.find(({ host }) => host === to.host);
    if (leaving === undefined || replicas.some((one) => one !== leaving && one.host === to.host)) {
      throw new HoldfastError('conflict', 'its replicas have moved meanwhile');
    }
    if (target === undefined || target.maintenance !== undefined) {
      throw new HoldfastError('conflict', `${to.host} is unreachable or in maintenance`);
    }
    const moved = leaving.stripes.filter(isNamed);
    const shaped = bySizeOrData(record, isOvercommitted === true, (disk) => {
      const isCopy = why === 'filling' || why === 'system-drive';
      const hasRoom = (store: StoreId): boolean => {
        const device = devicesAt(target).find((one) => one.store === store);
        const sizes = moved.map((one, at) => (to.stores[at] === store ? one.sizeBytes : 0));
        return device !== undefined && sum(sizes) <= roomOn(device, { ...shapeOf(disk), isCopy });
      };
      if (to.stores.every(hasRoom)) return disk;
      throw new HoldfastError('no-capacity', `${to.host} has no space for another replica`);
    });
    const alone = moved.length < leaving.stripes.length ? moved : [];
    const store = to.stores[0] ?? target.store;
    return { why, from: leaving.host, to: { ...to, record: shaped, store, alone } };
  }

  #orderFor(disk: ObjectId): RelocationOrder | null {
    const { clock, isStepRunning } = this.#options;
    const ordered = this.#orders.get(disk);
    if (ordered === undefined) return null;
    if (ordered.hasBegun || clock.now() < ordered.untilMs || isStepRunning(disk))
      return ordered.order;
    this.#orders.delete(disk);
    return null;
  }

  /** An order is good for one attempt: it ends when the layout is that of the policy again, wherever the replica is. */
  #onRecord(record: ObjectRecord, previous: ObjectRecord | null): void {
    if (this.#failures.has(record.id) && mirrorCount(record) !== mirrorCount(previous)) {
      this.#failures.delete(record.id);
    }
    const ordered = this.#orders.get(record.id);
    if (ordered === undefined) return;
    if (record.kind === 'disk' && !hasPolicyLayout(record)) ordered.hasBegun = true;
    else if (record.kind !== 'disk' || ordered.hasBegun) this.#orders.delete(record.id);
  }

  #readSettings(): void {
    const { settings, exclusions } = this.#options;
    const before = this.#evacuated;
    const hosts = [...(settings?.all('maintenance') ?? [])].filter(([, one]) => one.evacuateData);
    this.#evacuated = new Set(hosts.map(([host]) => host));
    const drainedBefore = this.#drained;
    this.#drained = new Set([
      ...(settings?.all('deviceDrain').keys() ?? []),
      ...exclusions.now.stores,
    ]);
    const excludedBefore = this.#excluded;
    this.#excluded = exclusions.now;
    const hasNewDrain = [...this.#drained].some((store) => !drainedBefore.has(store));
    if (hasNewDrain || this.#drained.size !== drainedBefore.size) this.#failures.clear();
    const hasNewHost = hosts.some(([host]) => !before.has(host));
    if (hasNewDrain || hasNewHost || excludedBefore !== this.#excluded) this.#announce();
  }

  /** A record that changes between two slices reaches the listeners through the directory. */
  #announce(): void {
    const { clock, directory } = this.#options;
    const wanting = forEachOf(directory.entries(), ({ record }) => {
      const isWanted =
        this.hasLeavingVoter(record) ||
        (record.kind === 'disk' && (this.hasLeavingReplica(record) || this.hasSlowReplica(record)));
      if (isWanted) for (const listener of this.#listeners) listener(record);
    });
    void inSlices(clock, wanting);
  }
}

function mirrorCount(record: ObjectRecord | null): number {
  return record?.kind === 'disk' ? record.blueprint.mirrors.length : 0;
}
