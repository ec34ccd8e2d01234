// The task that replaces the disks of a stopped VM with those of a backup. They are written beside the present ones, and
// one commit swaps all of them. See docs/internals/protocols/disk-changes.md.

import type { Backup, RepositoryAddress } from '../../../model/backup/backup.ts';
import type { Losses } from '../../../model/backup/losses.ts';
import {
  keptDisks,
  type Replacement,
  withReplacedDisks,
} from '../../../model/backup/replacement.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { Control } from '../../../model/operations/control.ts';
import { coveredDisks } from '../../../model/snapshots/chain.ts';
import { backingOf } from '../../../model/storage/backing.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import { withoutLabel } from '../../../model/vm/device-labels/labels.ts';
import { firmwareSettingsOf } from '../../../model/vm/firmware.ts';
import {
  type DiskSpec,
  isObjectDisk,
  isPathDisk,
  isScratch,
  type VmSpec,
} from '../../../model/vm/vm.ts';
import type { OnProgress, RepositoryJob } from '../../../ports/backup-repositories.ts';
import type { FillDisk } from '../../../runner/api.ts';
import type { ReplaceRequestBody } from '../../../schema/backup/restore.ts';
import type { RestoreTaskResult } from '../../../schema/backup/results.ts';
import type { RequestCheck } from '../../../schema/vm/vm-request-check.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { VmCopy } from '../../definition/copy.ts';
import { withDiskLayout } from '../../definition/layout.ts';
import { withDefaultStorage, withImages } from '../../definition/rbd-disks.ts';
import { toSpec } from '../../definition/spec.ts';
import { withoutBootImage } from '../../projects/privileges.ts';
import { addressOf, betweenDisks, repositoriesOf } from '../../repositories/requests.ts';
import type { DiskRequest } from '../../requests.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { refreshAfterDamage, reportRestored } from './report.ts';
import { planRestore } from './restore-plan.ts';

const feature = 'diskReplacement';

interface Order {
  readonly at: RepositoryAddress;
  readonly backup: Backup;
  readonly replacement: Replacement;
  readonly salvage: boolean;
}

