// Which backups of a repository a request means. A VM is its cluster and its id. Names prove nothing: VMs are renamed and
// replaced, and clusters that share a repository may even have the same name.

import { type Backup, type BackupList, retentionRules } from '../../../../model/backup/backup.ts';
import { inheritedBackups } from '../../../../model/backup/inherited.ts';
import {
  byLineage,
  lineageIdOf,
  type Newest,
  newestBackupOf,
} from '../../../../model/backup/lineage.ts';
import { expiredBackups } from '../../../../model/backup/retention.ts';
import { scheduleLimits } from '../../../../model/backup/schedule.ts';
import { parseCalendar } from '../../../../model/calendar/calendar.ts';
import { utc, type Zone, zoneNamed } from '../../../../model/calendar/local-time.ts';
import { HoldfastError } from '../../../../model/errors.ts';
import type { VmId } from '../../../../model/ids.ts';
import { originOf } from '../../../../model/standby/standby.ts';
import type {
  BackupReply,
  PruneRequestBody,
  VerifyRequestBody,
} from '../../../../schema/backup/backups.ts';
import { refused } from '../../../refused.ts';
import { readSchedules } from '../../../services/records/backup-schedules.ts';
import type { RecordsContext } from '../../../services/records/backup-values.ts';

type Filter = Pick<VerifyRequestBody, 'repository' | 'vm' | 'cluster'>;

/** The backups of one VM, oldest first. */
interface Series {
  readonly vm: VmId;
  readonly cluster: string;
  /** Its name in this cluster, or else in its newest backup. */
  readonly name: string;
  /** This cluster has or had the VM. */
  readonly isOwn: boolean;
  readonly backups: Backup[];
}

/** A name means the VMs that have it, or else those that once had it. */
function seriesOf({ storage }: RecordsContext, list: BackupList, filter: Filter): Series[] {
  const byVm = new Map<string, Series>();
  for (const backup of list.backups) {
    const { cluster, clusterId } = backup;
    if (![undefined, cluster, clusterId ?? cluster].includes(filter.cluster)) continue;
    const vm = backup.vm as VmId;
    const view = storage.vm(vm);
    const backups = byVm.get(`${cluster} ${vm}`)?.backups ?? [];
    backups.push(backup);
    const name = view?.name ?? backup.vmName;
    const isOwn = view !== null || storage.wasRemoved(vm);
    byVm.set(`${cluster} ${vm}`, { vm, cluster, name, isOwn, backups });
  }
  const all = [...byVm.values()];
  if (filter.vm === undefined) return all;
  const named = all.filter(({ vm, name }) => vm === filter.vm || name === filter.vm);
  if (named.length > 0) return named;
  return all.filter(({ backups }) => backups.some(({ vmName }) => vmName === filter.vm));
}

export function backupsOf(
  context: RecordsContext,
  list: BackupList,
  filter: Filter,
): BackupReply[] {
  const names = new Map(
    seriesOf(context, list, filter).flatMap(({ name, backups }) =>
      backups.map((one) => [one, name] as const),
    ),
  );
  return list.backups.flatMap((one): BackupReply[] => {
    const currentName = names.get(one);
    if (currentName === undefined) return [];
    const { heldUnder: _, ...stored } = one;
    const isVmRemoved = context.storage.wasRemoved(one.vm as VmId);
    const shown = { ...stored, ...(isVmRemoved && { isVmRemoved }) };
    return [currentName === one.vmName ? shown : { ...shown, currentName }];
  });
}

function noBackup({ repository, vm, cluster }: Filter, what = 'backup'): HoldfastError {
  const owner = `${vm ? ` of VM ${vm}` : ''}${cluster ? ` of cluster ${cluster}` : ''}`;
  return new HoldfastError('unknown-backup', `There is no ${what}${owner} in ${repository}`);
}

function unclear(text: string, candidates: readonly Series[]): HoldfastError {
  const ids = candidates.slice(0, 5).map(({ vm, cluster }) => `${vm} of cluster ${cluster}`);
  return new HoldfastError('conflict', `${text}: ${ids.join(', ')}`, {
    hint: 'Use the id of the VM instead of its name.',
  });
}

/** The one VM that `filter.vm` means. Without a cluster, a name that a VM of this cluster has means that VM. */
function onlySeries(context: RecordsContext, list: BackupList, filter: Filter): Series {
  const { vm: wanted = '', repository, cluster } = filter;
  const found = seriesOf(context, list, filter);
  if (found.length === 0) throw noBackup(filter);
  const here = cluster
    ? []
    : context.storage.vmsNamed(wanted).filter(({ name }) => name === wanted);
  const [only, other] = found.filter(
    ({ vm }) => here.length === 0 || here.some((it) => it.vm === vm),
  );
  if (only === undefined)
    throw unclear(`The backups of ${wanted} in ${repository} are those of another VM`, found);
  if (other !== undefined)
    throw unclear(`${repository} has backups of several VMs named ${wanted}`, found);
  return only;
}

/** The newest backup of the VM that `filter.vm` means. For a VM of this cluster, any copy may have made it. */
export function newestFor(
  context: RecordsContext,
  list: BackupList,
  filter: Filter,
): Newest<Backup> & { readonly backup: Backup } {
  const { vm: wanted = '', cluster } = filter;
  const { storage, clock } = context;
  const here =
    storage.vm(wanted as VmId) ?? storage.vmsNamed(wanted).find(({ name }) => name === wanted);
  const origin = here && cluster === undefined ? originOf(here.vm, here.spec) : null;
  const isKnown = list.backups.some((one) => lineageIdOf(one) === origin);
  const found = seriesOf(context, list, filter).flatMap(({ backups }) => backups);
  const origins = new Set(origin !== null && isKnown ? [origin] : found.map(lineageIdOf));
  // It says why the name is not clear.
  if (origins.size !== 1 || (origin !== null && !isKnown)) onlySeries(context, list, filter);
  const chosen = new Set(cluster === undefined ? list.backups : found);
  const backups = list.backups.filter((one) => chosen.has(one));
  return newestBackupOf(backups, [...origins][0] ?? wanted, clock.wallTime());
}

