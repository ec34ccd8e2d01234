// Decides the next change of the layout of a disk that this host has open, and where its copy goes. For a copy that goes by the
// disk's data, it has the data measured first. layout-change.ts carries the changes out.

import { placedPartials } from '../../model/disk-copies.ts';
import { HoldfastError, isError } from '../../model/errors.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import {
  type Component,
  components,
  type DiskRecord,
  placedComponents,
  stripeMoveOf,
} from '../../model/record.ts';
import { objectDisks, specOf } from '../../model/vm/vm.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import { availableBytesOn, devicesAt, type PlacementHost, shapeOf } from '../placement/offers.ts';
import { placeObject } from '../placement/placement.ts';
import { sitesFor } from '../placement/sites.ts';
import { stripesFor } from '../placement/stripes.ts';
import { crowdedLastCopy, planRelief, wholeReplicas } from './crowded-copy.ts';
import {
  assertCurrent,
  type Copy,
  type LayoutChange,
  partsOf,
  type Removal,
} from './layout-change.ts';
import { hostsOfOthers, layoutStep } from './layout-step.ts';
import { type BlockedRebuild, withFreed } from './partial/room-for-rebuild.ts';
import type { Refits } from './refits.ts';
import { byItsData, isOvercommitted, type ReplicaSpace } from './replica-space.ts';
import type { Move } from './successor.ts';
import { bySizeOrData, ifRoom, placeSuccessor } from './successor.ts';
import { type ClusterView, rebuildTarget } from './targets.ts';
import { planLayerTwin, planTwin, type TwinView } from './twins.ts';

/** `restripe` and `addMirror` are for the policy. `relieve` moves the last copy off a full device. `refit` copies a disk that
 * has outgrown its devices to a better layout. */
export type CopyKind = 'restripe' | 'addMirror' | 'move' | 'relieve' | 'twin' | 'refit';

export type LayoutAction = Removal | { readonly kind: 'copy'; readonly what: CopyKind };

export type PlannedCopy = Copy & { readonly move?: Move };

type Choose = (record: DiskRecord, hosts: PlacementHost[]) => PlannedCopy | null;

interface LayoutPlannerOptions extends ClusterView {
  readonly self: HostId;
  readonly refits: Refits;
  readonly replicaSpace: ReplicaSpace;
  readonly layoutChange: Pick<LayoutChange, 'givenUpBefore'>;
  readonly openDisk: (record: DiskRecord) => OpenDisk | null;
  /** The hosts' free space, without deducting what replicas that are out of sync may still take. */
  readonly hostsAsTheyAre: (only?: HostId) => PlacementHost[];
  /** See `PartialRepair.giveWayTo`. */
  readonly onBlocked: (rebuild: BlockedRebuild) => Promise<void>;
}

export class LayoutPlanner {
  readonly #options: LayoutPlannerOptions;

  constructor(options: LayoutPlannerOptions) {
    this.#options = options;
  }

