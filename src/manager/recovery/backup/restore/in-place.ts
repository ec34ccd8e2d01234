// The task that replaces the disks of a stopped VM with those of a backup. They are written beside the present ones, and
// one commit swaps all of them. See docs/internals/protocols/disk-changes.md, and live-restore.md for a live one.

import type { Backup, RepositoryAddress } from '../../../../model/backup/backup.ts';
import { assertRestored } from '../../../../model/backup/live-restore.ts';
import {
  abridged,
  type Losses,
  lackNotes,
  lossLines,
  namedRanges,
} from '../../../../model/backup/losses.ts';
import { excludedNotes } from '../../../../model/backup/missing-disks.ts';
import {
  assertMayReplaceDisks,
  keptDisks,
  type Replacement,
  withReplacedDisks,
} from '../../../../model/backup/replacement.ts';
import { HoldfastError, isError } from '../../../../model/errors.ts';
import { action, advise, option } from '../../../../model/facts/action.ts';
import type { Control } from '../../../../model/operations/control.ts';
import { sum } from '../../../../model/primitives/totals.ts';
import { roundSize } from '../../../../model/quantities.ts';
import { coveredDisks } from '../../../../model/snapshots/chain.ts';
import { backingOf } from '../../../../model/storage/backing.ts';
import { builtInStorage } from '../../../../model/storage/storage.ts';
import { instanceOf } from '../../../../model/vm/cloud-init.ts';
import { isExcluded } from '../../../../model/vm/disk-settings.ts';
import { effectiveSettings } from '../../../../model/vm/effective-limits.ts';
import { firmwareSettingsOf, isFirmwareState } from '../../../../model/vm/firmware.ts';
import { liveRestoreOf } from '../../../../model/vm/snapshot.ts';
import {
  type DiskSpec,
  hardDisks,
  isObjectDisk,
  isPathDisk,
  isScratch,
  type VmSpec,
} from '../../../../model/vm/vm.ts';
import type { OnProgress, RepositoryJob } from '../../../../ports/backup-repositories.ts';
import type { FillDisk } from '../../../../runner/api.ts';
import type { ReplaceRequestBody } from '../../../../schema/backup/restore.ts';
import type { RestoreTaskResult } from '../../../../schema/backup/results.ts';
import type { DiscardRequest } from '../../../../schema/vm/recycle-bin.ts';
import type { RequestCheck } from '../../../../schema/vm/vm-request-check.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { refused } from '../../../refused.ts';
import type { DiskRequest } from '../../../requests.ts';
import {
  addressOf,
  betweenDisks,
  requireRepositories,
} from '../../../services/repositories/requests.ts';
import { type Agreed, assertAgreed } from '../../../services/vm/fingerprint.ts';
import { type Keeping, keepingFor, outcomeOf } from '../../../services/vm/keeping.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { VmCopy } from '../../../vms/definition/copy.ts';
import { withDiskLayout } from '../../../vms/definition/layout.ts';
import { withDefaultStorage, withImages } from '../../../vms/definition/rbd-disks.ts';
import { toSpec } from '../../../vms/definition/spec.ts';
import { withoutBootImage } from '../../../vms/projects/privileges.ts';
import { assertMayRestoreLive, pinFor, startRestoring } from './live.ts';
import { refreshAfterDamage, reportRestored } from './report.ts';
import { planRestore } from './restore-plan.ts';

interface Order extends Agreed {
  readonly at: RepositoryAddress;
  readonly backup: Backup;
  readonly replacement: Replacement;
  readonly salvage: boolean;
  /** The most that may read as zeros afterwards. */
  readonly lostBytes?: number;
  readonly isLive?: true;
  readonly bin?: Keeping;
}

