// Creates the VM of a live restore, and ends one at a user's request. The runner does the restore itself.

import type { RepositoryAddress } from '../../../../model/backup/backup.ts';
import { assertMayReturn } from '../../../../model/backup/live-replacement.ts';
import { withAcceptedBytes } from '../../../../model/backup/live-restore.ts';
import {
  asHoldfastError,
  type ErrorCode,
  HoldfastError,
  ifError,
  isError,
} from '../../../../model/errors.ts';
import { advise, option } from '../../../../model/facts/action.ts';
import type { Epoch, VmId } from '../../../../model/ids.ts';
import type { Control } from '../../../../model/operations/control.ts';
import { diskMovesKey, readMoveState } from '../../../../model/storage/disk-move.ts';
import { imageProblem, noAccessText } from '../../../../model/storage-problem.ts';
import { acceptLossText, cancelLossText } from '../../../../model/text/live-restore-text.ts';
import { efivarsName, tpmName } from '../../../../model/vm/firmware.ts';
import { assertRemovable } from '../../../../model/vm/settings/removal-lock.ts';
import { liveRestoreOf, type RestoreSource } from '../../../../model/vm/snapshot.ts';
import {
  imagesOf,
  isPathDisk,
  isScratch,
  runnerService,
  type VmSpec,
} from '../../../../model/vm/vm.ts';
import { pause } from '../../../../ports/clock.ts';
import type { RestoreTaskResult } from '../../../../schema/backup/results.ts';
import type { LiveRestoreReply } from '../../../../schema/vm/live-restore.ts';
import { knownValue } from '../../../../storage/api/metadata.ts';
import type { SpecEditor } from '../../../../storage/api/storage.ts';
import { externalDisksOf } from '../../../services/identity/identity.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import type { VmInfo } from '../../../services/vm/info.ts';
import { isOnline } from '../../../services/vm/views.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { removeVm } from '../../../vms/life-cycle/removal.ts';
import { verifyIfMarked } from './repaired.ts';
import { type RestoreOrder, restoreVm } from './restore-job.ts';

/** For the work of a simultaneous cancellation to show in the directory. */
const rivalMs = 1000;

export function assertMayRestoreLive({ name, template }: Pick<VmSpec, 'name' | 'template'>): void {
  if (template === true) {
    const text = `VM ${name} cannot be restored live: it is a template`;
    throw new HoldfastError('bad-request', text, {
      hint: advise`Leave out ${option('live', '--live')}.`,
    });
  }
}

/** Keeps prunes from the backup. Returns the notes for the user. */
export function pinFor(
  context: ManagerContext,
  vm: VmId,
  { at, backup }: Pick<RestoreSource, 'at' | 'backup'>,
): Promise<string[]> {
  return requireRepositories(context)
    .pin(at, { backup, vm }, true)
    .then(
      () => [],
      (error: unknown) => [
        `Do not prune its backup before the restore has ended, because it could not be held: ${asHoldfastError(error).message}`,
      ],
    );
}

/** The last step of the task of a live restore. */
export function startRestoring(
  { emit, power }: ManagerContext,
  at: RepositoryAddress,
  result: RestoreTaskResult & { readonly vm: VmId },
): Promise<RestoreTaskResult> {
  const { vm, name, backup } = result;
  const text = `VM ${name} is being restored live from backup ${backup} in ${at.path}`;
  emit('backup.restoring', text, { vm, name }, { backup });
  return power.start(vm).then(
    ({ host }) => ({ ...result, ...(host && { host }) }),
    (error: unknown) => ({ ...result, startError: asHoldfastError(error).message }),
  );
}

/** Only the state of the firmware and of the TPM is copied before the VM is ready. */
export async function createLiveVm(
  context: ManagerContext,
  order: RestoreOrder,
  control: Control,
  notes: string[],
): Promise<VmId> {
  const { storage, runner, views } = context;
  const { at, backup } = order;
  const repositories = requireRepositories(context);
  const small = backup.disks.filter(({ name }) => name === efivarsName || name === tpmName);
  const later = backup.disks.filter((disk) => !small.includes(disk)).map(({ name }) => name);
  const vm = storage.newVmId();
  const source = { at, backup: backup.id };
  async function beforeReady(epoch: Epoch): Promise<void> {
    const { spec } = views.find(vm);
    assertMayRestoreLive(spec);
    const disks = spec.disks.flatMap((disk) =>
      isPathDisk(disk) || isScratch(disk) || !later.includes(disk.name) ? [] : [disk],
    );
    const sizes = Object.fromEntries(disks.map(({ name, sizeBytes }) => [name, sizeBytes]));
    await runner.liveRestores.begin(vm, epoch, { ...source, disks: sizes });
  }
  notes.push(...(await pinFor(context, vm, source)));
  try {
    await repositories.read(at, backup.id); // a prune may have come before the pin
    const copy = { ...order.copy, id: vm, beforeReady };
    return await restoreVm(
      context,
      repositories,
      { ...order, copy, backup: { ...backup, disks: small } },
      control,
    );
  } catch (error) {
    // Otherwise the creation may have succeeded after all.
    if (storage.vm(vm) === null) void runner.liveRestores.unpin(vm, source);
    throw error;
  }
}

