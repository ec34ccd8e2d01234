// How many simultaneous host failures the cluster tolerates, and whether it has the memory for a given number. The
// number of combinations grows quickly, so a proof that all fit is tried first, and the search has a budget.

import type { ReserveSize } from '../../model/ha/capacity.ts';
import { noSites } from '../../model/host-sites.ts';
import type { VmId } from '../../model/ids.ts';
import { type PoolCounts, requiredDevices, sharePool } from '../../model/passthrough/counts.ts';
import type { Work } from '../../ports/slices.ts';
import type { LostVm, Tolerance } from '../../schema/cluster/capacity.ts';
import { type FailureModel, lostQuorumText } from './failure-model.ts';
import { protectedBytes, provesFit } from './fit-proof.ts';

/** Of one search among combinations of several hosts. Single hosts are always checked. */
const budget = { plans: 1000, vms: 20_000 } as const;

interface Finding {
  /** Describes a failure that costs a VM; null if none was found. */
  readonly problem: string | null;
  /** False: there are combinations that were not checked. */
  readonly isConclusive: boolean;
}

export function* toleranceOf(model: FailureModel): Work<Tolerance> {
  const { weakest, snapshot } = model;
  if (weakest === null) {
    const hostFailures = Math.max(0, snapshot.targets.length - 1);
    return { hostFailures, isExact: true, isIdle: true, limit: 'no protected VM is running' };
  }
  for (const { isProtected, host, name, lacksDisk, needsAdmin } of snapshot.vms) {
    const text = lacksDisk ?? needsAdmin;
    if (isProtected && host !== null && text !== undefined)
      return { hostFailures: 0, isExact: true, limit: problemText([host], [{ name, text }]) };
  }
  const { vm, quorum } = weakest;
  for (let count = 1; count <= quorum.spare; count += 1) {
    const { problem, isConclusive } = yield* search(model, count, (lost) => lost.isProtected);
    if (problem !== null || !isConclusive)
      return { hostFailures: count - 1, isExact: isConclusive, limit: problem };
  }
  const hosts = quorum.hosts.slice(0, quorum.spare + 1);
  const limit = problemText(hosts, [
    { name: vm.name, text: lostQuorumText(quorum, new Set(hosts)) },
  ]);
  return { hostFailures: quorum.spare, isExact: true, limit };
}

/** Describes a failure of hosts or of a site that the reserve covers, after which a protected VM would lack memory, or a
 * device of these pools; null if none was found. */
export function* reserveProblem(
  model: FailureModel,
  { hostFailures, siteFailure }: ReserveSize,
  pools?: PoolCounts | 'all',
): Work<string | null> {
  const isOfPools = (vm: VmId): boolean =>
    pools === 'all' ||
    sharePool(pools, requiredDevices(model.snapshot.vms.filter((it) => it.vm === vm)));
  const matters = ({ vm, cause }: LostVm) =>
    cause === 'memory' || (cause === 'devices' && isOfPools(vm));
  for (let count = 1; count <= hostFailures; count += 1) {
    const { problem } = yield* search(model, count, matters);
    if (problem !== null) return problem;
  }
  const { sites = noSites } = model.snapshot;
  for (const site of siteFailure ? sites.withVmHosts() : []) {
    const lost = (yield* model.outcome(sites.hostsIn(site), true)).lost.filter(matters);
    if (lost.length > 0) return problemText([`site ${site}`], lost);
  }
  return null;
}

/** Looks at the hosts whose loss costs the most memory first. Storage is left out. */
function* search(
  model: FailureModel,
  count: number,
  matters: (lost: LostVm) => boolean,
): Work<Finding> {
  if (yield* provesFit(model, count)) return { problem: null, isConclusive: true };
  const hosts = model.hosts
    .map((host) => ({
      host,
      bytes: protectedBytes(model, host) + (model.target(host)?.freeMemoryBytes ?? 0),
    }))
    .sort((a, b) => b.bytes - a.bytes || (a.host < b.host ? -1 : 1))
    .map(({ host }) => host);
  const spent = { plans: 0, vms: 0 };
  for (const failed of combinations(hosts, count)) {
    if (count > 1 && (spent.plans >= budget.plans || spent.vms >= budget.vms))
      return { problem: null, isConclusive: false };
    const { lost, restarted } = yield* model.outcome(failed, true);
    const relevant = lost.filter(matters);
    if (relevant.length > 0) return { problem: problemText(failed, relevant), isConclusive: true };
    spent.plans += 1;
    spent.vms += restarted + lost.length;
    yield;
  }
  return { problem: null, isConclusive: true };
}

export function* combinations<Item>(items: readonly Item[], count: number): Generator<Item[]> {
  if (count === 0) return void (yield []);
  for (const [index, item] of items.slice(0, Math.max(0, items.length - count + 1)).entries()) {
    for (const rest of combinations(items.slice(index + 1), count - 1)) yield [item, ...rest];
  }
}

function problemText(
  failed: readonly string[],
  lost: readonly Pick<LostVm, 'name' | 'text'>[],
): string {
  const [{ name, text }] = lost as [LostVm];
  const more = lost.length > 1 ? ` and ${lost.length - 1} more` : '';
  return `if ${failed.toSorted().join(' and ')} failed, VM ${name}${more} would be down: ${text}`;
}