export function createRestoreInPlace(context: ManagerContext) {
  const { dispatcher, forwarding } = context;
  const task = dispatcher.define<Order, RestoreTaskResult>({
    kind: 'backup.restore',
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
    precondition: (view, order) =>
      assertAgreed(context, view, { change: 'restore', ...order.bin }, order),
    check({ name, spec }, { replacement, isLive }, isRunning) {
      assertRestored(spec);
      const replaced = withReplacedDisks(spec, replacement); // throws before there is a task
      if (isLive) assertMayReplaceLive(replaced, replacement);
      if (isRunning) throw stillRunning(name);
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
        salvage: request.salvage === true && !request.live,
        lostBytes: request.lostBytes ?? source.backup.lacks?.bytes ?? 0,
        ...(request.live && { isLive: true }),
        bin: keepingFor(context, view, { user, purge: request.purge }),
        fingerprint: request.fingerprint,
      })),
  );
  return async (
    vm: string,
    { isByMember, ...request }: ReplaceRequestBody & { readonly isByMember?: boolean },
    check: RequestCheck,
    user: string | null,
  ) => {
    if (request.lostBytes !== undefined && (request.live || !request.salvage))
      throw refused('lostBytes', 'it needs salvage, and excludes live');
    const detail = await requireRepositories(context).read(addressOf(request), request.backup);
    const saved = planRestore(context, detail, request, check);
    const copy = isByMember ? withoutBootImage(saved, context.views.find(vm).spec.boot) : saved;
    return begin(vm, request, { backup: detail.backup, copy }, user);
  };
}

/** Throws what would refuse the restore of any backup over this VM. */
export async function checkReplacement(
  context: ManagerContext,
  view: VmView,
  { purge }: DiscardRequest,
): Promise<Keeping> {
  const { name, spec } = view;
  assertRestored(spec);
  assertMayReplaceDisks(spec);
  const at = context.views.running(view);
  if (at !== null && !(await context.inUse.isOffUnrecorded(view, at))) throw stillRunning(name);
  return keepingFor(context, view, { user: null, purge });
}

