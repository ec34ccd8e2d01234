// What a VM's record knows of its handovers, so that a start can be decided without the repository.

import type { BackupHeader, RepositoryAddress } from '../../../model/backup/backup.ts';
import { type Handover, isRelease, type Site } from '../../../model/backup/handover.ts';
import { utcText } from '../../../model/calendar/local-time.ts';
import { byCommand } from '../../../model/facts/advice.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import type { VmId } from '../../../model/ids.ts';
import { recoveryPoints } from '../../../model/standby/recovery-points.ts';
import { originOf } from '../../../model/standby/standby.ts';
import { type Moment } from '../../../model/vm/moment.ts';
import { type StandbySettings } from '../../../model/vm/standby-mark.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { changeValue, type RecordsContext, readValues } from './backup-values.ts';

const key = 'ownership';
const seenKey = 'seenHandover';

export type Ownership = {
  /** Where the entry was won or found. */
  readonly repository: RepositoryAddress;
  /** If it is of another copy, this VM is superseded. Number 0: a forced promotion by a release before 0.5.0, which gets its
   * number when it is written. */
  readonly entry: Handover;
  /** A repository that has not heard of this VM's forced promotion yet. */
  readonly owedTo?: RepositoryAddress;
  /** The repositories that its restore could not read, and that may know of another owner. */
  readonly unread?: readonly RepositoryAddress[];
  /** Its promotion has not started it yet. */
  readonly isUnfinished?: boolean;
  /** Its standby settings, kept for a later demotion. */
  readonly settings?: StandbySettings;
  /** The name that its user gave it as a standby VM, which the other copies do not follow. */
  readonly ownName?: string;
  /** If it is superseded: the entry under which it ran. */
  readonly own?: Handover;
  /** If it is superseded since its restore: the backup that it equals. */
  readonly restored?: Moment;
  /** It was running when a restored copy superseded it, so it may still start. */
  readonly mayRun?: boolean;
};

/** A promotion is a failover, so these small values may take the room that is kept for one. */
const wholeRecord = {};

export function ownerships(context: RecordsContext, vms?: readonly VmId[]): Map<VmId, Ownership> {
  const all = readValues(context, key, vms).map(
    ({ vm, value }) => [vm, value as Ownership] as const,
  );
  return new Map(all.filter(([, value]) => typeof value?.entry?.vm === 'string'));
}

export function ownershipOf(context: RecordsContext, vm: VmId): Ownership | null {
  return ownerships(context, [vm]).get(vm) ?? null;
}

export function changeOwnership(
  context: RecordsContext,
  vm: VmId,
  edit: (current: Ownership | null) => Ownership | null,
): Promise<boolean> {
  return changeValue(context, vm, key, (value) => edit(value as Ownership | null), wholeRecord);
}

/** Its forced promotion has ended before it removed the mark, so the entry counts for nothing yet. */
export function isUnfinishedForce(
  { vm, spec }: VmView,
  { entry, isUnfinished }: Ownership,
): boolean {
  return spec.standby !== undefined && entry.vm === vm && entry.kind === 'forced' && !!isUnfinished;
}

/** The highest number that this copy knows to be taken. A log that ends before it is damaged. */
export function knownHandover(context: RecordsContext, view: VmView): number {
  const own = ownershipOf(context, view.vm);
  // A release is noted before it is written.
  const isAttempt = own?.entry.vm === view.vm && isRelease(own.entry);
  return Math.max(
    Number(readValues(context, seenKey, [view.vm])[0]?.value ?? 0),
    own === null || isAttempt || isUnfinishedForce(view, own) ? 0 : own.entry.number,
    ...recoveryPoints(view.spec).map(({ position }) => position?.handover ?? 0),
  );
}

export async function noteSeen(context: RecordsContext, vm: VmId, number: number): Promise<void> {
  await changeValue(
    context,
    vm,
    seenKey,
    (seen) => (number > Number(seen) ? number : seen),
    wholeRecord,
  );
}

