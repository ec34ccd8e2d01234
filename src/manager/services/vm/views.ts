// VMs as users see them. Each view is built on demand from the VM's objects, the hosts' reports of their guests, and
// HA's wait list.

import type { HaHostView, RunningVm, Waiting } from '../../../ha/api.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { Grace, GraceReport } from '../../../model/ha/keeper.ts';
import type { Migration } from '../../../model/ha/migration.ts';
import { offAndUnprotected, type ProtectionStatus } from '../../../model/ha/protection.ts';
import { ruleSubjects } from '../../../model/ha/rule-subjects.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { isImageName } from '../../../model/images/image.ts';
import { type JsonValue, sameJson } from '../../../model/json.ts';
import type { Timings } from '../../../model/limits.ts';
import { isVmRecord } from '../../../model/names.ts';
import { withoutSecurity } from '../../../model/network/card-security.ts';
import { append } from '../../../model/primitives/multimap.ts';
import type { Redundancy } from '../../../model/redundancy.ts';
import { savedMemoryOf } from '../../../model/snapshots/saved-memory.ts';
import { graceEndText } from '../../../model/text/silent-daemon-text.ts';
import { withoutDeviceLabels } from '../../../model/vm/device-labels/labels.ts';
import { withGroupNames } from '../../../model/vm/group-names.ts';
import { type PowerState, startFields, type VmSpec } from '../../../model/vm/vm.ts';
import type { PendingChange } from '../../../schema/vm/vm.ts';
import type { Accessibility, VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { sightOf } from '../../context/sight.ts';
import type { Containment } from '../containment.ts';
import type { DiskServices } from '../export/disk-services.ts';
import { backupAges } from '../records/backup-status.ts';
import { guestFaults } from './guest-faults.ts';
import type { VmInfo } from './info.ts';
import { liveRestoreInfo } from './live-restore.ts';
import { stuckText } from './stuck.ts';

/** Where a VM runs. */
export interface Place {
  readonly host: HostId;
  readonly guest: RunningVm;
}

/** HA's current state, indexed by host and by VM. Building it takes longer than the view of one VM. */
interface HaSnapshot {
  readonly hosts: ReadonlyMap<HostId, HaHostView>;
  /** Why VMs on the wait list wait. */
  readonly waiting: ReadonlyMap<VmId, Waiting>;
  readonly boundTo: ReturnType<typeof ruleSubjects>;
  readonly migrations: ReadonlyMap<VmId, Migration>;
  readonly graces: ReadonlyMap<HostId, GraceReport>;
}

export type VmViews = ReturnType<typeof createVmViews>;

export function createVmViews(
  context: HostContext,
  diskServices: DiskServices,
  containment: Containment,
) {
  const { storage } = context;

  const haSnapshot = (): HaSnapshot => snapshotOf(context);
  const running = (view: VmView): Place | null => reportedPlace(context, view);

  /** Returns `info` for use on all VMs. It goes through the hosts' reports once, not once for each VM. */
  function infoOfMany(): (view: VmView) => VmInfo {
    const reports = new Map<VmId, Place[]>();
    const now = haSnapshot();
    for (const { host, running } of now.hosts.values()) {
      for (const guest of running) append(reports, guest.vm, { host, guest });
    }
    const agesOf = backupAges(context);
    return (view) => info(view, placeOf(view, reports.get(view.vm) ?? []), now, agesOf);
  }

  function info(
    view: VmView,
    at: Place | null = running(view),
    now = haSnapshot(),
    agesOf = backupAges(context, [view.vm]),
  ): VmInfo {
    const served = servedBy(diskServices, view, now);
    const migration = now.migrations.get(view.vm);
    const suspended = suspensionOf(view);
    const redundancy = storage.redundancy(view.vm);
    const grace = at === null ? graceOf(view, now) : null;
    const power = grace ? 'paused' : powerOf(context, view, at, now);
    const { host, isLeftBehind, isHidden } = whereabouts(context, view, power, at, now);
    const stuck = context.ha.stuckGuestOf(view);
    const note =
      (isLeftBehind ? `${context.self} was removed from the cluster; ask another host` : null) ??
      (grace && `it waits for the daemon of ${host}; ${graceEndText(grace)}`) ??
      (stuck && stuckText(stuck)) ??
      (isHidden ? `its disks cannot be reached from here; ask on ${host}` : null) ??
      noteOf(view, at, now, served, redundancy);
    const wait = now.waiting.get(view.vm);
    const onlineHosts = () => context.ha.hosts().filter(isOnline);
    return {
      id: view.vm,
      name: view.name,
      power,
      ...(grace ? { grace } : troubleOf(context, view, at, now)),
      host,
      ready: at?.guest.ready ?? false,
      ...(at?.guest.state === 'running' && at.guest.service && { service: at.guest.service }),
      protection: protectionOf(context, view, at, served !== null),
      accessible: view.accessible.accessible,
      ...(isHidden && { outOfSight: true }),
      redundancy,
      ...(view.unreadable.length === 0 ? {} : { unreadable: view.unreadable }),
      spec: withGroupNames(view.spec),
      epoch: view.lock.epoch,
      note,
      ...(note !== null && { subjects: wait ? now.boundTo(view) : [] }),
      ...(wait?.runsOn && { runsOn: wait.runsOn }),
      detached: at === null ? [] : view.detached,
      addresses: at?.guest.addresses ?? [],
      ...(at?.guest.passedDevices && { passedDevices: at.guest.passedDevices }),
      ...(at?.guest.qemuVersion && { qemuVersion: at.guest.qemuVersion }),
      pending: at === null && suspended === null ? [] : pendingOf(view),
      backups: agesOf(view.vm),
      ...liveRestoreInfo(context, view, at?.host ?? null, onlineHosts),
      ...importingOf(view, now),
      ...(suspended && { suspended }),
      ...(migration && { migration }),
    };
  }

  return {
    /** Throws `unknown-vm`, or `conflict` where several have the name. */
    find: (nameOrId: string) => asVm(find(context, nameOrId)),
    /** The owner of objects: a VM, or an image of the library, whose content must never change. */
    findOwner: (nameOrId: string) => find(context, nameOrId),
    /** Returns where the VM runs, according to the reports of the hosts. */
    running,
    info: (view: VmView) => info(view),
    /** Returns the VM's current state. Throws `unknown-vm`. */
    again: (vm: VmId) => info(currentView(context, vm)),
    /** For decisions: it throws if the state of one VM cannot be computed. */
    infos: () =>
      storage
        .vms()
        .filter(({ name }) => isVmRecord(name))
        .map(infoOfMany()),
    /** For reports, which pause in between. VMs that are removed meanwhile are skipped. One whose state cannot be computed
     * is `unknown`. */
    eachInfo: () => reportedInfos(storage, containment, infoOfMany()),
    /** Returns the power state of a VM that runs nowhere, as far as is known. */
    powerWhenNotRunning: (view: VmView) => powerOf(context, view, null, haSnapshot()),
    /** Describes who exports a disk of the VM; null if nobody does. */
    servedBy: (view: VmView) => servedBy(diskServices, view, haSnapshot()),
  };
}

/** A failed host exports nothing: only its lock is left, until its lease expires. */
function servedBy(diskServices: DiskServices, view: VmView, now: HaSnapshot): string | null {
  const holder = holderOf(view, now);
  return holder !== null && isOnline(holder) ? diskServices.servedBy(view) : null;
}

function* reportedInfos(
  storage: HostContext['storage'],
  containment: Containment,
  infoOf: (view: VmView) => VmInfo,
): Iterable<VmInfo> {
  for (const vm of storage.vmIds()) {
    const view = storage.vm(vm);
    if (view === null) continue;
    const named = { id: vm, name: view.name };
    yield containment.attempt('the state', () => infoOf(view), named) ?? unknownInfo(view);
  }
}

function unknownInfo({ vm, name, spec, lock, accessible }: VmView): VmInfo {
  const note = 'its state cannot be reported';
  return {
    id: vm,
    name,
    power: 'unknown',
    host: lock.holder,
    ready: false,
    protection: { status: 'unknown', reason: note },
    accessible: accessible.accessible,
    redundancy: { state: 'degraded', tolerates: 0, text: note },
    spec,
    epoch: lock.epoch,
    note,
    subjects: [],
    detached: [],
    addresses: [],
    pending: [],
  };
}

function whereabouts(
  context: HostContext,
  view: VmView,
  power: VmInfo['power'],
  at: Place | null,
  now: HaSnapshot,
): { host: VmInfo['host']; isLeftBehind: boolean; isHidden: boolean } {
  // The lock that a removed host last saw says nothing of where the VM is now.
  const isLeftBehind = context.runner.hasLeft && at === null && !view.accessible.accessible;
  const holder = isLeftBehind ? null : holderOf(view, now);
  // A host that has failed while it worked on the disks has nothing to do with the VM any more.
  const isAbandoned = power === 'off' && holder !== null && !isOnline(holder);
  const host = at?.host ?? (isAbandoned ? null : (holder?.host ?? null));
  const isHidden = isLeftBehind || isOutOfSight(context, view, power, host);
  return { host, isLeftBehind, isHidden };
}

function currentView({ storage }: HostContext, vm: VmId): VmView {
  const view = storage.vm(vm);
  if (view === null)
    throw new HoldfastError('unknown-vm', 'The VM has just been removed', { hint: '' });
  return view;
}

function powerOf(
  context: HostContext,
  view: VmView,
  at: Place | null,
  now: HaSnapshot,
): PowerState {
  if (at !== null) return at.guest.state;
  const holder = holderOf(view, now);
  const isHeard = (host: HaHostView): boolean => isOnHaNetwork(host, context.timings);
  if (holder === null) return isLockKnown(context, view) ? 'off' : 'unknown';
  if (!isHeard(holder))
    return view.lock.use !== undefined && isLockKnown(context, view) ? 'off' : 'unknown';
  // Beyond a split, another host may have taken the lock.
  return isLockKnown(context, view) || [...now.hosts.values()].every(isHeard) ? 'off' : 'unknown';
}

/** Null unless the keeper of the VM's silent host reports that the guest is intact. */
function graceOf(view: VmView, now: HaSnapshot): Grace | null {
  const holder = holderOf(view, now);
  if (holder === null || isOnline(holder) || view.lock.use !== undefined) return null;
  const grace = now.graces.get(holder.host);
  return grace === undefined || grace.except.includes(view.vm) ? null : { leftMs: grace.leftMs };
}

function reportedPlace({ ha }: HostContext, view: VmView): Place | null {
  const reports = ha.hosts().flatMap(({ host, running }) => {
    const guest = running.find((one) => one.vm === view.vm);
    return guest === undefined ? [] : [{ host, guest }];
  });
  return placeOf(view, reports);
}

function snapshotOf({ ha, storage }: HostContext): HaSnapshot {
  return {
    hosts: new Map(ha.hosts().map((host) => [host.host, host])),
    waiting: new Map(ha.waiting().map((one) => [one.vm, one])),
    boundTo: ruleSubjects(storage),
    migrations: new Map(ha.migrations.active().map((migration) => [migration.vm, migration])),
    graces: storage.graces(),
  };
}

function suspensionOf({ spec }: VmView): NonNullable<VmInfo['suspended']> | null {
  const object = savedMemoryOf(spec);
  if (object === null) return null;
  const snapshot = spec.snapshots?.find(({ id }) => id === object.snapshot)?.name ?? null;
  return { savedAt: object.checkpoint.savedAtMs, snapshot };
}

function pendingOf({ spec, activeSpec }: VmView): PendingChange[] {
  if (activeSpec === spec) return [];
  const guest = withoutCardSecurity(activeSpec);
  const [next, now] = [withoutDeviceLabels(withoutCardSecurity(spec)), withoutDeviceLabels(guest)];
  return [...startFields, 'disks' as const]
    .filter(
      (field) => !sameJson((next[field] ?? null) as JsonValue, (now[field] ?? null) as JsonValue),
    )
    .map((field) => ({ field, active: guest[field] ?? null }));
}

function withoutCardSecurity(spec: VmSpec): VmSpec {
  return spec.nics ? { ...spec, nics: spec.nics.map(withoutSecurity) } : spec;
}

/** Returns where the VM runs. A host that is cut off keeps listing a guest whose lock another host has taken since;
 * that guest is not the VM. A host that is just starting the VM has no epoch yet (0). The source of a migration
 * stands for the VM until its target lists it. */
function placeOf({ lock }: VmView, reports: readonly Place[]): Place | null {
  let place: Place | null = null;
  for (const one of reports) {
    const { epoch, state, migratingTo } = one.guest;
    const isTransferred =
      state === 'running' && migratingTo === lock.holder && epoch === lock.epoch - 1;
    if (epoch !== 0 && epoch < lock.epoch && !isTransferred) continue;
    if (place === null || epoch > place.guest.epoch) place = one;
  }
  return place;
}

/** Whether a host is up on at least one of the networks. */
export function isOnline(host: HaHostView): boolean {
  return host.state !== 'hostDown' && host.state !== 'unknown';
}

/** Whether a host is up on the HA network. If only the storage network reaches it, its VMs are unknown here, and it
 * cannot be sent requests. */
export function isOnHaNetwork({ silentForMs }: HaHostView, { failAfterMs }: Timings): boolean {
  return silentForMs !== null && silentForMs < failAfterMs;
}

/** Returns the host that runs the VM. The lock often names it before its first report arrives. */
export function hostOf(views: VmViews, view: VmView): HostId | null {
  const place = views.running(view);
  if (place !== null) return place.host;
  return view.lock.use === undefined ? views.info(view).host : null;
}

function asVm(view: VmView): VmView {
  if (isVmRecord(view.name)) return view;
  if (!isImageName(view.name)) throw new HoldfastError('unknown-vm', `${view.name} is not a VM`);
  const hint = advise`${action('GET /v1/images/:image', { image: view.name })} shows it.`;
  throw new HoldfastError('unknown-vm', `${view.name} is an image of the library, not a VM`, {
    hint,
  });
}

function find(context: HostContext, nameOrId: string): VmView {
  const { storage } = context;
  const alike = storage.vmsNamed(nameOrId);
  const named = alike.filter(({ name }) => name === nameOrId);
  if (named.length > 1) {
    const ids = named.map(({ vm }) => vm).sort();
    const text = `There are ${ids.length} VMs named ${nameOrId}: ${ids.join(', ')}`;
    throw new HoldfastError('conflict', text, { hint: 'Use the id instead of the name.' });
  }
  const view = named[0] ?? storage.vm(nameOrId as VmId);
  if (view !== null) return view;
  const [other] = alike;
  const hint =
    other === undefined ? {} : { hint: `Names are case-sensitive: there is ${other.name}.` };
  throw new HoldfastError('unknown-vm', `There is no VM ${nameOrId}`, hint);
}

/** Whether the state of a VM's lock is known. If a majority of the voters is unreachable, another host may have taken
 * the lock since. */
function isLockKnown(context: HostContext, { vm, accessible }: VmView): boolean {
  const { storage } = context;
  if (accessible.accessible) return true;
  return storage.accessibility([vm], 'namespace').get(vm)?.accessible === true;
}

function isOutOfSight(context: HostContext, view: VmView, power: PowerState, host: HostId | null) {
  if (view.accessible.accessible || host === null || power === 'off' || power === 'paused')
    return false;
  return !context.storage.reachableHosts().includes(host) && sightOf(context).beyond.includes(host);
}

/** The lock names a failed host until another takes it. Only with the lock in view is it certain that none has. */
function troubleOf(
  context: HostContext,
  view: VmView,
  at: Place | null,
  now: HaSnapshot,
): Pick<VmInfo, 'trouble' | 'faults'> {
  const stuck = context.ha.stuckGuestOf(view);
  if (stuck !== null) {
    const others = at === null ? [] : guestFaults(view, at.guest, now.hosts.get(at.host)?.offer);
    return { trouble: 'stuck', faults: [{ kind: 'stuck', text: stuckText(stuck) }, ...others] };
  }
  if (at !== null) {
    const faults = guestFaults(view, at.guest, now.hosts.get(at.host)?.offer);
    return { ...(at.guest.hung && { trouble: 'hung' }), ...(faults.length > 0 && { faults }) };
  }
  const holder = view.lock.use === undefined ? holderOf(view, now) : null;
  // Under the lease for a planned restart, a guest runs without its daemon.
  const isLeft = holder?.state === 'hostDown' && !context.storage.expectsRestart(holder.host);
  const isElsewhere = now.waiting.get(view.vm)?.runsOn !== undefined;
  const isLost = isLeft && !isElsewhere && isLockKnown(context, view);
  return isLost && !sightOf(context).lacksMajority ? { trouble: 'down' } : {};
}

function protectionOf(
  context: HostContext,
  view: VmView,
  at: Place | null,
  isServed: boolean,
): ProtectionStatus {
  const { ha } = context;
  if (at === null && isServed) return offAndUnprotected;
  const reason = view.spec.protected ? unrecorded(view, at) : null;
  if (reason !== null) return { status: 'pending', reason };
  const known = ha.protectionStatus(view.vm);
  // The protection state is in the same record as the lock.
  const isUnknown =
    known.status === 'unprotected' && view.spec.protected && !isLockKnown(context, view);
  return isUnknown ? { status: 'unknown', reason: known.reason } : known;
}

/** Returns the holder of a VM's lock. A host that was removed from the cluster runs nothing, whatever the lock
 * says. */
function holderOf({ lock }: VmView, now: HaSnapshot): HaHostView | null {
  return lock.holder === null ? null : (now.hosts.get(lock.holder) ?? null);
}

function importingOf(view: VmView, now: HaSnapshot): Pick<VmInfo, 'importing'> {
  if (view.lifecycle === 'ready' || view.spec.imported === undefined) return {};
  if (view.lifecycle !== 'creating') return { importing: 'discarded' };
  const holder = holderOf(view, now);
  return { importing: holder !== null && isOnline(holder) ? 'copying' : 'interrupted' };
}

/** Describes a power-off that cannot be recorded at present; null if there is none. */
function unrecorded({ accessible }: VmView, at: Place | null): string | null {
  if (at?.guest.state !== 'stopping' || accessible.accessible) return null;
  return `its power-off will be recorded when its objects are accessible again: ${accessible.text}`;
}

function noteOf(
  view: VmView,
  at: Place | null,
  now: HaSnapshot,
  served: string | null,
  redundancy: Redundancy,
): string | null {
  if (importingOf(view, now).importing === 'interrupted') return 'its import was interrupted';
  if (view.lifecycle !== 'ready')
    return view.lifecycle === 'creating' ? 'it is being created' : 'it is being removed';
  const late = unrecorded(view, at);
  if (late !== null) return late;
  if (served !== null) return served;
  if (view.repairedBy !== null && at === null) {
    return `${view.repairedBy} is resyncing its disks; it can be started at any time`;
  }
  const waiting = now.waiting.get(view.vm);
  const unreachable = redundancy.state === 'inaccessible' ? redundancy.text : null;
  if (waiting !== undefined) return (waiting.reason === 'storage' && unreachable) || waiting.text;
  const [fault] = at === null ? [] : guestFaults(view, at.guest, now.hosts.get(at.host)?.offer);
  if (fault !== undefined && (fault.kind !== 'lacks-device' || at?.guest.lackedNics))
    return fault.text;
  const accessible: Accessibility = view.accessible;
  if (at !== null && view.detached.length > 0 && accessible.accessible) {
    const needsDrive = view.detached.some(
      (name) => name.startsWith('cdrom') && !view.spec.drives?.some((it) => it === name),
    );
    const when = needsDrive ? 'when accessible, or at its next start' : 'when accessible';
    return `it is running without ${view.detached.join(', ')}, which will be attached ${when}`;
  }
  return accessible.accessible ? null : (unreachable ?? accessible.text);
}
