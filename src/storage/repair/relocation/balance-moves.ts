// Finds the best move of one replica off a device, for one goal. Within a host one stripe moves alone. A move to another
// host copies all stripes.

import type { HostId, ObjectId, StoreId } from '../../../model/ids.ts';
import { replicaCount } from '../../../model/policy.ts';
import { sum } from '../../../model/primitives/totals.ts';
import type { Component } from '../../../model/record.ts';
import type { Work } from '../../../ports/slices.ts';
import { availableBytesOn, capacityOf, roomOn } from '../../placement/offers.ts';
import type { Sites } from '../../placement/sites.ts';
import { isOvercommitted } from '../replica-space.ts';
import { criticalAt, fillingAt, type Goal, toleratedGap, usedLimit } from './balance-goals.ts';
import {
  type BalancedDisk,
  copyBytes,
  type DeviceLoad,
  type DeviceLoads,
  type HeldReplica,
} from './balance-loads.ts';
import { keepsSites, replicasOf } from './rules.ts';

/** The writer reserves space by its own estimate of the data, which may be a little higher. */
const estimateSlack = 1.03;
/** A move is not worth its effort if it lowers the level of its source by less than this. */
const minGain = 0.001;
/** A replica is tried on its own host, and on this many of the emptiest hosts that can take it. */
const triedHosts = 4;
/** Factors on the gain of a move. Another host changes the voters, and the VM's own host has the local reads. */
const preference = { otherHost: 0.7, leavesVm: 0.25, otherClass: 0.5, systemDrive: 0.01 };

export interface Move extends HeldReplica {
  /** The device of each stripe. */
  readonly places: readonly DeviceLoad[];
  /** The only stripe that is copied. Null: all are. */
  readonly alone: Component | null;
  /** Only the disk's data fits on the devices, and its size may not. */
  readonly isOvercommitted: boolean;
}

interface SearchOptions {
  readonly loads: DeviceLoads;
  readonly sites: Sites;
  readonly goal: Goal;
  readonly slots: { isFree(store: StoreId): boolean; mayReceive(host: HostId): boolean };
  /** A disk has one move at a time. */
  readonly moved: ReadonlySet<ObjectId>;
}

/** A replica that may leave a device. */
interface Candidate extends HeldReplica {
  readonly source: DeviceLoad;
  /** Its stripe on the source that is to leave first. */
  readonly stripe: Component;
  /** `stripe`: that moves alone, within its host. `away`: the replica goes to another host. `replica`: it goes anywhere. */
  readonly way: 'stripe' | 'away' | 'replica';
  /** What leaves the source for each byte that is copied: more if the disk grows, and less if it is striped. */
  readonly efficiency: number;
  /** No move of it scores higher. */
  readonly bestScore: number;
  /** The source is about to stop its guests, so a worse place than the present one will do. */
  readonly isCritical: boolean;
}

export class MoveSearch {
  readonly #options: SearchOptions;
  /** The devices of each host that may receive a replica, the host with the emptiest device first. */
  readonly #hosts: readonly (readonly DeviceLoad[])[];

  constructor(options: SearchOptions) {
    const { loads, goal, slots } = options;
    this.#options = options;
    this.#hosts = loads.byHost
      .map((all) =>
        all.filter(
          ({ state, host }) =>
            slots.isFree(state.store) && host.maintenance === undefined && !state.isAvoided,
        ),
      )
      .filter(([first]) => first !== undefined && slots.mayReceive(first.host.host))
      .map((devices) => ({
        devices,
        level: Math.min(...devices.map((it) => it.level(goal.measure))),
      }))
      .sort((a, b) => a.level - b.level)
      .map(({ devices }) => devices);
  }

  /** The fullest first. */
  sources(): DeviceLoad[] {
    const { loads, goal, slots } = this.#options;
    return loads.all
      .filter((one) => one.replicas.length > 0 && goal.limit(one) > 0)
      .filter(({ state }) => slots.isFree(state.store))
      .sort((a, b) => a.level(goal.measure) - b.level(goal.measure))
      .reverse();
  }

