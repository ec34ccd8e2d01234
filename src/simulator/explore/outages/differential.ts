// Differential testing of what protects a disk during an outage: runs a plan with partial replicas and the retreat of votes, and
// without both. No VM may be down or have less data only with them.

import type { Step } from '../../../scenario/scenario.ts';
import { type Exploration, type ExploreOptions, explore } from '../explore-run.ts';
import { type Plan, withCluster, withScenario } from '../plan.ts';
import type { ListedSequence } from './listed-sequences.ts';
import type { Look } from './looks.ts';
import { isWanted } from './wishes.ts';

/** A VM that writes within this time after a look was only slower to start, for example because of a merge. */
const patienceMs = 60_000;
const startEachMs = 10_000;

export function exploreDifferential(plan: Plan, options: ExploreOptions): Exploration {
  const on = explore(plan, options);
  const isDown = ({ vm, atMs, isWriting }: Look): boolean =>
    !isWriting &&
    plan.scenario.vms.some(({ name }) => name === vm) &&
    isWanted(plan.scenario, vm, atMs);
  const doubtful = on.looks.filter((look) => isDown(look) || look.lostBlocks.length > 0);
  const last = doubtful.at(-1);
  if (last === undefined || on.violations.length + on.shortfalls.length > 0) return on;
  const control = { ...options, skipsRecovery: true };
  options.log?.('\nThe same without partial replicas and the retreat of votes:');
  const settings = { partialReplicas: false, voteRetreat: false } as const;
  const off = explore(withCluster(endedAt(plan, last.atMs), settings), control);
  if (off.violations.length > 0) return { ...on, violations: off.violations };
  const listed = new Set<ListedSequence>();
  for (const look of doubtful) {
    const { vm, atMs, lostBlocks } = look;
    const without = off.looks.find((other) => other.vm === vm && other.atMs === atMs);
    const found = (run: Exploration, foundMs: number, what: string): Exploration => {
      const text = `${vm} ${what} only with partial replicas and the retreat of votes`;
      const shortfalls = [{ check: 'differential', atMs: foundMs, vm, text } as const];
      return { ...on, done: run.done, listed: [...listed], shortfalls };
    };
    // A VM that was restored in only one of the runs has other data there.
    if (without?.restores !== look.restores) continue;
    if (isPlacedApart(look, without)) continue;
    const hasLessData =
      without.lostBlocks.length === 0 &&
      lostBlocks.some((block) => !without.rottedBlocks.includes(block));
    if (!hasLessData && !(isDown(look) && without.isWriting)) continue;
    if (ranMeanwhile(look, without)) {
      listed.add('ranMeanwhile');
      continue;
    }
    if (hasLessData) return found(on, atMs, `has lost ${lostBlocks.length} blocks`);
    // A snapshot or a disk that was added in only one of the runs needs further replicas there.
    if (without.objects !== look.objects) continue;
    if (look.sequence !== null) {
      listed.add(look.sequence);
      continue;
    }
    // Rot hits other blocks in each run, and an unreadable one delays a resync.
    const hadUnreadable = ({ looks }: Exploration): boolean =>
      looks.some((one) => one.vm === vm && one.atMs <= atMs && one.hasUnreadable);
    if (look.aloneSinceMs !== null && hadUnreadable(on) && !hadUnreadable(off)) continue;
    if (look.isVoterFull && without.isVoterFull) continue;
    options.log?.(`\nThe first run again, with more time for ${vm} after ${atMs / 1000} s:`);
    const patient = explore(prolonged(plan, look), control);
    if (patient.violations.length > 0) return patient;
    if (patient.looks.findLast((other) => other.vm === vm)?.isWriting !== true)
      return found(patient, atMs + patienceMs, 'is down');
  }
  return { ...on, listed: [...listed] };
}

/** Whether each run has put a replica on a host that the other has not used, so that a later failure hits only one of them. */
function isPlacedApart(a: Look, b: Look): boolean {
  const hasOwn = (one: Look, other: Look): boolean =>
    one.replicaHosts.some((host) => !other.replicaHosts.includes(host));
  return hasOwn(a, b) && hasOwn(b, a);
}

/** Whether the replicas in reach are outdated only because the VM has run while it would otherwise have waited. */
function ranMeanwhile({ aloneSinceMs, activeMs }: Look, without: Look): boolean {
  const lastMs = activeMs.at(-1) ?? 0;
  if (aloneSinceMs === null || lastMs < aloneSinceMs) return false;
  return !without.activeMs.some((atMs) => atMs >= aloneSinceMs && atMs <= lastMs);
}

function endedAt(plan: Plan, atMs: number): Plan {
  const steps = plan.scenario.steps.filter((step) => step.atMs < atMs);
  return withScenario(plan, { steps, durationMs: atMs });
}

/** The failures last from the look on, and the VM's user asks each host in turn to start it. */
function prolonged(plan: Plan, { vm, atMs }: Look): Plan {
  const { scenario, outages } = endedAt(plan, atMs);
  const starts = scenario.cluster.hosts
    .filter(({ kind }) => kind === 'full')
    .map(
      ({ name: via }, index): Step => ({
        atMs: atMs + (index + 1) * startEachMs,
        kind: 'powerOn',
        vm,
        via,
      }),
    );
  const durationMs = atMs + patienceMs;
  const longer = withScenario(plan, { steps: [...scenario.steps, ...starts], durationMs });
  return { ...longer, ...(outages && { outages: { ...outages, looksMs: [durationMs] } }) };
}
