// Which guests a drill would kill, and the reasons to refuse it.

import { addressRecordName } from '../../../model/cluster-address.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import { drillLimits } from '../../../model/ha/drill.ts';
import { haService } from '../../../model/ha/protection.ts';
import { attemptsKey, readAttempts } from '../../../model/ha/restart.ts';
import { type WarningCode } from '../../../model/monitoring/warning-kinds.ts';
import { hasTaskEnded } from '../../../model/operations/task.ts';
import { capitalised } from '../../../model/text/state-words.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import { atOnce } from '../../../ports/slices.ts';
import type { DrillPlan, DrillSubject } from '../../../schema/cluster/drills.ts';
import { diskWithoutLock } from '../../../storage/api/path-writer-lists.ts';
import type { Capacity } from '../../cluster/capacity/capacity.ts';
import { findHost, stopBlockers } from '../../cluster/maintenance/stop-check.ts';
import { clusterStatus } from '../../diagnosis/status.ts';
import { byName } from '../../name-order.ts';
import type { Wanted } from '../../services/rivals/rivals.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { type DrillMessages, type Fault, requestTimeoutMs } from './messages.ts';

const degradations: readonly WarningCode[] = [
  'ha-disarmed',
  'settings-damaged',
  'no-master',
  'host-maintenance',
  'host-shutting-down',
  'site-link-lost',
  'host-down',
  'host-partitioned',
  'host-quarantined',
  'path-black-hole',
  'storage-detour',
  'network-faulty',
  'network-down',
  'store-failed',
  'device-failed',
  'storage-unavailable',
  'storage-unreachable',
  'vm-inaccessible',
  'vm-waiting',
  'vm-paused',
  'vm-degraded',
];

/** A host that came back earlier would release its locks itself. */
export function shortestAwayMs({ timings }: ManagerContext): number {
  return Math.min(timings.leaseDurationMs + timings.failAfterMs, drillLimits.awayMs.max);
}

export function faultOf(
  context: ManagerContext,
  { kind, name }: DrillSubject,
): Fault & DrillSubject {
  const { views, ha } = context;
  if (kind === 'vm') {
    const view = views.find(name);
    const host = views.running(view)?.host;
    if (host === undefined)
      throw new HoldfastError('not-running', `VM ${view.name} is not running`);
    return { kind, name: view.name, host, guests: [{ vm: view.vm, name: view.name }], awayMs: 0 };
  }
  const host = findHost(context, name);
  const rows = ha.hosts().find((it) => it.host === host)?.running ?? [];
  const guests = rows.map(({ vm }) => ({ vm, name: views.find(vm).name })).sort(byName);
  return {
    kind,
    name,
    host,
    guests,
    awayMs: Math.max(drillLimits.awayMs.default, shortestAwayMs(context)),
  };
}

/** The reservation that this host has granted is the drill's own: `drill.reserve` excludes those of other drills. */
export const wantedDrill = (partOf?: string): Wanted => ({
  kind: 'drill',
  isWatched: true,
  partOf,
});

/** `partOf`: the qualification that orders the drill. */
export async function refusalsOf(
  context: ManagerContext,
  capacity: Capacity,
  fault: Fault,
  partOf?: string,
): Promise<DrillPlan['refusals']> {
  const rivals = await context.rivals.refusals(wantedDrill(partOf));
  if (rivals.length > 0) return rivals.map(capitalised);
  const { tasks } = await context.tasks.list();
  const active = tasks.filter((task) => !hasTaskEnded(task) && task.id !== partOf);
  const vms = context.views.infos();
  const status = atOnce(clusterStatus(context, vms));
  const degraded = [
    ...status.warnings.filter(({ code }) => degradations.includes(code)).map(({ text }) => text),
    ...status.hosts
      .filter(({ diskFill }) => diskFill === 'full')
      .map(({ name }) => `The storage of ${name} is full`),
  ];
  if (degraded.length > 0) return degraded.map(withoutStop);

  const isOfHost = fault.kind === 'host';
  const killed = new Set<string | null>(fault.guests.map(({ vm }) => vm));
  const lostWork = active.filter(
    ({ vm, host }) => killed.has(vm) || (isOfHost && host === fault.host),
  );
  const reasons = [
    ...vms.filter(({ id }) => killed.has(id)).flatMap((vm) => restartRefusals(context, vm)),
    ...(isOfHost ? await hostRefusals(context, capacity, fault) : []),
    ...lostWork.map(({ id, title }) => `Task ${id} would be lost (${title})`),
  ];
  if (reasons.length > 0) return reasons.map(withoutStop);
  return typedPeer<DrillMessages>(context.peer)
    .ask(fault.host, 'drill.check', fault, requestTimeoutMs)
    .catch((error: unknown) => [asHoldfastError(error).message]);
}

const withoutStop = (text: string): string => text.replace(/\.$/, '');

function restartRefusals(
  { storage }: ManagerContext,
  { id, name, protection, spec }: VmInfo,
): string[] {
  if (protection.status !== 'protected')
    return [`VM ${name} would not come back: it is not protected`];
  const { values } = storage.getMetadata(haService, attemptsKey, [id], 'namespace');
  const { spent = 0 } = readAttempts(values[0]?.value);
  return spent < (spec.maxRestarts ?? Infinity)
    ? []
    : [`VM ${name} would not come back: it has no restarts left`];
}

async function hostRefusals(
  context: ManagerContext,
  capacity: Capacity,
  { host }: Fault,
): Promise<string[]> {
  const { failures } = await capacity.whatIf({ hosts: [host] });
  const unknown = failures.flatMap((it) => it.unknown ?? []);
  if (unknown.length > 0) return unknown;
  const lost = failures.flatMap((it) => it.lost).filter(({ cause }) => cause !== 'unprotected');
  if (lost.length > 0)
    return lost.map(({ name, text }) => `VM ${name} would not come back: ${text}`);
  const fenced = context.storage
    .vms()
    .filter(({ vm, spec }) => spec.protected && diskWithoutLock(context.storage, vm, spec, host));
  if (fenced.length > 0)
    return fenced.map(({ name }) => `VM ${name} would restart only after ${host} is switched off`);
  // A stopped VM may be out of reach for a while, unless somebody is working on it.
  const inUse = context.storage
    .vms()
    .filter(({ name }) => name !== addressRecordName)
    .filter(({ lock }) => lock.holder !== null && lock.use !== undefined);
  const blocked = new Set(stopBlockers(context, [host]).map(({ object }) => object.split('/')[0]));
  return inUse
    .filter(({ name, lock }) => lock.holder === host || blocked.has(name))
    .map(({ name, lock }) => `The work of ${lock.holder} on the disks of VM ${name} would be lost`);
}