/** A cancellation deletes the new disks, which work. */
function assertFormerDisksAccessible({ storage, ha }: ManagerContext, { id, name }: VmInfo): void {
  const { spares, former } = readMoveState(knownValue(storage, runnerService, diskMovesKey, id));
  const refusal = (code: ErrorCode, why: string): HoldfastError =>
    new HoldfastError(code, `Cannot give VM ${name} its former disks back: ${why}`, {
      hint: 'Try again when they are accessible, or let the restore go on.',
    });
  for (const { role, disk, object } of spares) {
    if (role !== 'former' || object === undefined) continue;
    const access = storage.object(object.id)?.accessible;
    if (access?.accessible) continue;
    throw refusal('inaccessible', access?.text ?? `no reachable host has ${disk.name}`);
  }
  const hosts = ha.hosts().filter((host) => isOnline(host) && host.memoryBytes > 0);
  const images = imagesOf(former?.disks ?? []);
  // The restore may be what has filled the pool, and its cancellation frees that space.
  if (hosts.some(({ offer }) => imageProblem(images, offer?.storages)?.problem.kind === 'full'))
    return;
  const noAccess = noAccessText(images, hosts);
  if (noAccess !== null) throw refusal('storage-unavailable', noAccess);
}

export function createLiveRestoreControl(context: ManagerContext) {
  const { storage, views, power, forwarding, identities, runner, clock, emit } = context;

  function restoring(nameOrId: string): VmInfo & { readonly liveRestore: LiveRestoreReply } {
    const { liveRestore, ...info } = views.again(views.find(nameOrId).vm);
    if (liveRestore?.isCopied) {
      const text = `All of VM ${info.name} is copied, and its restore ends when the guest's writes are merged into Ceph`;
      throw new HoldfastError('conflict', text, { hint: '' });
    }
    if (liveRestore !== undefined) return { ...info, liveRestore };
    throw new HoldfastError('conflict', `VM ${info.name} is not being restored`, { hint: '' });
  }

  async function giveUp(info: VmInfo, source: RestoreSource): Promise<void> {
    const { id, name, spec } = info;
    await power.stop(id, true).catch(ifError('not-running', undefined));
    if (source.replaces === undefined) return removeVm(context, id);
    assertFormerDisksAccessible(context, info); // the stop may have taken long
    const { former } = readMoveState(knownValue(storage, runnerService, diskMovesKey, id));
    // Another VM may have been given a file or an image that this one had.
    const claim = { vm: id, name, values: externalDisksOf(former?.disks ?? []) };
    const snapshot = spec.snapshots?.[0]?.id ?? 0;
    await identities.holding(claim, () => runner.liveRestores.replacements.undo(id, snapshot));
    void runner.liveRestores.unpin(id, source);
    const text = `The live restore of VM ${name} was cancelled, and the VM has its former disks`;
    emit('backup.restoreCancelled', text, { vm: id, name }, { backup: source.backup });
  }

  runner.liveRestores.onWhole = ({ at, backup }) => void verifyIfMarked(context, at, backup);

  return {
    cancel: forwarding.routed('cancelLiveRestore', async (nameOrId, discardWrites: boolean) => {
      const info = restoring(nameOrId);
      const { id, name, spec, liveRestore } = info;
      const source = liveRestoreOf(spec) as RestoreSource;
      if (source.replaces === undefined) assertRemovable(spec);
      else {
        assertMayReturn(spec);
        assertFormerDisksAccessible(context, info);
      }
      if (!discardWrites) {
        const hint = advise`To accept that, add ${option('discardWrites', '--discard-writes')}.`;
        throw new HoldfastError('conflict', cancelLossText(name, liveRestore), { hint });
      }
      await giveUp(info, source).catch(async (cause: unknown) => {
        if (!isError(cause, 'unknown-vm') && !isError(cause, 'lock-held')) throw cause;
        await pause(clock, rivalMs);
        const now = storage.vm(id);
        if (now?.lifecycle === 'ready' && liveRestoreOf(now.spec) !== null) throw cause;
        const text = `Another request has just ended the restore of VM ${name}`;
        throw new HoldfastError('conflict', text, { hint: '', cause });
      });
    }),
    accept: forwarding.routed('acceptLiveRestore', async (nameOrId, lostBytes: number) => {
      const { id, name, liveRestore } = restoring(nameOrId);
      if (liveRestore.state === 'copying') {
        const text = `The restore of VM ${name} is still copying, so nothing has to be given up yet`;
        throw new HoldfastError('conflict', text, { hint: '' });
      }
      if (liveRestore.remedy !== null) {
        const text = `Nothing has to be given up: the restore of VM ${name} only waits because ${liveRestore.problem}`;
        throw new HoldfastError('conflict', text, { hint: `${liveRestore.remedy}.` });
      }
      if (lostBytes < liveRestore.missingBytes) {
        const hint = advise`To accept that, add ${option('lostBytes', `\`--lost-bytes ${liveRestore.missingBytes}\``)}.`;
        throw new HoldfastError('conflict', acceptLossText(name, liveRestore), { hint });
      }
      const accept: SpecEditor = (spec) => withAcceptedBytes(spec, liveRestore.missingBytes);
      await storage.changeSpec(id, accept, undefined, 'operation');
      return views.again(id);
    }),
  };
}