  /** Returns the next step, if there is one and this host has the disk open. */
  step(record: DiskRecord): LayoutAction | null {
    const { openDisk, moves, replicaSpace, placementHosts } = this.#options;
    const disk = openDisk(record);
    if (disk === null) return null;
    const { next } = record;
    const isFilling = disk.fillProgress() !== null;
    // The directory may lag behind what this host has done itself.
    if (next === undefined && isFilling) return null;
    if (next !== undefined && !isFilling) return { kind: 'dropAborted', next };
    const copy = (what: CopyKind): LayoutAction => ({ kind: 'copy', what });
    const step = layoutStep(record, this.#viewOf(record));
    if (step === null) {
      if (stripeMoveOf(record.blueprint) !== null) return null;
      if (this.isLastCopyCrowded(record)) {
        // Whether the missing replica has a place depends on the amount of data.
        if (!record.blueprint.thick) replicaSpace.measure(record, disk).catch(() => undefined); // the disk was closed
        if (this.#relief(record, placementHosts()) !== null) return copy('relieve');
      }
      return this.#twin(record) && copy('twin');
    }
    switch (step.kind) {
      case 'spread':
      case 'move':
        return moves.isDue(record) ? copy('move') : null;
      case 'addMirror':
        return copy(this.#isLoneLayer(record) && this.#twin(record) ? 'twin' : 'addMirror');
      case 'restripe':
        return copy('restripe');
      default:
        return step;
    }
  }

  /** Places the copy that `step` has just named. Null: it is not to be made after all. Throws `no-capacity`. */
  async place(record: DiskRecord, what: CopyKind): Promise<PlannedCopy | null> {
    if (what === 'refit') return this.#refit(record);
    const { moves, replicaSpace } = this.#options;
    const choices: Record<typeof what, Choose> = {
      restripe: (disk, hosts) => this.#layout(disk, hosts),
      addMirror: (disk, hosts) => this.#mirror(disk, hosts),
      move: (disk, hosts) => copyFor(moves.plan(disk, hosts, replicaSpace.dataBytes(disk))),
      relieve: (disk) => copyFor(this.#relief(disk, this.#options.placementHosts())),
      twin: (disk) => this.#twin(disk),
    };
    const copy = await this.#measured(record, choices[what]);
    // The error becomes an obstacle, which keeps all hosts from planning the move by its data again.
    if (copy === null && what === 'move' && moves.isDue(record))
      throw new HoldfastError(
        'no-capacity',
        'its data would nearly fill each device that could take it',
      );
    return copy;
  }

  /** Places the successor of a component that is out of sync. Throws `no-capacity`. */
  async placeRebuild(record: DiskRecord, lost: Component): Promise<Copy | null> {
    const { placementHosts, hostsAsTheyAre, onBlocked } = this.#options;
    const choose = (disk: DiskRecord, hosts: PlacementHost[]): Copy => {
      const to = rebuildTarget(this.#options, hosts, disk, lost);
      return { by: 'replacement', record: to.record, old: lost, to };
    };
    try {
      const marked = byItsData(record);
      if (marked === null || ifRoom(() => choose(record, placementHosts()))?.record === record)
        return await this.#measured(record, choose);
      // Until the record is marked as overcommitted, `placementHosts` counts the disk's stale components with their whole
      // size, so `hostsAsTheyAre` is used. The next step of the repair places the component again.
      return await this.#measured(marked, choose, hostsAsTheyAre);
    } catch (error) {
      if (isError(error, 'no-capacity') && placedPartials(record).length > 0)
        await onBlocked(await this.#blocked(record, lost));
      throw error;
    }
  }

  /** Whether the disk's only whole replica is on a full device. */
  isLastCopyCrowded(record: DiskRecord): boolean {
    return crowdedLastCopy(record, (one) => this.#isOnFullDevice(one)) !== null;
  }

  /** Whether the component's device rejected the last resync, as far as this host knows. */
  wasRefused(record: DiskRecord, { id }: Component): boolean {
    return this.#options.openDisk(record)?.refusedReplicas().includes(id) === true;
  }

  /** Whether the component's device has filled up during its first copy, or while the disk has no whole replica, so that
   * balancing cannot move it. Waiting for `repairDelay` would gain nothing then. */
  isCrowdedOut(record: DiskRecord, one: Component): boolean {
    const { layoutChange, replicaSpace } = this.#options;
    const givenUp = layoutChange.givenUpBefore(one.id);
    // A copy that fills a device for the second time waits, or a disk that fits nowhere would go back and forth.
    const isUrgent =
      givenUp === undefined
        ? !record.inSync.includes(one.id) && wholeReplicas(record).length === 0
        : !givenUp.includes(one.store);
    return isUrgent && this.wasRefused(record, one) && replicaSpace.isBeyondLimit(one);
  }

  #viewOf(record: DiskRecord) {
    const { self, sites, relocations, absence, isStoreReachable } = this.#options;
    // A move gives up a successor whose device has filled up or fails, and is planned again.
    const { mirrors } = record.blueprint;
    const move = stripeMoveOf(record.blueprint);
    const hasSuccessor =
      mirrors.length > replicaCount(record.policy) && relocations.choosesSuccessor(record);
    const isSuccessor = (one: Component): boolean =>
      move === null
        ? hasSuccessor && mirrors.at(-1)?.stripes.includes(one) === true
        : one.id === move.to.id;
    const isStuck = (one: Component): boolean =>
      isSuccessor(one) && !record.inSync.includes(one.id) && this.wasRefused(record, one);
    return {
      self,
      sites: sitesFor(record, sites),
      isAway: (one: Component) => !isStoreReachable(one.host, one.store) || isStuck(one),
      isLost: (one: Component) => absence.isGone(one.host, one.store) || isStuck(one),
      isLeaving: (one: Component) => relocations.isLeaving(record, one),
      isCrowded: (one: Component) => this.#isOnFullDevice(one),
    };
  }

  /** A copy that goes by the disk's data is placed again when that has been measured. Throws `no-capacity` if it does not fit. */
  async #measured(
    record: DiskRecord,
    choose: Choose,
    hosts: () => PlacementHost[] = this.#options.placementHosts,
  ): Promise<PlannedCopy | null> {
    const { replicaSpace } = this.#options;
    const first = choose(record, hosts());
    if (first === null || !isOvercommitted(first.record)) return first;
    await this.#measure(record);
    const copy = replicaSpace.place(first.record, (some) => choose(first.record, some), hosts());
    if (copy !== null) replicaSpace.assertRoom(copy.record, partsOf(copy));
    return copy;
  }

  async #measure(record: DiskRecord): Promise<void> {
    const { openDisk, replicaSpace, directory } = this.#options;
    const disk = openDisk(record);
    if (disk === null) throw new HoldfastError('conflict', 'the disk was closed');
    await replicaSpace.measure(record, disk);
    assertCurrent(directory, record);
  }

  /** A whole layout for the policy, on the present hosts if possible. */
  #layout(record: DiskRecord, hosts: readonly PlacementHost[]): Copy {
    const { sizeBytes, blueprint } = record;
    const present = [...new Set(components(blueprint).map(({ host }) => host))];
    return bySizeOrData(record, true, (shaped) => {
      const shape = shapeOf(shaped);
      const stripes = stripesFor(shape, sizeBytes, hosts);
      const { dataHosts } = placeObject({ ...shape, stripes }, sizeBytes, hosts, present);
      return { by: 'layout', record: shaped, places: dataHosts };
    });
  }

  /** One more mirror of the same shape as the others. */
  #mirror(record: DiskRecord, hosts: readonly PlacementHost[]): Copy {
    const stripes = record.blueprint.mirrors[0]?.stripes ?? [];
    const taken = [...hostsOfOthers(record.blueprint)];
    const to = placeSuccessor(this.#options, hosts, record, { reason: 'policy', stripes, taken });
    return { by: 'mirror', record: to.record, to };
  }

  async #refit(record: DiskRecord): Promise<Copy | null> {
    const { refits, replicaSpace } = this.#options;
    const marked: DiskRecord = { ...record, overcommitted: true };
    await this.#measure(record);
    const refit = refits.plan(record, replicaSpace.dataBytes(marked));
    const copy: Copy | null = refit && { by: 'layout', record: marked, places: refit.places };
    if (copy !== null) replicaSpace.assertRoom(marked, partsOf(copy));
    return copy;
  }

  /** Like a twin, this goes by the last estimate of the data, so a copy that fits nowhere keeps no other step waiting. */
  #relief(record: DiskRecord, hosts: readonly PlacementHost[]): Move | null {
    const { replicaSpace } = this.#options;
    const isFull = (one: Component): boolean => this.#isOnFullDevice(one);
    const last = crowdedLastCopy(record, isFull);
    if (last === null) return null;
    const dataBytes = replicaSpace.recentDataBytes(record);
    const alone = last.stripes.length > 1 ? last.stripes.find(isFull) : undefined;
    return planRelief(this.#options, record, last, hosts, { dataBytes, alone });
  }

  #twin(record: DiskRecord): Copy | null {
    const plan = this.#isLoneLayer(record) ? planLayerTwin : planTwin;
    const { to, lost } = plan(this.#twinView(record), record) ?? {};
    if (to === undefined) return null;
    const copy = { record: to.record, to };
    return lost ? { ...copy, by: 'replacement', old: lost } : { ...copy, by: 'mirror' };
  }

  #twinView(record: DiskRecord): TwinView {
    const { obstacles, placementHosts, replicaSpace } = this.#options;
    const dataBytes = replicaSpace.recentDataBytes(record);
    return { ...this.#viewOf(record), obstacles, hosts: placementHosts, dataBytes };
  }

  /** A twin counts as a place too, because the disk gets one when no other host has room. */
  async #blocked(record: DiskRecord, lost: Component): Promise<BlockedRebuild> {
    const { placementHosts, replicaSpace } = this.#options;
    const shaped = byItsData(record) ?? record;
    if (isOvercommitted(shaped)) await this.#measure(record);
    const share = isOvercommitted(shaped) ? replicaSpace.dataBytes(shaped) / record.sizeBytes : 1;
    const neededBytes = Math.min(1, share) * lost.sizeBytes;
    const fitsWith = (store: StoreId, freedBytes: number): boolean => {
      const hosts = withFreed(placementHosts(), store, freedBytes);
      const withRoom = hosts.map((host) => ({
        ...host,
        devices: devicesAt(host).filter((one) => availableBytesOn(one) >= neededBytes),
      }));
      const to = ifRoom(() => rebuildTarget(this.#options, withRoom, shaped, lost));
      if (to !== null) return to.store === store;
      const view = { ...this.#twinView(record), hosts: () => hosts, isLeaving: () => false };
      return planTwin(view, record) !== null;
    };
    const stripe = placedComponents(record.blueprint).find(({ id }) => id === lost.id)?.stripe ?? 0;
    return { record, stripe, neededBytes, fitsWith };
  }

  #isOnFullDevice({ host, store }: Component): boolean {
    const devices = this.#options.hostsAsTheyAre(host).flatMap(devicesAt);
    return devices.some((one) => one.store === store && availableBytesOn(one) <= 0);
  }

  /** Whether the disk is a snapshot's layer that has one replica, and should have more. */
  #isLoneLayer({ vm, name, blueprint, policy, next }: DiskRecord): boolean {
    if (blueprint.mirrors.length > 1 || replicaCount(policy) < 2 || next !== undefined)
      return false;
    const namespace = this.#options.directory.namespace(vm);
    const disks = namespace === null ? [] : objectDisks(specOf(namespace).disks ?? []);
    return disks.some((one) => one.name === name && one.media === 'layer');
  }
}

function copyFor(move: Move | null): PlannedCopy | null {
  if (move === null) return null;
  const copy = { move, record: move.to.record, to: move.to };
  const [old] = move.to.alone ?? [];
  return old ? { ...copy, by: 'stripe', old } : { ...copy, by: 'mirror' };
}
