// Chooses the VMs that get a standby VM, and creates one: a restore whose VM has the mark from the start.

import type { LabelledBackup } from '../../../../model/backup/backup.ts';
import { isSameSite } from '../../../../model/backup/handover.ts';
import { isCalled, type Listing } from '../../../../model/backup/lineage.ts';
import { lackNotes } from '../../../../model/backup/losses.ts';
import { HoldfastError } from '../../../../model/errors.ts';
import { advise, option } from '../../../../model/facts/action.ts';
import type { Control } from '../../../../model/operations/control.ts';
import {
  originOf,
  pointOf,
  settingsOf,
  standbyKey,
  standbyService,
} from '../../../../model/standby/standby.ts';
import { type StandbySettings } from '../../../../model/vm/standby-mark.ts';
import type { StandbyRequest, StandbysAdded } from '../../../../schema/standby/standbys.ts';
import { markedVms } from '../../../services/records/standbys.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import type { VmCopy } from '../../../vms/definition/copy.ts';
import { restoreVm } from '../../backup/restore/restore-job.ts';
import { type Candidate, candidates } from './gaps.ts';
import { NewerBackups } from './newer-backup.ts';
import { definitionOf, planStandby, type StandbyContext, schedulesIn } from './plan.ts';

export function backupNamed(
  { storage }: StandbyContext,
  listing: Listing,
  { vm = '', cluster, repository }: StandbyRequest,
): LabelledBackup {
  // Of two VMs of one cluster with this name, the earlier has been removed.
  const found = candidates(listing, cluster)
    .flatMap(({ backup, obstacle }) => (obstacle === null && isCalled(backup, vm) ? backup : []))
    .sort((a, b) => b.createdAt - a.createdAt);
  const [backup] = found;
  if (backup === undefined) {
    throw new HoldfastError(
      'unknown-backup',
      `Repository ${repository} has no usable backup of VM ${vm}`,
      {
        hint: `Back it up in its own cluster first. \`holdfast backup list --from ${repository}\` shows what there is.`,
      },
    );
  }
  if (found.some((one) => !isSameSite(one, backup))) {
    const sites = found.map(
      (one) => `${one.cluster}${one.clusterId ? ` (id ${one.clusterId})` : ''}`,
    );
    const text = `Several clusters have a VM ${vm}: ${[...new Set(sites)].join(', ')}`;
    throw new HoldfastError('bad-request', text, {
      hint: advise`Choose one with ${option('cluster', '--cluster')}, by its name or id.`,
    });
  }
  const own = storage.vms().find((one) => originOf(one.vm, one.spec) === backup.origin);
  if (own === undefined) return backup;
  if (own.spec.standby)
    throw new HoldfastError('name-in-use', `Standby VM ${own.name} follows it already`, {
      hint: '',
    });
  throw new HoldfastError('conflict', `VM ${own.name} of this cluster is that VM`, {
    hint: 'Run this command in the other cluster.',
  });
}

/** The backups from which the VMs of a tag get their standby VMs, unless that is under way. */
export function backupsTagged(
  context: StandbyContext,
  untended: readonly Candidate[],
): LabelledBackup[] {
  const begun = new Set(
    markedVms(context).map((vm) => originOf(vm, context.storage.vm(vm)?.spec ?? {})),
  );
  return untended.flatMap(({ backup, obstacle }) =>
    obstacle === null && !begun.has(backup.origin) ? backup : [],
  );
}

export async function createStandby(
  context: StandbyContext,
  backup: LabelledBackup,
  wanted: StandbySettings & { readonly name?: string },
  control: Control,
): Promise<StandbysAdded['added'][number]> {
  const { storage, runner, emit } = context;
  const { name = backup.vmName, repository } = wanted;
  if (storage.vmsNamed(name).length > 0) {
    throw new HoldfastError('name-in-use', `There is a VM named ${name} already`, {
      hint: `Give its copy another name: \`holdfast standby add ${backup.vm} --from ${repository} --as NAME\`.`,
    });
  }
  const at = { path: repository };
  const repositories = requireRepositories(context);
  const detail = await repositories.read(at, backup.id);
  const planned = await planStandby(context, detail, wanted, name);
  const newer = new NewerBackups(context, backup, wanted, await definitionOf(context, planned));
  const standby = {
    ...settingsOf(wanted),
    ...(name !== backup.vmName && { hasOwnName: true }),
    at: pointOf(backup),
    schedules: schedulesIn(detail),
    notes: planned.notes,
  };
  const copy: VmCopy = {
    ...planned,
    mark: [standbyService, standbyKey, true],
    request: { ...planned.request, follows: { standby, origin: backup.origin } },
  };
  const vm = await restoreVm(
    context,
    repositories,
    { at, backup, copy, renewed: null },
    control.step(),
    undefined,
    (refill, cause) => newer.goOn(refill, cause),
  );
  const text = `Standby VM ${name} follows VM ${backup.vmName} of cluster ${backup.cluster} from ${repository}`;
  emit('standby.added', text, { vm, name }, { repository, backup: newer.backup.id });
  // If this fails, the first update takes the snapshot.
  const mark = { ...standby, ...newer.point };
  await runner.snapshots.updateStandby(vm, mark, null, control.step()).catch(() => false);
  return { vm, name, backup: newer.backup.id, notes: [...lackNotes(newer.backup), ...copy.notes] };
}
