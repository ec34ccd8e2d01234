// Removes a VM that is powered off: into the recycle bin if a user asks for the removal, and otherwise for good.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { binKeepMs } from '../../../model/settings/settings.ts';
import { diskMovesKey, readMoveState } from '../../../model/storage/disk-move.ts';
import { assertRemovable } from '../../../model/vm/settings/removal-lock.ts';
import { liveRestoreOf } from '../../../model/vm/snapshot.ts';
import { rbdDisks, runnerService, type VmSpec } from '../../../model/vm/vm.ts';
import type { DiscardRequest, Removal } from '../../../schema/vm/recycle-bin.ts';
import { knownValue } from '../../../storage/api/metadata.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { binItemOf } from '../../services/vm/bin-items.ts';
import { specCheck, type VmCondition } from '../../services/vm/condition.ts';
import { type Agreed, assertAgreed, outdatedAnswer } from '../../services/vm/fingerprint.ts';
import { assertNoWriter, lostWritersRefusal } from '../../services/vm/former-guests.ts';
import { assertBinTakes, type Keeping, keepRequest, whyNoBin } from '../../services/vm/keeping.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { routedRemove } from './routing.ts';

export interface RemovalRequest extends Agreed {
  readonly user?: string | null;
  /** It skips the recycle bin. */
  readonly purge?: boolean;
  /** Refuses the removal if the recycle bin is off. */
  readonly keep?: boolean;
  /** Its lock against removal does not count if the VM is lost. */
  readonly lost?: boolean;
  /** The removed hosts that the user knows to be off. */
  readonly confirmOff?: readonly string[];
  readonly condition?: VmCondition;
}

export function removalRequests(context: ManagerContext) {
  const { forwarding } = context;
  const [purge, discard] = [removeVm.bind(null, context), remove.bind(null, context)];
  const toBin = routedRemove(context, discard, forwarding.offer('discardVm', discard));
  return {
    /** For good. */
    removeVm: routedRemove(context, purge, forwarding.offer('removeVm', purge)),
    /** What a user asks for. */
    async discardVm(vm: string, how: RemovalRequest = {}): Promise<Removal> {
      // No host reaches a lost VM, so that request is not forwarded.
      if (how.lost === true) return remove(context, vm, how);
      return toBin(vm, how);
    },
  };
}

/** For good. */
export async function removeVm(
  context: ManagerContext,
  nameOrId: string,
  condition?: VmCondition,
): Promise<void> {
  await remove(context, nameOrId, { purge: true, ...(condition && { condition }) });
}

async function remove(
  context: ManagerContext,
  nameOrId: string,
  how: RemovalRequest,
): Promise<Removal> {
  const { user, purge = false, lost = false, confirmOff = [], condition } = how;
  const { storage, runner, views, settings, clock, emit } = context;
  const view = views.find(nameOrId);
  const { vm, name, spec } = view;
  if (view.accessible.accessible) assertUnlocked(view, false, lost);
  await assertIdle(context, view);
  await runner.diskMoves.collect(vm);
  const unproven = await lostWritersRefusal(context, view, confirmOff);
  function check(current: VmSpec, isLost: boolean): void {
    assertUnlocked({ ...view, spec: current }, isLost, lost);
    specCheck(vm, condition)(current);
    if (isLost && !purge && !lost) refuseLost(context, view);
    if (isLost && unproven !== null) throw unproven;
    if (!isLost) assertNoWriter(context, { ...view, spec: current });
    const keep = isWanted && !isLost ? mark : undefined;
    assertAgreed(context, { ...view, spec: current }, { change: 'remove', purge, keep }, how);
  }
  const { isWanted, obstacle } = planKeeping(context, view, purge);
  if (how.keep && !isWanted) throw outdatedAnswer();
  const projectId = settings.get('project', spec.project ?? '')?.id;
  const mark = {
    atMs: Math.floor(clock.wallTime()),
    keepMs: binKeepMs(settings),
    ...(user && { by: user }),
    ...(projectId && { projectId }),
  };
  const kept = await (isWanted ? storage.bin.put(vm, mark, check) : storage.removeVm(vm, check));
  const restore = liveRestoreOf(spec);
  if (restore !== null) void runner.liveRestores.unpin(vm, restore);
  const text = `VM ${name} was removed${kept ? ', and is in the recycle bin' : ''}`;
  emit('vm.removed', text, { vm, name, project: spec.project });
  if (!kept)
    return { binItem: null, whyNotKept: isWanted ? 'it was lost or incomplete' : obstacle };
  const binned = storage.bin.vm(vm);
  if (binned === null) return { binItem: null, whyNotKept: 'it has left the recycle bin already' };
  return { binItem: binItemOf(context, binned), whyNotKept: null };
}

