// Has the runner apply one backup to a standby VM, with the repository's worker as the writer.

import type { BackupDetail } from '../../../../model/backup/backup.ts';
import { mayLackOn } from '../../../../model/backup/losses.ts';
import { HoldfastError } from '../../../../model/errors.ts';
import type { Control } from '../../../../model/operations/control.ts';
import { coveredDisks } from '../../../../model/snapshots/chain.ts';
import { diskIn, sizeOf } from '../../../../model/standby/reshape.ts';
import { pointOf, standbyOf } from '../../../../model/standby/standby.ts';
import type { OnProgress } from '../../../../ports/backup-repositories.ts';
import type { NextPoint } from '../../../../runner/api.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { withGroupCopies } from '../../../network/firewall/group-copies.ts';
import { identityOf } from '../../../services/identity/identity.ts';
import { betweenDisks, requireRepositories } from '../../../services/repositories/requests.ts';
import { definitionOf, planStandby, type StandbyContext, schedulesIn } from './plan.ts';

/** Resolves with false if the VM's mark is no longer that of `view`. */
export async function applyBackup(
  context: StandbyContext,
  view: VmView,
  id: string,
  control: Control,
): Promise<boolean> {
  const { vm, spec } = view;
  const mark = standbyOf(spec);
  const at = { path: mark.repository };
  const repositories = requireRepositories(context);
  const detail = await repositories.read(at, id);
  const { backup } = detail;
  if (backup.damaged)
    throw new HoldfastError('backup-damaged', `Backup ${id} is damaged`, { hint: '' });
  // A disk that the original has but could not read keeps its content here, which may be the last copy.
  const present = coveredDisks(spec).map((disk) => ({ name: disk.name, sizeBytes: sizeOf(disk) }));
  const kept = present.filter((disk) => !backup.excludedDisks?.includes(disk.name));
  const whole = { ...detail, backup: { ...backup, disks: [...backup.disks, ...kept] } };
  // Without mappings, a VM that has run here stays on its networks.
  const ownNics = mark.demotion === undefined || (mark.bridges ?? mark.vlans) ? [] : spec.nics;
  const ownDevices = mark.demotion === undefined ? {} : spec;
  const name = nameFor(context, view, detail);
  const copy = await planStandby(context, whole, mark, name, ownNics, ownDevices);
  const planned = await definitionOf(context, copy, vm);
  // Its project stays, and decides which of this cluster's firewall groups it follows.
  const definition = withGroupCopies(
    { ...planned, ...(spec.project !== undefined && { project: spec.project }) },
    context.settings,
  );
  const sources = backup.disks.filter(({ name }) => diskIn(definition, name));
  const totalBytes = sources.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  let begunBytes = 0;
  const next: NextPoint = {
    point: pointOf(backup),
    definition,
    schedules: schedulesIn(detail),
    notes: copy.notes,
    disks: sources.map(({ name }) => name),
    incompleteDisks: sources.flatMap(({ name }) => (mayLackOn(backup.lacks, name) ? name : [])),
    write({ name, socket }, base) {
      const sizeBytes = sources.find((one) => one.name === name)?.sizeBytes ?? 0;
      const target = {
        name,
        sizeBytes,
        socketPath: socket,
        exportName: name,
        ...(base !== undefined && { base }),
      };
      begunBytes += sizeBytes;
      const onProgress: OnProgress = ({ doneBytes }) =>
        control.reportBytes(begunBytes - sizeBytes + doneBytes, totalBytes);
      // The recovery point records what it lacks, and whoever reads it must accept that.
      return repositories.restore(at, id, [target], onProgress, { mayLack: true });
    },
  };
  const claim = { vm, name: view.name, values: identityOf(definition, vm) };
  return context.identities.holding(claim, () =>
    betweenDisks(context, at, backup, () =>
      context.runner.snapshots.updateStandby(vm, mark, next, control),
    ),
  );
}

/** A copy follows a rename, unless a user has named one of the two copies apart, or the name is taken. */
function nameFor(
  { storage }: StandbyContext,
  { name, spec }: VmView,
  { backup, definition }: BackupDetail,
): string {
  // After a promotion by an older release, a backup does not say whether its VM was named apart.
  const isUnknown = spec.origin === undefined && backup.heldUnder?.clusterId === undefined;
  const isApart = [spec.standby, definition as { hasOwnName?: unknown } | null].some(
    (one) => one?.hasOwnName === true,
  );
  return isUnknown || isApart || storage.vmsNamed(backup.vmName).length > 0 ? name : backup.vmName;
}
