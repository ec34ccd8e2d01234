// Chooses a backup for each VM of one cluster.

import type { Backup } from '../../../../model/backup/backup.ts';
import { type Handover, isSameSite, lastHandover } from '../../../../model/backup/handover.ts';
import {
  byLineage,
  isCalled,
  lineageOf,
  newestOf,
  onlyAbandoned,
} from '../../../../model/backup/lineage.ts';
import { HoldfastError } from '../../../../model/errors.ts';
import { advise, option } from '../../../../model/facts/action.ts';
import { foldName } from '../../../../model/names.ts';
import type { RestoreAllRequestBody } from '../../../../schema/backup/restore.ts';

const dayMs = 86_400_000;
/** Longer than between two weekly backups. */
const staleAfterDays = 8;

export interface Choice {
  /** The VM's last name, which an earlier backup may not have. */
  readonly name: string;
  readonly backup: Backup;
  /** Another VM has had its name since, or another cluster has the VM now. */
  readonly isSuperseded: boolean;
  /** Why the backup must not be restored. */
  readonly refusal: HoldfastError | null;
  readonly notes: readonly string[];
}

export interface Contents {
  readonly backups: readonly Backup[];
  readonly handovers: readonly Handover[];
  readonly now: number;
  /** The origins of this cluster's VMs. */
  readonly present: ReadonlySet<string>;
}

/** One VM, with the backups of all its copies. */
interface Machine {
  readonly origin: string;
  readonly all: readonly Backup[];
  readonly line: readonly Backup[];
  /** It has the VM's name and cluster. */
  readonly last: Backup;
}

/** The VM that was backed up last comes first. */
export function newestBackups(contents: Contents, request: RestoreAllRequestBody): Choice[] {
  const { repository, vms, cluster } = request;
  const isMeant = ({ last, all }: Machine, name: string): boolean =>
    isCalled(last, name) || all.some(({ vm }) => vm === name);
  const known = machinesIn(contents, request);
  const unknown = vms?.find((name) => !known.some((one) => isMeant(one, name)));
  if (unknown !== undefined) {
    const text = `There is no matching backup of VM ${unknown} in ${repository}`;
    throw new HoldfastError('unknown-backup', text);
  }
  const wanted = known.filter((one) => vms?.some((name) => isMeant(one, name)) ?? true);
  const own = wanted.filter(({ last }) => isOfCluster(last, cluster));
  assertOneCluster(own, contents, request);
  const lastAt = known.find(({ last }) => last.createdAt <= contents.now)?.last.createdAt ?? 0;
  const names = new Set<string>();
  return wanted.map((machine) => {
    const { last } = machine;
    const choice = choiceFor(machine, contents.now, request.salvage === true && !request.live);
    if (!own.includes(machine)) {
      const note = `Cluster ${siteText(last)} has taken it over. Follow it with \`holdfast standby add\`, or if that cluster is lost too, give it to --cluster`;
      return { ...choice, isSuperseded: true, notes: [note] };
    }
    const isSuperseded = names.has(foldName(last.vmName));
    names.add(foldName(last.vmName));
    const days = Math.floor((lastAt - last.createdAt) / dayMs);
    const stale = `Its backups end ${days} days before the cluster's last one, so it may have been removed on purpose`;
    const notes = days >= staleAfterDays ? [...choice.notes, stale] : choice.notes;
    return { ...choice, isSuperseded, notes };
  });
}

function choiceFor({ all, line, last }: Machine, now: number, maySalvage: boolean): Choice {
  const { backup, problem } = newestOf(line, now, maySalvage);
  const notes = problem === null ? [] : [backup ? `${problem}. An earlier one is used` : problem];
  const onLine = new Set(line);
  const abandoned = all.findLast((one) => !onLine.has(one));
  // An abandoned copy matters if the one that has taken over has no backup of its own.
  if (abandoned && (line.length === 0 || all.indexOf(abandoned) > all.indexOf(last)))
    notes.push(`It leaves out backup ${abandoned.id}, which is of an abandoned copy`);
  const refusal = line.length === 0 ? onlyAbandoned(last) : null;
  return { name: last.vmName, backup: backup ?? last, isSuperseded: false, refusal, notes };
}

const isOfCluster = (one: Backup, cluster: string | undefined): boolean =>
  cluster === undefined || cluster === one.cluster || cluster === one.clusterId;

const siteText = ({ cluster, clusterId }: Backup): string =>
  clusterId === undefined ? cluster : `${cluster} (id ${clusterId})`;

/** Those that the cluster has backed up, as they were at the time `before`. */
function machinesIn(
  { backups, handovers }: Contents,
  { repository, cluster, before = Number.POSITIVE_INFINITY }: RestoreAllRequestBody,
): Machine[] {
  const entries = handovers.filter(({ at }) => at < before);
  const machines = [...byLineage(backups.filter(({ createdAt }) => createdAt < before))]
    .filter(([, members]) => members.some((one) => isOfCluster(one, cluster)))
    .map(([origin, members]): Machine => {
      const { all, line } = lineageOf(origin, members, lastHandover(entries, origin));
      return { origin, all, line, last: (line.at(-1) ?? all.at(-1)) as Backup };
    });
  if (machines.length > 0) return machines.sort((a, b) => b.last.createdAt - a.last.createdAt);
  throw new HoldfastError('unknown-backup', `There is no matching backup in ${repository}`);
}

/** A rebuilt cluster often has the name of the lost one, and its own VMs need no restore. */
function assertOneCluster(
  machines: readonly Machine[],
  { present }: Contents,
  { repository }: RestoreAllRequestBody,
): void {
  const names = new Set(machines.map(({ last }) => last.cluster));
  const open = machines.filter(({ origin }) => names.size > 1 || !present.has(origin));
  const sites: Backup[] = [];
  for (const { last } of open.toSorted(
    (a, b) => Number(!a.last.clusterId) - Number(!b.last.clusterId),
  )) {
    if (!sites.some((site) => isSameSite(site, last))) sites.push(last);
  }
  if (sites.length <= 1) return;
  const described = sites.map((site) => {
    const own = open.filter(({ last }) => isSameSite(site, last)).map(({ last }) => last.vmName);
    return `${siteText(site)} with ${own.slice(0, 3).join(', ')}${own.length > 3 ? ' and more' : ''}`;
  });
  const text = `${repository} has backups of several clusters: ${described.join('; ')}`;
  throw new HoldfastError('bad-request', text, {
    hint: advise`Choose one with ${option('cluster', '--cluster')}, by its name or id.`,
  });
}