/** What a backup that is made now says of its place in the lineage. */
export function placeOf(
  context: HostContext,
  { vm, spec, revision }: VmView,
): Pick<BackupHeader, 'position' | 'heldUnder'> {
  const now = ownershipOf(context, vm);
  const entry = now?.entry.vm === vm ? now.entry : now?.own;
  if (entry === undefined) {
    const isFirst = originOf(vm, spec) === vm || now?.restored !== undefined;
    return isFirst ? { position: { handover: 0, sequence: revision } } : {};
  }
  if (entry.number === 0 || isRelease(entry)) return {};
  return { position: { handover: entry.number, sequence: revision }, heldUnder: entry };
}

/** The VM's present content, as the base of an entry. */
export function presentMoment(context: HostContext, view: VmView): Moment {
  const { position } = placeOf(context, view);
  return {
    vm: view.vm,
    createdAt: Math.floor(context.clock.wallTime()),
    ...(position && { position }),
  };
}

/** Whether that copy was a VM of this cluster, which no longer has it. */
export function isGone(
  { storage, clusterId }: Pick<HostContext, 'storage' | 'clusterId'>,
  copy: Site & { readonly vm: string },
): boolean {
  const vm = copy.vm as VmId;
  return storage.wasRemoved(vm) || (copy.clusterId === clusterId && storage.vm(vm) === null);
}

/** Whether another cluster has made the backup, or may have. */
export function isForeign(
  { storage, clusterId }: Pick<HostContext, 'storage' | 'clusterId'>,
  backup: Site & { readonly vm: string },
): boolean {
  const vm = backup.vm as VmId;
  return backup.clusterId !== clusterId && storage.vm(vm) === null && !storage.wasRemoved(vm);
}

export function namedAddress({ settings }: HostContext, path: string): RepositoryAddress {
  const id = settings.get('backupRepository', path)?.id;
  return id === undefined ? { path } : { path, id };
}

export function newEntry(
  { cluster, clusterId, clock }: HostContext,
  copy: Pick<Handover, 'vm' | 'origin'>,
  facts: Pick<Handover, 'number' | 'kind' | 'backup' | 'base' | 'isRestore'>,
): Handover {
  return { ...copy, cluster, clusterId, at: Math.floor(clock.wallTime()), ...facts };
}

export const copyOf = ({ vm, spec }: VmView): Pick<Handover, 'vm' | 'origin'> => ({
  vm,
  origin: originOf(vm, spec),
});

/** The entry by which another copy has taken this VM's place. */
export function successorOf(context: RecordsContext, vm: VmId): Handover | null {
  const entry = ownershipOf(context, vm)?.entry;
  return entry === undefined || entry.vm === vm ? null : entry;
}

export function takeoverText(entry: Handover): string {
  const { kind, cluster, at, isRestore } = entry;
  if (kind === 'damaged') return 'its last handover in the repository is damaged';
  if (entry.number === 0) return `it belongs to cluster ${cluster}`;
  const verb = isRestore ? 'restored it from a backup' : 'taken it over';
  return `cluster ${cluster} has ${isRelease(entry) ? 'released it to its standby' : verb} (recorded at ${utcText(at)})`;
}

export function supersededWarning(
  { vm, name }: { vm: string; name: string },
  ownership: Ownership,
  isRunning: boolean,
): Warning {
  const stopped = ownership.mayRun ? 'exists in two clusters' : 'does not start here';
  const state = isRunning ? 'may be running in two clusters' : stopped;
  const advice = [
    byCommand(
      'If the other copy is the real one, make this copy its standby',
      `standby demote ${name}`,
    ),
    byCommand(
      `To use this copy, ${ownership.mayRun ? 'remove' : 'stop'} the other, and run`,
      `standby promote ${name} --force`,
    ),
  ];
  const text = `VM ${name} ${state}: ${takeoverText(ownership.entry)}`;
  return warning(
    isRunning ? 'vm-runs-twice' : 'vm-superseded',
    text,
    { advice },
    vmSubject({ vm, name }),
  );
}

export function originsHere({ storage }: Pick<HostContext, 'storage'>): Set<string> {
  const ready = storage.vms().filter(({ lifecycle }) => lifecycle === 'ready');
  return new Set(ready.map(({ vm, spec }) => originOf(vm, spec)));
}