  *bestFrom(source: DeviceLoad): Work<Move | null> {
    const { goal } = this.#options;
    const isCritical = goal.why === 'filling' && source.level(goal.measure) >= criticalAt(source);
    const hosts = this.#hosts.flatMap((devices) => this.#headroom(devices, source, isCritical));
    let best: { readonly move: Move; readonly score: number } | null = null;
    for (const candidate of hosts.length === 0 ? [] : this.#candidates(source, isCritical)) {
      if (best !== null && best.score >= candidate.bestScore) break;
      yield;
      const { disk, replica, stripe } = candidate;
      const weightBytes = copyBytes(goal.measure, disk, stripe);
      const dataBytes = disk.use === null ? 0 : copyBytes('used', disk, stripe);
      let found = 0;
      for (const { host, devices, belowLimitBytes, freeBytes } of hosts) {
        if (weightBytes > belowLimitBytes || dataBytes > freeBytes) continue;
        if ((found >= triedHosts && host !== replica.host) || !this.#mayGoTo(candidate, host))
          continue;
        const move = this.#moveTo(candidate, devices);
        const score = move === null ? 0 : this.#score(candidate, move);
        if (move === null || score <= 0) continue;
        found += 1;
        if (best === null || score > best.score) best = { move, score };
      }
    }
    return best?.move ?? null;
  }

  /** The most promising first. */
  #candidates(source: DeviceLoad, isCritical: boolean): Candidate[] {
    const { goal, moved, slots } = this.#options;
    const { store, totalBytes = 0 } = source.state;
    // Even an empty replica leaves a system drive, or a full device on which its guest would wait.
    const takesAny =
      goal.why === 'system-drive' ||
      goal.measure === 'provisioned' ||
      (isCritical && source.level('used') >= source.fullAt);
    const found: Candidate[] = [];
    for (const { disk, replica } of source.replicas) {
      if (moved.has(disk.record.id)) continue;
      const { stripes } = replica;
      const here = stripes.filter((one) => one.store === store);
      const stripe = here.find(({ id }) => !disk.record.inSync.includes(id)) ?? here[0];
      if (stripe === undefined) continue;
      const add = (way: Candidate['way'], freed: readonly Component[], copied = freed): void => {
        const freedBytes = sum(freed.map((one) => source.weigh(goal.measure, disk, one)));
        if (freedBytes < minGain * totalBytes && !takesAny) return;
        const copiedBytes = sum(copied.map((one) => source.weigh('used', disk, one)));
        const efficiency =
          goal.measure === 'provisioned' ? 1 : Math.min(2, (freedBytes + 1) / (copiedBytes + 1));
        const bestScore = (efficiency * freedBytes) / Math.max(1, totalBytes);
        found.push({ disk, replica, stripe, way, source, isCritical, efficiency, bestScore });
      };
      const hasTwoWays = stripes.length > 1;
      if (hasTwoWays) add('stripe', [stripe]);
      if (stripes.every((one) => slots.isFree(one.store)))
        add(hasTwoWays ? 'away' : 'replica', here, stripes);
    }
    return found.sort((a, b) => b.bestScore - a.bestScore);
  }

  /** The most that any of a host's devices could take, which rules out most replicas at little cost. None if all of them
   * are too full. */
  #headroom(devices: readonly DeviceLoad[], source: DeviceLoad, isCritical: boolean) {
    const { goal } = this.#options;
    const below = (goal.targetBelow ?? goal.limit)(source);
    let [belowLimitBytes, freeBytes] = [-1, -1];
    for (const one of devices) {
      const level = one.level(goal.measure);
      if (level >= below || one === source || (one.isSystemDrive && !isCritical)) continue;
      const bytes = (this.#limitOn(one, source) - level) * (one.state.totalBytes ?? 0);
      belowLimitBytes = Math.max(belowLimitBytes, bytes);
      freeBytes = Math.max(freeBytes, availableBytesOn(one.state));
    }
    const { host } = (devices[0] as DeviceLoad).host;
    return belowLimitBytes < 0 ? [] : [{ host, devices, belowLimitBytes, freeBytes }];
  }