export function createRestoreInPlace(context: ManagerContext) {
  const { dispatcher, forwarding, upgrade } = context;
  const task = dispatcher.define<Order, RestoreTaskResult>({
    kind: 'backup.restore',
    feature,
    message: 'manager.replaceDisks',
    whileOff: 'here',
    endsWithDaemon: true,
    toleratesLostDisks: true,
    addsObjectsTo: ({ vm }) => vm,
    describe: ({ name }, { backup }) => ({
      title: `Replace the disks of VM ${name} from backup ${backup.id}`,
      cancelRole: 'admin',
      bytesVerb: 'restored',
    }),
    check({ name, spec }, { replacement }, isRunning) {
      withReplacedDisks(spec, replacement); // throws before there is a task
      if (!isRunning) return;
      const hint = advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm: name })}.`;
      throw new HoldfastError(
        'already-running',
        `VM ${name} is running, so its disks cannot be replaced`,
        { hint },
      );
    },
    work: (view, order, { control }) => replace(context, view, order, control),
  });
  const begin = forwarding.routed(
    'replaceDisks',
    (
      vm,
      request: ReplaceRequestBody,
      source: { backup: Backup; copy: VmCopy },
      user: string | null,
    ) =>
      task.request(vm, user, async (view) => ({
        at: addressOf(request),
        backup: source.backup,
        replacement: await replacementOf(context, view, source.copy, request),
        salvage: request.salvage === true,
      })),
  );
  return async (
    vm: string,
    { isByMember, ...request }: ReplaceRequestBody & { readonly isByMember?: boolean },
    check: RequestCheck,
    user: string | null,
  ) => {
    upgrade.require(feature);
    const detail = await repositoriesOf(context).read(addressOf(request), request.backup);
    const saved = planRestore(context, detail, request, check);
    const copy = isByMember ? withoutBootImage(saved, context.views.find(vm).spec.boot) : saved;
    return begin(vm, request, { backup: detail.backup, copy }, user);
  };
}

async function replacementOf(
  { policies, upgrade, runner: { cephPools } }: ManagerContext,
  view: VmView,
  { request, layout }: VmCopy,
  wanted: ReplaceRequestBody,
): Promise<Replacement> {
  const isPlaced = (wanted.storage ?? wanted.policy) !== undefined;
  const present = coveredDisks(view.spec);
  const saved = upgrade.has('deviceLabel') ? request.disks : request.disks.map(withoutLabel);
  const asked = saved.map((disk, index) => {
    const former = present.find(({ name }) => name === layout.disks[index]);
    if (former === undefined || disk.scratch) return disk;
    // A backup may be older than the label.
    const label = saved.some((one) => one.label === former.label) ? undefined : former.label;
    return { ...(label && { label }), ...successorOf(former, disk, isPlaced) };
  });
  const complete = withDefaultStorage({ ...request, disks: asked }, cephPools.defaultStorage());
  const named = withDiskLayout(await toSpec(complete, policies), layout);
  const spec = await withImages(named, view.vm, cephPools, () => []);
  return {
    ...firmwareSettingsOf(spec),
    boot: spec.boot,
    disks: spec.disks.filter(
      (disk): boolean => !('media' in disk && disk.media === 'cdrom') && !isScratch(disk),
    ),
    removesSnapshots: wanted.removeSnapshots === true,
  };
}

/** Size, bus, serial number and label belong to the content. The limits stay, and so does the place unless the user has
 * chosen one. */
function successorOf(former: DiskSpec, saved: DiskRequest, isPlaced: boolean): DiskRequest {
  const { limits: _limits, ...unlimited } = saved;
  const disk = { ...unlimited, ...(former.limits && { limits: former.limits }) };
  if (isPlaced || isPathDisk(former)) return disk;
  const { policy: _policy, required, ...content } = disk;
  if (!isObjectDisk(former)) return { ...content, storage: former.storage };
  const isOptional = required === false && former.required === false;
  return {
    ...content,
    storage: builtInStorage,
    policy: former.policy,
    ...(isOptional && { required: false }),
  };
}

async function replace(
  context: ManagerContext,
  { vm, name, spec }: VmView,
  { at, backup, replacement, salvage }: Order,
  control: Control,
): Promise<RestoreTaskResult> {
  const sources = backup.disks.filter((disk) =>
    replacement.disks.some((one) => one.name === disk.name),
  );
  const totalBytes = sources.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const losses: Losses[] = [];
  let earlierBytes = 0;
  let job: RepositoryJob<Losses | null> | undefined;
  const onProgress: OnProgress = ({ doneBytes }) =>
    control.reportBytes(earlierBytes + doneBytes, totalBytes);
  const fill: FillDisk = async (served, flush) => {
    const source = sources.find((disk) => disk.name === served.name);
    if (source === undefined) return; // firmware state that reads as zeros is initialised at the next start
    const target = { ...source, socketPath: served.socket, exportName: served.name };
    job = repositoriesOf(context).restore(at, backup.id, [target], onProgress, { salvage });
    refreshAfterDamage(context, at, job.done);
    const lost = await job.done;
    if (lost !== null) losses.push(lost);
    earlierBytes += source.sizeBytes;
    await flush();
  };
  await betweenDisks(context, at, backup, () =>
    context.runner.diskChanges.replace(vm, replacement, control, fill).finally(() => job?.cancel()),
  );
  return reportRestored(
    context,
    at,
    { vm, name, backup: backup.id, notes: notesOf(spec, replacement) },
    losses,
  );
}

function notesOf(before: VmSpec, replacement: Replacement): string[] {
  const kept = keptDisks(before, replacement);
  return coveredDisks(before).flatMap((disk) => {
    if (kept.includes(disk.name)) return `Its ${disk.name} is not in the backup, and is unchanged`;
    const { external } = backingOf(disk);
    if (external === undefined) return [];
    const place = `${external.noun === 'file' ? 'at' : 'the image'} ${external.name}`;
    return `Its ${disk.name} is no longer ${place}, which is unchanged`;
  });
}