/** Throws what would refuse the removal. With `isStoppedFirst` the VM may still run. */
export async function checkRemoval(
  context: ManagerContext,
  view: VmView,
  { purge, lost = false }: Pick<DiscardRequest, 'purge' | 'lost'>,
  isStoppedFirst = false,
): Promise<Keeping> {
  const isLost = context.storage.isLost(view.vm);
  assertUnlocked(view, isLost, lost);
  if (!isStoppedFirst) await assertIdle(context, view);
  const { isWanted, obstacle } = planKeeping(context, view, purge);
  if (isLost && !purge && !lost) refuseLost(context, view);
  if (isLost) return purge ? {} : { whyNot: whyLost };
  if (view.accessible.accessible) assertNoWriter(context, view, context.views.running(view)?.host);
  if (isWanted) return { keep: keepRequest(context, view, null) };
  return obstacle === null ? {} : { whyNot: obstacle };
}

const whyLost = 'its votes are lost for good';

/** The store deletes a lost VM, whose last replicas may be all that is left of it. */
function refuseLost(context: ManagerContext, view: VmView): void {
  assertBinTakes(context, view, `Cannot remove VM ${view.name}`, whyLost);
}

/** Throws if the VM would skip the recycle bin unasked. */
function planKeeping(context: ManagerContext, view: VmView, purge: boolean) {
  const obstacle = purge ? null : whyNoBin(context);
  const isWanted = !purge && obstacle === null;
  if (isWanted && view.lifecycle !== 'removing')
    assertBinTakes(context, view, `Cannot remove VM ${view.name}`, whyNotKept(view));
  return { isWanted, obstacle };
}

/** Null: the recycle bin takes the VM. */
function whyNotKept({ spec, lifecycle }: VmView): string | null {
  if (lifecycle === 'creating') return 'it is not complete';
  if (liveRestoreOf(spec) !== null) return 'it is being restored from a backup';
  // Until its demotion is complete, a standby VM has data that no backup has.
  if (spec.standby !== undefined && spec.standby.demoting === undefined)
    return 'it is a standby VM';
  return null;
}

function assertUnlocked({ spec, lifecycle }: VmView, isLost: boolean, mayBeLost: boolean): void {
  // Nobody could turn off the lock of a half-imported VM or of a standby VM, whose data is also elsewhere.
  const isCopy = spec.standby !== undefined || lifecycle === 'creating';
  if (isCopy || spec.removalLock !== true) return;
  if (!isLost) assertRemovable(spec);
  if (mayBeLost) return;
  throw new HoldfastError('conflict', `VM ${spec.name} is lost, and locked against removal`, {
    hint: `If you have recovered it, delete its last replicas with \`holdfast vm remove ${spec.name} --lost\`.`,
  });
}

async function assertIdle(context: ManagerContext, view: VmView): Promise<void> {
  const { storage, views, inUse } = context;
  const at = views.running(view);
  // A power-off that cannot be recorded now may never be: the store decides whether the VM can be removed.
  const isOff = at?.guest.state === 'stopping' && !view.accessible.accessible;
  if (at !== null && !isOff && !(await inUse.isOffUnrecorded(view, at))) {
    throw new HoldfastError('lock-held', `VM ${view.name} is ${at.guest.state} on ${at.host}`, {
      hint: advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm: view.name })}.`,
    });
  }
  await inUse.assertNotExported(view);
  inUse.assertNotProtected(view);
  assertNoFormerImages(storage, view);
}

/** A removal deletes all objects of the VM, but only the images that its definition names. */
function assertNoFormerImages(storage: ManagerContext['storage'], view: VmView): void {
  const { former } = readMoveState(knownValue(storage, runnerService, diskMovesKey, view.vm));
  if (!view.accessible.accessible || rbdDisks(former?.disks ?? []).length === 0) return;
  const text = `VM ${view.name} is being restored, and still has its former disks on Ceph`;
  const hint = `Cancel the restore first: \`holdfast backup live cancel ${view.name}\`.`;
  throw new HoldfastError('conflict', text, { hint });
}
