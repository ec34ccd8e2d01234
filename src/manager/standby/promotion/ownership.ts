// What a VM's record knows of its handovers, so that a start can be decided without the repository.

import type { RepositoryAddress } from '../../../model/backup/backup.ts';
import type { Handover } from '../../../model/backup/handover.ts';
import { utcText } from '../../../model/calendar/local-time.ts';
import type { VmId } from '../../../model/ids.ts';
import { originOf, type StandbySettings } from '../../../model/standby/standby.ts';
import type { Warning } from '../../../model/warnings.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { changeValue, type RecordsContext, readValues } from '../../backup/metadata.ts';
import type { HostContext } from '../../context/host.ts';
import type { VmContext } from '../../context/vm.ts';

const key = 'ownership';

export type Ownership = {
  readonly repository: RepositoryAddress;
  /** If it is of another copy, this VM is superseded. Number 0: it is still to be written to the repository. */
  readonly entry: Handover;
  /** Its promotion has not started it yet. */
  readonly isUnfinished?: boolean;
  /** What it had as a standby, for when it becomes one again. */
  readonly settings?: StandbySettings;
};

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
  return changeValue(context, vm, key, (value) => edit(value as Ownership | null));
}

export function namedAddress({ settings }: HostContext, path: string): RepositoryAddress {
  const id = settings.get('backupRepository', path)?.id;
  return id === undefined ? { path } : { path, id };
}

export function newEntry(
  { cluster, clock }: HostContext,
  { vm, spec }: VmView,
  facts: Pick<Handover, 'number' | 'kind' | 'backup'>,
): Handover {
  return { origin: originOf(vm, spec), vm, cluster, at: Math.floor(clock.wallTime()), ...facts };
}

/** The entry by which another copy has taken this VM's place. */
export function successorOf(context: RecordsContext, vm: VmId): Handover | null {
  const entry = ownershipOf(context, vm)?.entry;
  return entry === undefined || entry.vm === vm ? null : entry;
}

export function takeoverText({ cluster, at }: Handover): string {
  return `cluster ${cluster} has taken it over (recorded at ${utcText(at)})`;
}

export function supersededWarning(name: string, successor: Handover, isRunning: boolean): Warning {
  const state = isRunning ? 'may be running in two clusters' : 'does not start here';
  return {
    code: isRunning ? 'vm-runs-twice' : 'vm-superseded',
    text: `VM ${name} ${state}: ${takeoverText(successor)}`,
    fix: `\`holdfast standby demote ${name}\` makes this copy the standby. To use this copy instead, stop the other and run \`holdfast standby promote ${name} --force\`.`,
  };
}

export function supersededWarnings(context: VmContext): Warning[] {
  return [...ownerships(context)].flatMap(([vm, { entry }]) => {
    const view = context.storage.vm(vm);
    if (view === null || view.spec.standby || entry.vm === vm) return [];
    return supersededWarning(view.name, entry, context.views.running(view) !== null);
  });
}