/** Without `vm` and `cluster`, it includes the backups that cannot be read. */
export function selected(
  context: RecordsContext,
  list: BackupList,
  request: VerifyRequestBody,
): string[] {
  const { vm, cluster, backups } = request;
  const isFiltered = (vm ?? cluster) !== undefined;
  const all = [...backupsOf(context, list, request), ...(isFiltered ? [] : list.unreadable)];
  const ids = new Set(all.map(({ id }) => id));
  const unknown = backups?.find((id) => !ids.has(id));
  if (unknown !== undefined) throw noBackup(request, `backup ${unknown}`);
  if (isFiltered && ids.size === 0) throw noBackup(request);
  return [...new Set(backups ?? ids)];
}

export function assertPruneRequest({
  vm,
  cluster,
  keep,
  backups,
  timeZone,
  inherited,
}: PruneRequestBody): void {
  if (backups !== undefined && (keep ?? vm ?? cluster) !== undefined) {
    throw refused('backups', 'it excludes keep, vm and cluster');
  }
  if (
    keep === undefined ? inherited || (vm ?? cluster) !== undefined : Object.keys(keep).length === 0
  ) {
    throw refused('keep', `expected at least one of ${retentionRules.join(', ')}`);
  }
  if (timeZone !== undefined && zoneNamed(timeZone) === null) {
    throw refused('timeZone', `there is no time zone ${timeZone}`);
  }
}

/** A retention reaches the VMs of another cluster only by their id or that cluster's name. `foreign` counts the backups
 * that it has left alone for this reason. */
export function toPrune(
  context: RecordsContext,
  list: BackupList,
  request: PruneRequestBody,
): { ids: string[]; foreign: number; pinned: number } {
  const { repository, vm, cluster, keep, backups, timeZone } = request;
  const named = selected(context, list, request);
  if (backups !== undefined) assertUnpinned(list, backups);
  if (keep === undefined) return { ids: backups === undefined ? [] : named, foreign: 0, pinned: 0 };
  const all =
    vm === undefined ? seriesOf(context, list, request) : [onlySeries(context, list, request)];
  // A cluster's name that this cluster has too means this one.
  const isOtherCluster = cluster !== undefined && !all.some(({ isOwn }) => isOwn);
  const meant = all.filter((one) => one.isOwn || one.vm === vm || isOtherCluster);
  if (vm !== undefined && meant.length === 0) {
    throw unclear(`The backups of ${vm} in ${repository} are those of another cluster`, all);
  }
  const latest = context.clock.wallTime() + scheduleLimits.clockCorrectionMs;
  const counted = request.inherited ? withInherited(context, list, meant) : meant;
  const ids = counted.flatMap((series) => {
    // Backups that only a fast clock orders must not displace others.
    const dated = series.backups.filter(
      ({ position, createdAt }) => position || createdAt <= latest,
    );
    const zones =
      timeZone === undefined ? zonesOf(context, series.vm) : [zoneNamed(timeZone) ?? utc];
    const expired = zones.map((zone) => new Set(expiredBackups(dated, keep, zone)));
    return dated.filter((one) => expired.every((set) => set.has(one))).map(({ id }) => id);
  });
  const reached = new Set(counted.flatMap((series) => series.backups));
  const foreign = all.flatMap((it) => it.backups).filter((it) => !reached.has(it)).length;
  return { ids, foreign, pinned: [...reached].filter(({ pinned }) => pinned).length };
}

function assertUnpinned({ backups }: BackupList, ids: readonly string[]): void {
  const { id } = backups.find((one) => one.pinned && ids.includes(one.id)) ?? {};
  if (id === undefined) return;
  throw new HoldfastError('conflict', `Backup ${id} is pinned`, {
    hint: `To remove it, first run \`holdfast backup unpin ${id}\`.`,
  });
}

/** Moves the backups that a VM of this cluster has inherited into that VM's series. */
function withInherited({ storage }: RecordsContext, list: BackupList, all: Series[]): Series[] {
  const evidence = {
    isRemoved: ({ vm }: Backup) => storage.wasRemoved(vm as VmId),
    isDeclaredLost: ({ vm }: Backup) => storage.vm(vm as VmId) === null,
  };
  const owners = new Map(all.flatMap((series) => series.backups.map((one) => [one, series])));
  const lineages = byLineage(list.backups);
  const membersOf = ({ backups }: Series): Backup[] =>
    lineages.get(lineageIdOf(backups[0] as Backup)) ?? [];
  for (const heir of all.filter(({ vm }) => storage.vm(vm) !== null)) {
    for (const one of inheritedBackups(membersOf(heir), heir.backups.at(-1), evidence))
      owners.set(one, heir);
  }
  return all.map((it) => ({
    ...it,
    backups: membersOf(it).filter((one) => owners.get(one) === it),
  }));
}

function zonesOf(context: RecordsContext, vm: VmId): Zone[] {
  const zones = readSchedules(context, [vm]).map(
    ({ schedule }) => parseCalendar(schedule.calendar).zone,
  );
  return zones.length === 0 ? [utc] : zones;
}
