// Chooses the VMs that get a standby VM, and creates one: a restore whose VM has the mark from the start.

import type { LabelledBackup } from '../../../model/backup/backup.ts';
import { lastHandover } from '../../../model/backup/handover.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { foldName } from '../../../model/names.ts';
import type { Control } from '../../../model/operations/control.ts';
import { type Listing, newestOf } from '../../../model/standby/choice.ts';
import {
  originOf,
  pointOf,
  type StandbySettings,
  type StandbyTag,
  settingsOf,
} from '../../../model/standby/standby.ts';
import type { StandbyRequest, StandbysAdded } from '../../../schema/standby/standbys.ts';
import { repositoriesOf } from '../../backup/repository/requests.ts';
import { restoreVm } from '../../backup/repository/restore-job.ts';
import { markedVms } from '../records.ts';
import { NewerBackups } from './newer-backup.ts';
import { definitionOf, planStandby, type StandbyContext, schedulesIn } from './plan.ts';

/** The newest backup of each VM, the newest first. */
function candidates(listing: Listing, cluster: string | undefined): LabelledBackup[] {
  return [...listing.backups.keys()]
    .flatMap((origin) => newestOf(listing, origin).backup ?? [])
    .filter((one) => one.cluster === (cluster ?? one.cluster))
    .sort((a, b) => b.createdAt - a.createdAt);
}

export function backupNamed(
  { storage }: StandbyContext,
  listing: Listing,
  { vm = '', cluster, repository }: StandbyRequest,
): LabelledBackup {
  const found = candidates(listing, cluster).filter(
    (one) => one.vm === vm || foldName(one.vmName) === foldName(vm),
  );
  const [backup] = found;
  if (backup === undefined) {
    throw new HoldfastError(
      'unknown-backup',
      `Repository ${repository} has no usable backup of VM ${vm}`,
      {
        todo: `Back it up in its own cluster first. \`holdfast backup list --from ${repository}\` shows what there is.`,
      },
    );
  }
  const clusters = [...new Set(found.map((one) => one.cluster))];
  if (clusters.length > 1) {
    const text = `Several clusters have a VM ${vm}: ${clusters.join(', ')}`;
    throw new HoldfastError('bad-request', text, { todo: 'Choose one with --cluster.' });
  }
  const own = storage.vms().find((one) => originOf(one.vm, one.spec) === backup.origin);
  if (own === undefined) return backup;
  if (own.spec.standby)
    throw new HoldfastError('name-in-use', `Standby VM ${own.name} follows it already`, {
      todo: '',
    });
  throw new HoldfastError('conflict', `VM ${own.name} of this cluster is that VM`, {
    todo: 'Run this command in the other cluster.',
  });
}

/** The other clusters' VMs with this tag that have no copy here. Of two with one name, the older has been removed. */
export function backupsTagged(
  context: StandbyContext,
  listing: Listing,
  tag: string,
  { cluster, except }: StandbyTag,
): LabelledBackup[] {
  const { storage } = context;
  const followed = new Set(
    markedVms(context).map((vm) => originOf(vm, storage.vm(vm)?.spec ?? {})),
  );
  const all = candidates(listing, cluster);
  const found = all
    .filter(
      ({ tags, origin }) => tags.includes(tag) && !followed.has(origin) && !except.includes(origin),
    )
    .filter(
      (one) => all.find((it) => it.cluster === one.cluster && it.vmName === one.vmName) === one,
    )
    // A VM that was removed here must not return from its own backups.
    .filter(
      (one) =>
        cluster !== undefined ||
        (lastHandover(listing.handovers, one.origin) ?? one).cluster !== context.cluster,
    );
  if (found.length === 0) return [];
  const present = new Set(storage.vms().map(({ vm, spec }) => originOf(vm, spec)));
  return found.filter(({ origin }) => !present.has(origin));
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
      todo: `Give its copy another name: \`holdfast standby add ${backup.vm} --from ${repository} --as NAME\`.`,
    });
  }
  const at = { path: repository };
  const repositories = repositoriesOf(context);
  const detail = await repositories.read(at, backup.id);
  const planned = await planStandby(context, detail, wanted, name);
  const newer = new NewerBackups(context, backup, wanted, await definitionOf(context, planned));
  const standby = {
    ...settingsOf(wanted),
    ...(name !== backup.vmName && { hasOwnName: true }),
    at: pointOf(backup),
    schedules: schedulesIn(detail),
  };
  const copy = {
    ...planned,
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
  return { vm, name, backup: newer.backup.id, notes: copy.notes };
}
