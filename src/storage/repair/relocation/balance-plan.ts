// Plans moves of replicas from fuller devices to emptier ones, greedily: for each goal of `balance-goals.ts`, the
// fullest device gives up the replica whose move gains most. See docs/internals/protocols/space.md, "Balancing".

import type { HostId, StoreId } from '../../../model/ids.ts';
import type { Component } from '../../../model/record.ts';
import { forEachOf, type Work } from '../../../ports/slices.ts';
import type { ReplicaRelocation } from '../../api/relocation.ts';
import type { PlacementHost } from '../../placement/offers.ts';
import type { Sites } from '../../placement/sites.ts';
import type { Goal } from './balance-goals.ts';
import { type BalancedDisk, type DeviceLoad, DeviceLoads } from './balance-loads.ts';
import { type Move, MoveSearch } from './balance-moves.ts';
import { claimRoom } from './balance-room.ts';
import type { Measurements } from './disk-growth.ts';
import type { RelocationOrder } from './messages.ts';

const maxPlanned = 50;
/** How many moves run at once: in the cluster, and to one host. A device takes part in one. */
const maxRunning = { total: 16, toHost: 2 };

export interface BalanceInput {
  readonly hosts: readonly PlacementHost[];
  /** All disks, also those that cannot move. */
  readonly disks: readonly BalancedDisk[];
  readonly sites: Sites;
  readonly measured: Measurements;
  readonly goals: readonly Goal[];
  /** The moves that are under way. */
  readonly running: readonly PlannedRelocation[];
  /** All moves of the plan can begin now. Otherwise some wait for earlier ones. */
  readonly isImmediate: boolean;
}

export interface PlannedRelocation {
  readonly order: RelocationOrder;
  readonly relocation: ReplicaRelocation;
  /** The devices that lose a stripe. */
  readonly left: readonly StoreId[];
  readonly goal: Goal;
}

export function* planBalance(input: BalanceInput): Work<PlannedRelocation[]> {
  const { sites } = input;
  const loads = new DeviceLoads(input.hosts, input.measured);
  const largestFirst = input.disks.toSorted(
    (a, b) => b.record.sizeBytes - a.record.sizeBytes || (a.name < b.name ? -1 : 1),
  );
  yield* forEachOf(largestFirst, (disk) => loads.add(disk));
  const plan: PlannedRelocation[] = [];
  const moved = new Set(input.running.map(({ order }) => order.disk));
  const occupying = () => (input.isImmediate ? [...input.running, ...plan] : input.running);
  const isComplete = () =>
    plan.length >= maxPlanned || (input.isImmediate && occupying().length >= maxRunning.total);
  for (const goal of input.goals) {
    const stuck = new Set<DeviceLoad>();
    while (!isComplete()) {
      const slots = new Slots(occupying());
      const search = new MoveSearch({ loads, sites, goal, slots, moved });
      const move = yield* firstMove(search, stuck);
      if (move === null) break;
      moved.add(move.disk.record.id);
      plan.push(taken(loads, goal, move));
    }
    const [fullest] = stuck;
    if (goal.claimsRoom && fullest !== undefined) yield* claimRoom(loads, sites, fullest);
  }
  return plan;
}

function* firstMove(search: MoveSearch, stuck: Set<DeviceLoad>): Work<Move | null> {
  for (const source of search.sources().filter((one) => !stuck.has(one))) {
    const move = yield* search.bestFrom(source);
    if (move !== null) return move;
    stuck.add(source);
  }
  return null;
}

/** Which devices and hosts are free for another move beside the running ones. */
export class Slots {
  readonly #running: readonly PlannedRelocation[];
  readonly #busy: ReadonlySet<StoreId>;

  constructor(running: readonly PlannedRelocation[]) {
    this.#running = running;
    this.#busy = new Set(running.flatMap(({ left, order }) => [...left, ...order.to.stores]));
  }

  isFree(store: StoreId): boolean {
    return !this.#busy.has(store);
  }

  mayReceive(host: HostId): boolean {
    return this.#running.filter(({ order }) => order.to.host === host).length < maxRunning.toHost;
  }

  admits({ left, order: { to } }: PlannedRelocation): boolean {
    const areFree = [...left, ...to.stores].every((store) => this.isFree(store));
    return areFree && this.mayReceive(to.host) && this.#running.length < maxRunning.total;
  }
}

/** Counts the move as done. */
function taken(loads: DeviceLoads, goal: Goal, move: Move): PlannedRelocation {
  const { why } = goal;
  const { disk, replica, places, alone, isOvercommitted } = move;
  const { record } = disk;
  const to = (places[0] as DeviceLoad).host.host;
  const left = new Map<StoreId, string>();
  const gaining = new Set<string>();
  for (const [stripe, target] of places.entries()) {
    const component = replica.stripes[stripe] as Component;
    const source = loads.of(component.store);
    if (source === target) continue;
    source?.count(disk, component, -1);
    target.count(disk, component, 1);
    const measure = isOvercommitted ? 'used' : 'provisioned';
    target.reserve(target.weigh(measure, disk, component), component.sizeBytes);
    left.set(component.store, source?.state.name ?? component.store);
    gaining.add(target.state.name ?? target.state.store);
  }
  const isCopied = (_: unknown, at: number): boolean =>
    alone === null || alone === replica.stripes[at];
  return {
    left: [...left.keys()],
    goal,
    order: {
      disk: record.id,
      from: replica.stripes.filter(isCopied).map(({ id }) => id),
      to: { host: to, stores: places.filter(isCopied).map(({ state }) => state.store) },
      why,
      ...(isOvercommitted && { isOvercommitted }),
    },
    relocation: {
      disk: disk.name,
      sizeBytes: alone?.sizeBytes ?? record.sizeBytes,
      from: replica.host,
      fromDevices: [...left.values()],
      to,
      toDevices: [...gaining],
      reason: why,
    },
  };
}
