// Places the running VMs of a plan with HA's planner, and asks admission control whether the reserve for one failure holds.

import { FailureModel } from '../ha/capacity/failure-model.ts';
import { protectedBytes } from '../ha/capacity/fit-proof.ts';
import { reserveProblem } from '../ha/capacity/tolerance.ts';
import type { Target } from '../ha/placement/placement.ts';
import { Plan } from '../ha/placement/plan.ts';
import { RuleCheck } from '../ha/placement/rule-check.ts';
import { footprintOf, sizingOf } from '../model/ha/footprint.ts';
import { type HostId, vmId } from '../model/ids.ts';
import { atOnce } from '../ports/slices.ts';
import type { DiskLayout } from './disk-layout.ts';
import { kvm, type Load } from './host-size.ts';

export interface GuestLayout {
  /** Keyed by the VM's new name. */
  readonly hosts: ReadonlyMap<string, HostId | null>;
  /** Null: the reserve holds. */
  readonly problem: string | null;
  readonly needsEmptyHost: boolean;
  /** The host whose failure leaves VMs down, or else displaces the most memory. */
  readonly worstHost: HostId;
}

/** Null if the VMs do not fit even while all hosts are up. */
export function layOutGuests(
  vms: readonly Load[],
  targets: readonly Target[],
  disks: DiskLayout,
): GuestLayout | null {
  const running = vms.filter(({ runs }) => runs).sort((a, b) => b.memoryBytes - a.memoryBytes);
  const spread = arrange(running, targets, disks, false);
  if (spread === null || spread.problem === null) return spread;
  // Free memory that is spread over all hosts is of no use to a large VM.
  const packed = arrange(running, targets, disks, true);
  return packed?.problem === null ? packed : spread;
}

function arrange(
  running: readonly Load[],
  targets: readonly Target[],
  { disks }: DiskLayout,
  needsEmptyHost: boolean,
): GuestLayout | null {
  const hosts = (needsEmptyHost ? targets.slice(0, -1) : targets).map(({ host }) => host);
  const wanted = running.map((one) => ({
    vm: vmId(one.newName),
    name: one.newName,
    ...sizingOf(one),
    dataHosts: disks.get(one)?.[0]?.replicas ?? [],
  }));
  const demands = wanted.map((it) => ({
    ...it,
    hosts,
    prefer: null,
    failedHosts: [],
    affinity: undefined,
  }));
  const plan = new Plan(demands, targets, new RuleCheck([]));
  const vms = wanted.map((it) => ({
    ...it,
    host: plan.hostOf(it.vm),
    used: footprintOf([it], kvm),
    priority: 'medium' as const,
    isProtected: true,
    quorums: [],
  }));
  if (vms.some(({ host }) => host === null)) return null;
  const model = atOnce(
    FailureModel.of({ vms, targets: targets.map((it) => plan.after(it.host) ?? it) }),
  );
  const problem = atOnce(reserveProblem(model, { hostFailures: 1 }));
  const worstHost = hosts
    .toSorted((a, b) => protectedBytes(model, b) - protectedBytes(model, a))
    .find((host) => problem === null || atOnce(model.outcome([host])).lost.length > 0) as HostId;
  return {
    hosts: new Map(vms.map((it) => [it.name, it.host])),
    problem,
    needsEmptyHost,
    worstHost,
  };
}