  #mayGoTo({ disk, replica, way, isCritical }: Candidate, to: HostId): boolean {
    const { goal, sites } = this.#options;
    const { record, runsOn, reach } = disk;
    if (to === replica.host) return way !== 'away';
    if (way === 'stripe' || reach !== 'cluster' || goal.why === 'system-drive') return false;
    if (replica.host === runsOn && goal.why !== 'filling') return false;
    // A VM whose disks have one replica each would depend on one more host.
    if (replicaCount(record.policy) === 1 && goal.measure !== 'provisioned' && !isCritical)
      return false;
    if (replicasOf(record).some(({ host }) => host === to)) return false;
    return keepsSites(sites, record, replica.host, to);
  }

  /** A disk is marked as overcommitted only if its size does not fit. */
  #moveTo(candidate: Candidate, devices: readonly DeviceLoad[]): Move | null {
    const { disk, replica } = candidate;
    const mayOvercommit =
      this.#options.goal.measure !== 'provisioned' &&
      disk.use !== null &&
      isOvercommitted({ ...disk.record, overcommitted: true });
    const isMarked = isOvercommitted(disk.record);
    const places = this.#spread(candidate, devices, mayOvercommit || isMarked);
    if (places === null) return null;
    const alone = candidate.way === 'stripe' ? candidate.stripe : null;
    const copies = replica.stripes.flatMap((one, at) =>
      (alone ?? one) === one ? { sizeBytes: one.sizeBytes, device: places[at] as DeviceLoad } : [],
    );
    const sizeOn = (device: DeviceLoad): number =>
      sum(copies.map((one) => (one.device === device ? one.sizeBytes : 0)));
    const fits = copies.every(({ device }) => sizeOn(device) <= availableBytesOn(device.state));
    return { disk, replica, places, alone, isOvercommitted: mayOvercommit && (isMarked || !fits) };
  }

  /** One stripe leaves the source, and the others keep their devices if they can. A stripe that needs a device takes the
   * emptiest of those with the fewest stripes. */
  #spread(
    candidate: Candidate,
    devices: readonly DeviceLoad[],
    mayOvercommit: boolean,
  ): DeviceLoad[] | null {
    const { goal, loads } = this.#options;
    const { disk, replica, source } = candidate;
    const { stripes } = replica;
    const isAlone = candidate.way === 'stripe';
    const places: (DeviceLoad | undefined)[] = stripes.map(() => undefined);
    const countOn = (device: DeviceLoad) => places.filter((one) => one === device).length;
    const hasRoom = (device: DeviceLoad, stripe: Component) =>
      this.#hasRoom(disk, device, stripe, isAlone ? 1 : countOn(device) + 1, mayOvercommit);
    for (const [at, stripe] of stripes.entries()) {
      if (stripe === candidate.stripe) continue;
      const present = loads.of(stripe.store);
      if (present === undefined && isAlone) return null;
      if (present === undefined) continue;
      // Unless the stripe moves alone, a stripe that keeps its device needs room there for a second copy.
      const mayStay = devices.includes(present) && !present.isSystemDrive;
      if (isAlone || (mayStay && hasRoom(present, stripe))) places[at] = present;
    }
    for (const [at, stripe] of stripes.entries()) {
      if (places[at] !== undefined) continue;
      const levelOn = (device: DeviceLoad): number =>
        this.#levelAfter(candidate, places.with(at, device), device, goal.measure);
      const [best] = devices
        .filter(
          (device) =>
            device !== source &&
            hasRoom(device, stripe) &&
            this.#mayTake(candidate, device, stripe.sizeBytes, countOn(device) + 1) &&
            levelOn(device) <= this.#limitOn(device, source) &&
            this.#levelAfter(candidate, places.with(at, device), device, 'used') <=
              usedLimit(goal, source, device),
        )
        .sort(
          (a, b) =>
            Number(a.isSystemDrive) - Number(b.isSystemDrive) ||
            countOn(a) - countOn(b) ||
            levelOn(a) - levelOn(b),
        );
      if (best === undefined) return null;
      places[at] = best;
    }
    return places as DeviceLoad[];
  }

  /** Whether `count` such stripes fit below `fullAtPercent`. Only a move that is optional keeps to the default ratio of
   * overcommitment. */
  #hasRoom(
    disk: BalancedDisk,
    device: DeviceLoad,
    stripe: Component,
    count: number,
    mayOvercommit: boolean,
  ): boolean {
    const { state } = device;
    const shape = { stripes: 1, mayOvercommit, isCopy: this.#options.goal.why !== 'balance' };
    if (count * stripe.sizeBytes > roomOn(state, shape)) return false;
    if (disk.use === null) return true;
    const dataBytes = Math.min(
      stripe.sizeBytes,
      device.weigh('used', disk, stripe) * estimateSlack,
    );
    return count * dataBytes <= availableBytesOn(state);
  }

  /** Whether the device is a fit place for `count` stripes of the replica, whatever its space. */
  #mayTake(candidate: Candidate, device: DeviceLoad, sizeBytes: number, count: number): boolean {
    const { goal } = this.#options;
    const { disk, replica, source, isCritical } = candidate;
    const { state } = device;
    if ((disk.record.policy.deviceClass ?? state.class) !== state.class) return false;
    const isLastResort = isCritical && source.level('used') >= source.fullAt;
    if (disk.formerStores.includes(state.store) && !isLastResort) return false;
    if (isLastResort) return true;
    if (device.isSystemDrive && !isCritical) return false;
    // On a device that is too small, repair would give the disk a new layout.
    const present = replica.stripes.filter(({ store }) => store === source.state.store).length;
    const fillableBytes = Math.min(sizeBytes, capacityOf(source.state) / present);
    if (count * fillableBytes > capacityOf(state)) return false;
    if (goal.why !== 'balance') return true;
    const isEmptyEnough = device.level(goal.measure) < (goal.targetBelow ?? goal.limit)(source);
    const isOfClass = state.class === source.state.class || source.isSystemDrive;
    return (
      isEmptyEnough &&
      isOfClass &&
      count <= Math.max(1, present - Number(device.host === source.host))
    );
  }

  /** The votes and the system need the rest of a system drive. */
  #limitOn(device: DeviceLoad, source: DeviceLoad): number {
    const limit = this.#options.goal.limit(source);
    return device.isSystemDrive ? Math.min(limit, fillingAt(device)) : limit;
  }

  #levelAfter(
    { disk, replica }: HeldReplica,
    places: readonly (DeviceLoad | undefined)[],
    device: DeviceLoad,
    measure: Goal['measure'],
  ): number {
    let addedBytes = 0;
    for (const [at, stripe] of replica.stripes.entries()) {
      const change = Number(places[at] === device) - Number(stripe.store === device.state.store);
      if (change !== 0) addedBytes += change * device.weigh(measure, disk, stripe);
    }
    return device.level(measure, addedBytes);
  }

  /** How far the move lowers the highest level among its devices, weighted by its cost. 0: it is not to be made. */
  #score(candidate: Candidate, { places }: Move): number {
    const { why, measure } = this.#options.goal;
    const { disk, replica, source, efficiency } = candidate;
    const targets = places.filter(({ state }, at) => state.store !== replica.stripes[at]?.store);
    const after = (by: Goal['measure']) => ({
      source: this.#levelAfter(candidate, places, source, by),
      target: Math.max(...targets.map((one) => this.#levelAfter(candidate, places, one, by))),
    });
    if (why === 'balance' && disk.use !== null) {
      // An optional move must not give balancing a reason for the next one.
      const expected = after('expected');
      if (expected.target > expected.source + toleratedGap / 2) return 0;
    }
    const levels = after(measure);
    const freed = source.level(measure) - levels.source;
    const gain =
      why === 'system-drive' ? freed : Math.min(freed, source.level(measure) - levels.target);
    const staysOnHost = targets[0]?.host === source.host;
    const factors = [
      efficiency,
      staysOnHost ? 1 : preference.otherHost,
      !staysOnHost && replica.host === disk.runsOn ? preference.leavesVm : 1,
      targets.some(({ state }) => state.class !== source.state.class) ? preference.otherClass : 1,
      targets.some(({ isSystemDrive }) => isSystemDrive) ? preference.systemDrive : 1,
    ];
    return factors.reduce((product, factor) => product * factor, Math.max(gain, Number.EPSILON));
  }
}