function stillRunning(vm: string): HoldfastError {
  const hint = advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm })}.`;
  const text = `VM ${vm} is running, so its disks cannot be replaced`;
  return new HoldfastError('already-running', text, { hint });
}

function assertMayReplaceLive(spec: VmSpec, { disks }: Replacement): void {
  assertMayRestoreLive(spec);
  const file = coveredDisks(spec).find(isPathDisk);
  if (file === undefined && hardDisks(disks).length > 0) return;
  const why = file
    ? `its ${file.name}, which the backup lacks, is at a path`
    : 'the backup has no hard disk';
  const text = `VM ${spec.name} cannot be restored live: ${why}`;
  throw new HoldfastError('bad-request', text, {
    hint: advise`Leave out ${option('live', '--live')}.`,
  });
}

async function replacementOf(
  { policies, runner: { cephPools } }: ManagerContext,
  view: VmView,
  { request, layout }: VmCopy,
  wanted: ReplaceRequestBody,
): Promise<Replacement> {
  const isPlaced = (wanted.storage ?? wanted.policy) !== undefined;
  const present = coveredDisks(view.spec);
  const asked = request.disks.map((disk, index) => {
    const former = present.find(({ name }) => name === layout.disks[index]);
    if (former === undefined || disk.scratch) return disk;
    // A backup may be older than the label.
    const label = request.disks.some((one) => one.label === former.label)
      ? undefined
      : former.label;
    return { ...(label && { label }), ...successorOf(former, disk, isPlaced) };
  });
  const complete = withDefaultStorage({ ...request, disks: asked }, cephPools.defaultStorage());
  const named = withDiskLayout(await toSpec(complete, policies), layout);
  const spec = await withImages(named, view.vm, cephPools, () => []);
  const instance = request.cloudInit && instanceOf(request.cloudInit);
  const ownId = view.spec.cloudInit?.instanceId ?? `holdfast-${view.vm}`;
  return {
    ...(instance && instance.instanceId !== ownId && { instance }),
    ...firmwareSettingsOf(spec),
    boot: spec.boot,
    disks: spec.disks.filter(
      (disk): boolean => !('media' in disk && disk.media === 'cdrom') && !isScratch(disk),
    ),
    removesSnapshots: wanted.removeSnapshots === true,
  };
}

/** Size, bus, serial number and label belong to the content. The limits and `backup` stay, and so does the place unless the user has
 * chosen one. */
function successorOf(former: DiskSpec, saved: DiskRequest, isPlaced: boolean): DiskRequest {
  const { limits: _limits, backup: _backup, ...unlimited } = saved;
  const losesPolicy = isPlaced && saved.storage !== builtInStorage;
  const { limits } = losesPolicy ? effectiveSettings(former) : former;
  const disk = {
    ...unlimited,
    ...(limits && { limits }),
    ...(isExcluded(former) && { backup: false }),
  };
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
  { at, backup, replacement, salvage, lostBytes = backup.lacks?.bytes ?? 0, isLive, bin }: Order,
  control: Control,
): Promise<RestoreTaskResult> {
  const sources = backup.disks.filter((disk) =>
    replacement.disks.some((one) => one.name === disk.name && (!isLive || isFirmwareState(one))),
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
    job = requireRepositories(context).restore(at, backup.id, [target], onProgress, {
      salvage,
      mayLack: true,
    });
    refreshAfterDamage(context, at, job.done);
    const lost = await job.done;
    if (lost !== null) losses.push(lost);
    earlierBytes += source.sizeBytes;
    if (earlierBytes === totalBytes) assertAcceptable(name, losses, lostBytes);
    await flush();
  };
  const result = { vm, name, backup: backup.id, notes: notesOf(spec, replacement, backup) };
  if (!isLive) {
    await betweenDisks(context, at, backup, () =>
      context.runner.diskChanges
        .replace(vm, replacement, control, fill, bin)
        .finally(() => job?.cancel()),
    );
    return reportRestored(
      context,
      { at, backup },
      { ...result, ...outcomeOf(context, vm, bin) },
      losses,
    );
  }
  const { liveRestores } = context.runner;
  const source = { at, backup: backup.id };
  const notes = [...lackNotes(backup), ...result.notes, ...(await pinFor(context, vm, source))];
  try {
    await requireRepositories(context).read(at, backup.id); // a prune may have come before the pin
    await liveRestores.replacements.begin(vm, replacement, source, control, fill, bin);
  } catch (error) {
    job?.cancel();
    // The pin is also that of a simultaneous restore of this backup over this VM.
    const isUsed = liveRestoreOf(context.storage.vm(vm)?.spec)?.backup === backup.id;
    if (!isUsed && !isError(error, 'outcome-unknown')) void liveRestores.unpin(vm, source);
    throw error;
  }
  const outcome = bin?.keep ? { laterBinItem: bin.keep.id } : outcomeOf(context, vm, bin);
  return startRestoring(context, at, { ...result, notes, ...outcome });
}

/** The present disks may be better than a salvage, and only now is it known how much that has lost. */
function assertAcceptable(vm: string, losses: readonly Losses[], acceptedBytes: number): void {
  const bytes = sum(losses.map((one) => one.bytes));
  if (bytes <= acceptedBytes) return;
  const lost = abridged({ bytes, ranges: losses.flatMap(({ ranges }) => ranges) }, namedRanges);
  const text = `VM ${vm} keeps its disks, because the salvage would lose ${roundSize(bytes)}: ${lossLines(lost).join('; ')}`;
  const hint = advise`To accept that, add ${option('lostBytes', `\`--lost-bytes ${bytes}\``)}. Or salvage into a new VM.`;
  throw new HoldfastError('backup-damaged', text, { hint });
}

function notesOf(
  before: VmSpec,
  replacement: Replacement,
  { excludedDisks = [] }: Backup,
): string[] {
  const kept = keptDisks(before, replacement);
  const gone = excludedDisks.filter((name) => !kept.includes(name));
  const own = coveredDisks(before).flatMap((disk) => {
    const why = excludedDisks.includes(disk.name) ? ' (backup=no)' : '';
    if (kept.includes(disk.name))
      return `Its ${disk.name} is not in the backup${why}, and is unchanged`;
    const { external } = backingOf(disk);
    if (external === undefined) return [];
    const place = `${external.noun === 'file' ? 'at' : 'the image'} ${external.name}`;
    return `Its ${disk.name} is no longer ${place}, which is unchanged`;
  });
  return [...own, ...excludedNotes(gone)];
}
