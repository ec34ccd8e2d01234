// Which host looks after a VM's schedules, and whether it can back the VM up now. Hosts may disagree: it is the claim in
// the record that makes a run happen once.

import type { HostId } from '../../../../model/ids.ts';
import { unfinishedRestoreOf } from '../../../../model/vm/snapshot.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import type { HostContext } from '../../../context/host.ts';
import { backupAges, readStatuses } from '../../../services/records/backup-status.ts';
import type { VmAges } from '../../../services/records/schedule-info.ts';
import { temporaryMarks } from '../../../services/records/temporary.ts';
import type { ScheduleContext } from './context.ts';

type Subject = Pick<VmView, 'dataHosts'> & { readonly lock: Pick<VmView['lock'], 'holder'> };

type DutyContext = Omit<HostContext, 'repositories'>;

export interface Roster {
  /** While this stays the same, so does the host of a VM that has not changed. */
  readonly key: string;
  readonly hostFor: (view: Subject) => HostId | undefined;
}

/** Returns a test for many VMs. */
export function responsibility(context: DutyContext): (view: Subject) => boolean {
  const { hostFor } = rosterOf(context);
  return (view) => hostFor(view) === context.self;
}

/** The host that limits the backups of jobs, and ends their runs. Each side of a partition has one. */
export function coordinatorOf(context: DutyContext): HostId | undefined {
  return rosterOf(context).hostFor({ lock: { holder: null }, dataHosts: [] });
}

/** The host on duty is the holder of the lock if that is in reach. Otherwise it is the first host that is in service, and
 * of those one with the VM's data. */
export function rosterOf(context: DutyContext): Roster {
  const { storage, ha, runner, isWitness } = context;
  if (runner.hasLeft) return { key: '', hostFor: () => undefined };
  const usable = storage
    .hosts()
    .filter(({ host, reachable, store }) => reachable && store !== 'failed' && !isWitness(host))
    .map(({ host }) => host)
    .sort();
  const draining = ha.hosts().flatMap(({ host, drain }) => (drain === undefined ? [] : host));
  const inService = usable.filter((host) => !draining.includes(host));
  const candidates = inService.length > 0 ? inService : usable;
  return {
    key: `${usable.join()} ${candidates.join()}`,
    hostFor: ({ lock, dataHosts }) =>
      usable.find((host) => host === lock.holder) ??
      candidates.find((host) => dataHosts.includes(host)) ??
      candidates[0],
  };
}

/** Completes "... because"; null if there is no obstacle. */
export function obstacleOf(context: ScheduleContext, view: VmView): string | null {
  const { self, ha, views, tasks } = context;
  const { vm, accessible, lifecycle } = view;
  if (lifecycle !== 'ready') return 'the VM is being created or removed';
  if (!accessible.accessible) return accessible.text;
  if (unfinishedRestoreOf(view.spec) !== null) return 'the VM is still being restored';
  if (ha.migrations.active().some((it) => it.vm === vm)) return 'the VM is migrating';
  const task = tasks.activeOn(vm);
  if (task !== null) return `task ${task.id} is running: ${task.title}`;
  const at = views.running(view);
  if (at !== null) {
    const { host, guest } = at;
    return host === self && guest.state === 'running'
      ? null
      : `the VM is ${guest.state} on ${host}`;
  }
  // The lock of a backup would delay the failover.
  if (ha.protectionStatus(vm).status === 'protected') return 'HA has not restarted the VM';
  return views.servedBy(view) ?? (view.lock.holder === self ? 'its lock is in use' : null);
}

/** For the metrics: the VMs that run here, and the others with backups for which this host is on duty. */
export function ownBackupAges(context: ScheduleContext): VmAges[] {
  const { self, storage, ha } = context;
  const own = ha.hosts().find(({ host }) => host === self);
  const running = new Set(own?.running.map(({ vm }) => vm));
  const temporary = temporaryMarks(storage);
  const isResponsible = responsibility(context);
  const agesOf = backupAges(context);
  return [...new Set([...running, ...readStatuses(context).keys()])].flatMap((vm) => {
    const view = storage.vm(vm);
    if (view === null || temporary.has(vm) || view.spec.standby || !isResponsible(view)) return [];
    return { vm, name: view.name, isRunning: running.has(vm), ...agesOf(vm) };
  });
}
