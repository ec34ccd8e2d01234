// Decides whether a running VM leaves its host for a faulty guest network or a lost storage link, and to which hosts.
// The master acts on the answer, and any host can explain it.
//
// No VM goes back and forth: the target has every path that works on the source, and one more.

import { asHoldfastError } from '../../model/errors.ts';
import type { Migration } from '../../model/ha/migration.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { cutOff, faultsOn, networksOf, partsOf } from '../../model/network/guest-networks.ts';
import { settingValue } from '../../model/vm/settings/values.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { NetworkStay } from '../migration-api.ts';
import { type Path, storageLink } from '../networks/fault-history.ts';
import type { Target } from '../placement/placement.ts';
import { type MigrationContext, standstillOf } from './context.ts';
import type { MigrationPlanner } from './planner.ts';

/** The hosts that would help, if they can take the VM, and the paths for which it leaves. */
export type Escape =
  { readonly among: readonly HostId[]; readonly due: readonly Path[] } | NetworkStay;

const stay = (cause: NetworkStay['cause'], text: string): NetworkStay => ({ cause, text });

export function faultyPaths(target: Target, paths: readonly Path[]): Path[] {
  return paths.filter((path) =>
    path === storageLink ? target.hasLostLink === true : cutOff(target.offer, [path]).length > 0,
  );
}

export function pathsOf(views: readonly VmView[]): Path[] {
  const networks = networksOf(views.flatMap(({ activeSpec }) => activeSpec.nics ?? []));
  return [storageLink, ...partsOf(networks)];
}

/** Null: no fault concerns the VM where it runs. */
export function escapeOf(
  context: MigrationContext,
  planner: MigrationPlanner,
  vm: VmId,
): Escape | null {
  const { storage, membership, faults, clock } = context;
  const view = storage.vm(vm);
  const source = planner.targets().find(({ host }) => host === membership.vms.runsOn(vm));
  if (view === null || source === undefined) return null;
  const faulty = faultyPaths(source, pathsOf([view]));
  if (faulty.length === 0) return null;
  const group = planner
    .rules(vm)
    .migratingWith(vm)
    .flatMap((it) => storage.vm(it) ?? []);
  const optedOut = group.find(({ spec }) => settingValue(spec, 'whenNetworkFails') === 'stay');
  const located = faulty.filter(
    (it) => it === storageLink || faultsOn(source.offer, [it]).some((one) => !one.isUnlocated),
  );
  if (located.length === 0)
    return stay('everywhere', 'the probes do not show which host has the fault');
  const reasons = optedOut === undefined ? located : located.filter((it) => it === storageLink);
  if (reasons.length === 0) {
    const whose = optedOut?.vm === vm ? 'it' : 'a VM of its group';
    return stay('opted-out', `${whose} is set to stay when its network fails`);
  }
  const helps = (target: Target): boolean => faultyPaths(target, reasons).length < reasons.length;
  const others = planner.targets().filter((it) => it !== source);
  const bridges = pathsOf([view]).flatMap((it) => (it === storageLink ? [] : it.bridge));
  const peers = others.filter(({ offer }) => bridges.every((it) => offer?.bridges.includes(it)));
  if (peers.length > 0 && !peers.some(helps))
    return stay('everywhere', 'the other hosts have the same fault');
  const standstill = standstillOf(context);
  if (standstill !== null) return stay('standstill', standstill);
  const nowMs = clock.now();
  const isDue = (path: Path): boolean => faults.isDue(source.host, path, nowMs);
  const due = reasons.filter(isDue);
  if (due.length === 0) {
    return reasons.some((it) => faults.isFlapping(source.host, it))
      ? stay('flapping', 'the fault keeps coming and going')
      : stay('delay', 'the fault has only just begun');
  }
  const kept = pathsOf(group).filter((it) => it === storageLink || !isDue(it));
  const isRefuge = ({ host }: Target): boolean => {
    const isSteady = (path: Path): boolean => faults.isSteady(host, path, 'urgent', nowMs);
    return faults.isProbed(host, nowMs) && due.some(isSteady) && kept.every(isSteady);
  };
  const among = others.filter(isRefuge).map(({ host }) => host);
  if (among.length > 0) return { among, due };
  if (others.length === 0) return stay('no-target', 'there is no other host that runs VMs');
  return peers.some((it) => helps(it) && faultyPaths(it, kept).length === 0)
    ? stay('unsteady', 'the networks of the other hosts have not worked for long enough')
    : stay('no-target', 'no other host has all its networks in working order');
}

/** Why a VM that is to migrate has not left yet; null if nothing holds it up. */
export function stayOfMigrant(
  escape: Escape | null,
  { waitReason, waitTask }: Migration,
): NetworkStay | null {
  if (escape === null || waitReason === undefined) return null;
  return { ...stay('busy', waitReason), ...(waitTask !== undefined && { task: waitTask }) };
}

/** Why the VM does not leave; null if it does, or need not. `check` throws what a request to these hosts would. */
export function stayOf(
  escape: Escape | null,
  check: (among: readonly HostId[]) => void,
): NetworkStay | null {
  if (escape === null || !('among' in escape)) return escape;
  try {
    check(escape.among);
    return null;
  } catch (error) {
    return stay('refused', asHoldfastError(error).reason);
  }
}
