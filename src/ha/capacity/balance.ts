// Plans migrations that even out the measured load, and that bring VMs to their data (docs/operating/capacity.md).
//
// No move gives a reason for its reversal: a move for load must lower the higher of its two hosts, and no move may bring
// its target near an overload in any other respect.

import type { ReserveSize } from '../../model/ha/capacity.ts';
import { hasRoom, joint } from '../../model/ha/footprint.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { cutOff } from '../../model/network/guest-networks.ts';
import { requiredNetworks } from '../../model/vm/capabilities.ts';
import { affinityScore } from '../../model/vm/vm.ts';
import type { Work } from '../../ports/slices.ts';
import type { BalancePlanReply, BalancingMove, HostLoad } from '../../schema/cluster/capacity.ts';
import { compareByRules, dataDistance, isSuited, type Target } from '../placement/placement.ts';
import { FailureModel } from './failure-model.ts';
import { relocated, type Snapshot, type SnapshotVm } from './snapshot.ts';
import { reserveProblem } from './tolerance.ts';

/** In shares of a host's capacity. */
const thresholds = {
  /** A host is overloaded if it is this busy, and this far above the least loaded host. */
  busy: 0.5,
  gap: 0.2,
  /** How far a target must stay from both. */
  margin: 0.1,
  minGain: 0.01,
} as const;

/** Bounds the checks of one plan. Each can take as long as a what-if. */
const maxReserveChecks = 20;

const resources = ['cpu', 'memory'] as const;
type Resource = (typeof resources)[number];
type Amounts = Record<Resource, number>;

/** With the size of the failover reserve. */
export interface BalanceInput extends ReserveSize {
  readonly snapshot: Snapshot;
  /** By host, the load of its VMs. Other hosts take no part. */
  readonly loads: ReadonlyMap<HostId, ReadonlyMap<VmId, HostLoad>>;
  readonly maxMoves: number;
  readonly mayMove: (vm: VmId, from: HostId, reason: BalancingMove['reason']) => boolean;
  /** Checks what the snapshot does not show, such as the compatibility of the two hosts. */
  readonly isRefused: (vm: VmId, to: HostId) => boolean;
}

interface LoadedHost extends Pick<Target, 'host' | 'siteHosts'> {
  readonly capacity: Amounts;
  readonly used: Amounts;
  /** What its VMs without a measurement may use. It counts when the host is a target. */
  readonly unmeasured: Amounts;
}

interface Candidate {
  readonly members: readonly SnapshotVm[];
  readonly load: Amounts;
  readonly from: LoadedHost;
  readonly to: LoadedHost;
  readonly reason: BalancingMove['reason'];
  readonly score: number;
}

export function* planBalance(input: BalanceInput): Work<Omit<BalancePlanReply, 'isAutomatic'>> {
  const balancer = new Balancer(input, yield* FailureModel.of(input.snapshot));
  const before = balancer.percentages();
  const moves: BalancingMove[] = [];
  while (moves.length < input.maxMoves) {
    const move = yield* balancer.next();
    if (move === null) break;
    moves.push(move);
  }
  const after = balancer.percentages();
  const hosts = before.map(({ host, cpu, memory }, index) => ({
    host,
    cpuPercent: cpu,
    memoryPercent: memory,
    cpuPercentAfter: after[index]?.cpu ?? 0,
    memoryPercentAfter: after[index]?.memory ?? 0,
  }));
  return { hosts, moves, notes: balancer.notes(moves.length === input.maxMoves) };
}

/** The resources of which each host has too little, as `HOST RESOURCE`. */
export function* overloadsOf(input: BalanceInput): Work<string[]> {
  const balancer = new Balancer(input, yield* FailureModel.of(input.snapshot));
  return balancer.overloads().map(({ from, resource }) => `${from.host} ${resource}`);
}

/** The VM and the members of its group that run. */
export function migratingWith(model: FailureModel, vm: SnapshotVm): SnapshotVm[] {
  if (vm.together === undefined) return [vm];
  return [...model.related([vm])].filter((it) => it.together === vm.together && it.host !== null);
}

/** Returns a function that says whether the VM and its group fit a host, and no rule, hard or soft, suffers there. */
export function suitability(model: FailureModel, vm: SnapshotVm): (to: HostId) => boolean {
  const members = migratingWith(model, vm);
  const source = model.target(vm.host);
  const rules = model.rulesAround([vm]);
  const antiAffinityCounts = rules.antiAffinityCounts(vm.vm);
  const footprint = joint(members.map(({ used }) => used));
  const preferences = { prefer: null, failedHosts: [], affinity: undefined, dataHosts: [] };
  const everyMember = rules.unitOf(vm.vm)?.members ?? [];
  const networks = members.flatMap(({ requires }) => requiredNetworks(requires));
  return (to) => {
    const target = model.target(to);
    if (source === undefined || target === undefined || target === source) return false;
    if (members.some(({ isImmovable }) => isImmovable)) return false;
    if (target.isQuarantined === true || !hasRoom(target, footprint)) return false;
    if (target.hasLostLink === true || cutOff(target.offer, networks).length > 0) return false;
    return (
      members.every((it) => it.host === vm.host && isSuited(it, target)) &&
      everyMember.every(
        ({ affinity }) => affinityScore(affinity, to) >= affinityScore(affinity, source.host),
      ) &&
      (antiAffinityCounts.get(to) ?? 0) <= (antiAffinityCounts.get(source.host) ?? 0) &&
      compareByRules(target, source, { antiAffinityCounts, ...preferences }) <= 0 &&
      rules.moveRefusal(vm.vm, to) === null
    );
  };
}

class Balancer {
  readonly #input: BalanceInput;
  readonly #hosts: readonly LoadedHost[];
  #model: FailureModel;
  /** VMs that have moved, or that the reserve keeps in place. */
  readonly #settled = new Set<VmId>();
  #reserveChecks = 0;
  #reserveProblem: string | null = null;
  #unmeasuredVms = 0;

  constructor(input: BalanceInput, model: FailureModel) {
    this.#input = input;
    this.#model = model;
    this.#hosts = input.snapshot.targets
      .filter((it) => input.loads.has(it.host) && it.isDraining !== true)
      .filter(({ cpus, memoryBytes }) => cpus > 0 && memoryBytes > 0)
      .toSorted((a, b) => (a.host < b.host ? -1 : 1))
      .map((target) => this.#loadedHost(target));
  }

  percentages() {
    return this.#hosts.map((it) => ({
      host: it.host,
      cpu: percent(share(it, 'cpu')),
      memory: percent(share(it, 'memory')),
    }));
  }

  /** The worst comes first. */
  overloads(): { readonly from: LoadedHost; readonly resource: Resource }[] {
    return resources
      .flatMap((resource) => {
        const least = this.#least(resource);
        return this.#hosts
          .filter((host) => isOverload(share(host, resource), least, 0))
          .map((from) => ({ from, resource }));
      })
      .sort((a, b) => share(b.from, b.resource) - share(a.from, a.resource));
  }

  notes(isCutShort: boolean): string[] {
    const silent = this.#input.snapshot.targets.filter(({ host }) => !this.#input.loads.has(host));
    const unsolved = this.overloads().map(
      ({ from, resource }) =>
        `${from.host} stays at ${percent(share(from, resource))}% ${labels[resource]}: no permitted migration improves that`,
    );
    return [
      ...(isCutShort ? ['There may be more to move afterwards'] : unsolved),
      ...(this.#reserveProblem === null
        ? []
        : [`A migration was left out for the failover reserve: ${this.#reserveProblem}`]),
      ...silent.map(({ host }) => `${host} did not report its load`),
      ...(this.#unmeasuredVms === 0
        ? []
        : [`VMs without a measurement yet: ${this.#unmeasuredVms}; that takes 20 s`]),
    ];
  }

  /** Finds the best move, and counts it as done. */
  *next(): Work<BalancingMove | null> {
    const searches = [
      ...this.overloads().map(({ from, resource }) => ({ from, reason: resource })),
      ...this.#hosts.map((from) => ({ from, reason: 'locality' as const })),
    ];
    for (const { from, reason } of searches) {
      for (const candidate of yield* this.#candidates(from, reason)) {
        if (this.#reserveChecks >= maxReserveChecks) return null;
        if (yield* this.#tryMove(candidate)) return this.#commit(candidate);
      }
    }
    return null;
  }

  /** The best come first. */
  *#candidates(from: LoadedHost, reason: BalancingMove['reason']): Work<Candidate[]> {
    const candidates: Candidate[] = [];
    const least = { cpu: this.#least('cpu', from), memory: this.#least('memory', from) };
    for (const vm of this.#model.runningOn(from.host)) {
      if (reason === 'locality' && distance(vm, from) === 0) continue;
      yield;
      const members = migratingWith(this.#model, vm);
      const load = this.#movableLoad(members, from.host, reason);
      if (load === null) continue;
      let suits: ((to: HostId) => boolean) | undefined;
      for (const to of this.#hosts) {
        if (reason === 'locality' && distance(vm, to) >= distance(vm, from)) continue;
        const score = scoreOf({ members, load, from, to, reason }, least);
        if (score === null) continue;
        suits ??= suitability(this.#model, vm);
        if (suits(to.host)) candidates.push({ members, load, from, to, reason, score });
      }
    }
    return candidates.sort((a, b) => b.score - a.score);
  }

  #movableLoad(members: readonly SnapshotVm[], from: HostId, reason: BalancingMove['reason']) {
    const sum: Amounts = { cpu: 0, memory: 0 };
    for (const { vm, migratingTo } of members) {
      const load = this.#input.loads.get(from)?.get(vm);
      if (load === undefined || migratingTo !== undefined || this.#settled.has(vm)) return null;
      if (!this.#input.mayMove(vm, from, reason)) return null;
      sum.cpu += load.cpus;
      sum.memory += load.memoryBytes;
    }
    return sum;
  }

  *#tryMove({ members, to }: Candidate): Work<boolean> {
    const { isRefused } = this.#input;
    const [{ vm }] = members as [SnapshotVm];
    yield;
    if (this.#settled.has(vm) || isRefused(vm, to.host)) return false;
    const hosts = new Map(members.map((it) => [it.vm, to.host]));
    const after = yield* FailureModel.of(relocated(this.#model.snapshot, hosts));
    const problem = yield* reserveProblem(after, this.#input);
    if (problem === null) this.#model = after;
    else this.#reserveChecks += 1;
    this.#reserveProblem ??= problem;
    return problem === null;
  }

  #commit({ members, load, from, to, reason }: Candidate): BalancingMove {
    const [{ vm, name }, ...others] = members as [SnapshotVm, ...SnapshotVm[]];
    const of = members.some((it) => it.dataHosts.includes(to.host)) ? '' : 'the site of ';
    const text =
      reason === 'locality'
        ? `${of}${to.host} has its data, and ${of}${from.host} has none`
        : `${from.host} is at ${percent(share(from, reason))}% ${labels[reason]}, and ${to.host} at ${percent(share(to, reason))}%`;
    for (const resource of resources) {
      from.used[resource] -= load[resource];
      to.used[resource] += load[resource];
    }
    for (const member of members) this.#settled.add(member.vm);
    const companions = others.map((it) => it.name);
    return { vm, name, companions, from: from.host, to: to.host, reason, text };
  }

  #least(resource: Resource, except?: LoadedHost): number {
    const others = this.#hosts.filter((host) => host !== except);
    return Math.min(...others.map((host) => share(host, resource, host.unmeasured[resource])));
  }

  #loadedHost({ host, siteHosts = [], cpus, memoryBytes }: Target): LoadedHost {
    const loads = this.#input.loads.get(host) ?? new Map<VmId, HostLoad>();
    const used = { cpu: 0, memory: 0 };
    const unmeasured = { cpu: 0, memory: 0 };
    for (const load of loads.values()) {
      used.cpu += load.cpus;
      used.memory += load.memoryBytes;
    }
    for (const vm of this.#model.runningOn(host).filter((it) => !loads.has(it.vm))) {
      unmeasured.cpu += vm.cpus;
      unmeasured.memory += vm.used.bytes;
      this.#unmeasuredVms += 1;
    }
    return { host, siteHosts, capacity: { cpu: cpus, memory: memoryBytes }, used, unmeasured };
  }
}

const labels: Readonly<Record<Resource, string>> = { cpu: 'CPU load', memory: 'memory use' };

/** Higher is better; null: the move is not worth it. `least`: the lowest shares among the hosts other than its source. */
function scoreOf(move: Omit<Candidate, 'score'>, least: Amounts): number | null {
  const { members, load, from, to, reason } = move;
  const source = (resource: Resource): number => share(from, resource, -load[resource]);
  const target = (resource: Resource): number =>
    share(to, resource, load[resource] + to.unmeasured[resource]);
  const overloadsTarget = (resource: Resource): boolean =>
    resource !== reason &&
    isOverload(target(resource), Math.min(least[resource], source(resource)), thresholds.margin);
  if (from === to || resources.some(overloadsTarget)) return null;
  const nearer = members.reduce((sum, vm) => sum + distance(vm, from) - distance(vm, to), 0);
  if (reason === 'locality')
    return nearer > 0 ? nearer - Math.max(target('cpu'), target('memory')) : null;
  const before = share(from, reason);
  const gain = before - Math.max(source(reason), target(reason));
  // A move that mostly shifts the problem to the target is no gain.
  if (gain < Math.max(thresholds.minGain, (before - source(reason)) / 2)) return null;
  if (before - share(to, reason, to.unmeasured[reason]) < thresholds.gap) return null;
  // A move to a site without the data is the last choice, because all reads would cross the link between the sites.
  const leavesSite = members.some((vm) => leavesItsData(vm, from, to));
  return gain * (1 + Math.sign(nearer) / 2) - 2 * Number(leavesSite) - target(reason) / 1000;
}

function isOverload(used: number, least: number, margin: number): boolean {
  return used >= thresholds.busy - margin && used - least >= thresholds.gap - margin;
}

/** 0 for a VM without data. */
function distance({ dataHosts }: SnapshotVm, host: LoadedHost): number {
  return dataHosts.length === 0 ? 0 : dataDistance(dataHosts, host);
}

function leavesItsData(vm: SnapshotVm, from: LoadedHost, to: LoadedHost): boolean {
  const hasData = ({ siteHosts = [] }: LoadedHost) =>
    siteHosts.some((it) => vm.dataHosts.includes(it));
  return hasData(from) && !hasData(to);
}

function share({ used, capacity }: LoadedHost, resource: Resource, extra = 0): number {
  return (used[resource] + extra) / capacity[resource];
}

function percent(fraction: number): number {
  return Math.max(0, Math.round(100 * fraction));
}
