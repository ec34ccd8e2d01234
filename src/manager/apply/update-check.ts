// Runs the checks of the requests that update or replace a VM, and changes nothing.

import { errorData, HoldfastError } from '../../model/errors.ts';
import { definedOf } from '../../model/json.ts';
import { withDisksNoted } from '../../model/snapshots/disk-history.ts';
import { freeDiskNames, withAddedDisk, withRemovedDisk } from '../../model/storage/disk-list.ts';
import { assertRemovable } from '../../model/vm/settings/removal-lock.ts';
import { canBoot, cdromNames, hardDisks, objectDisks, type VmSpec } from '../../model/vm/vm.ts';
import type { VmCheckBody, VmCheckReply } from '../../schema/vm/plan.ts';
import type { Storage, VmView } from '../../storage/api/storage.ts';
import { defineDisk } from '../data/disk/changes.ts';
import { destinationOf } from '../data/disk/move.ts';
import { refused } from '../refused.ts';
import type { VmRequest } from '../requests.ts';
import { assertKind, knownFacts, sizedDisk } from '../services/images/lookup.ts';
import { assertAccessible } from '../services/vm/in-use.ts';
import type { ManagerContext } from '../shared-context.ts';
import { assertFreeName, checkChange } from '../vms/definition/change.ts';
import { assertFitsOtherRules, contradictingFields } from '../vms/definition/contradictions.ts';
import { checkDraft, requested } from '../vms/definition/create.ts';
import { assertNotScratch } from '../vms/definition/scratch.ts';
import { assertObjectDisk } from '../vms/definition/spec.ts';

type Update = Omit<VmCheckBody, 'replacement'>;
type DiskUpdate = NonNullable<Update['disks']>[number];

export async function checkVm(
  context: ManagerContext,
  nameOrId: string,
  { replacement, ...update }: Update & { readonly replacement?: VmRequest },
): Promise<VmCheckReply> {
  const { storage, views, projectLimits } = context;
  await storage.caughtUp();
  const view = views.find(nameOrId);
  try {
    assertCurrent(storage, view);
    const spec = await (replacement
      ? replaced(context, view, replacement)
      : updated(context, view, update));
    if (replacement || contradictingFields.some((field) => update.change?.[field] != null)) {
      await assertFitsOtherRules(context, { ...spec, vm: view.vm });
    }
    // New disks count before the old ones are gone.
    const largest = update.removeDisks?.length
      ? await updated(context, view, { ...update, removeDisks: [] })
      : spec;
    return { refusals: [], ...(await projectLimits.trial()(largest, view)) };
  } catch (error) {
    return { refusals: [errorData(error, 'internal')] };
  }
}

async function replaced(
  context: ManagerContext,
  { vm, spec }: VmView,
  request: VmRequest,
): Promise<VmSpec> {
  assertRemovable(spec);
  assertFreeName(context, request.name, vm);
  const draft = requested({ ...(spec.project && { project: spec.project }), ...request });
  return checkDraft(context, { ...draft, id: vm });
}

/** Returns the definition after the update, in which disks are added first and removed last. */
export async function updated(
  context: ManagerContext,
  view: VmView,
  { addDisks = [], change = {}, disks = [], removeDisks = [], ...drives }: Update,
): Promise<VmSpec> {
  let { spec } = view;
  for (const request of addDisks) {
    // Otherwise the error would name the first disk.
    if (request.policy !== undefined) await context.policies.resolve('policy', request.policy);
    const disk = await defineDisk(context, view, sizedDisk(request, knownFacts(context)));
    const [name] = freeDiskNames(spec.disks.map((one) => one.name));
    if (name === undefined) throw refused('disks', 'the VM has no room for another disk');
    spec = withAddedDisk(spec, { ...disk, name });
  }
  for (const drive of cdromNames) {
    const from = drives[drive];
    if (from === undefined) continue;
    assertKind(from, knownFacts(context)(from), 'iso');
    spec = { ...spec, drives: [...(spec.drives ?? []), drive] };
  }
  if (Object.keys(change).length > 0) spec = await checkChange(context, { ...view, spec }, change);
  for (const disk of disks) spec = await withUpdatedDisk(context, { ...view, spec }, disk);
  for (const name of removeDisks) {
    assertRemovable(view.spec, name);
    spec = withRemovedDisk(spec, name);
  }
  if (canBoot({ ...spec, disks: hardDisks(spec.disks) })) return spec;
  throw refused('disks[0].required', 'the VM boots from this disk, so it must be required');
}

async function withUpdatedDisk(
  { storage, policies, runner, projectLimits }: ManagerContext,
  view: VmView,
  { disk, sizeBytes, required, storage: to, policy: asked }: DiskUpdate,
): Promise<VmSpec> {
  const { vm, spec } = view;
  if (to === undefined && (asked ?? required) !== undefined) assertObjectDisk(view, disk);
  if (asked !== undefined) assertNotScratch(view, disk);
  const policy = asked && (await policies.resolve('policy', asked));
  if (to !== undefined) {
    const destination = await destinationOf({ to }, policies);
    runner.diskMoves.check(vm, disk, destination);
    await projectLimits.assertPlace(spec, destination);
  } else if (objectDisks(spec.disks).some(({ name }) => name === disk)) {
    if (sizeBytes !== undefined) storage.diskSizes.check(vm, disk, sizeBytes);
    if (policy) await storage.checkDiskPolicy(vm, disk, policy);
  }
  const values = { ...definedOf({ sizeBytes, required }), ...(policy && { policy }) };
  const disks = spec.disks.map((one) => (one.name === disk ? { ...one, ...values } : one));
  return { ...withDisksNoted(spec), disks };
}

/** Throws unless this host can tell what the VM's definition is. */
export function assertCurrent(storage: Storage, view: VmView): void {
  const { vm, name, lifecycle } = view;
  if (lifecycle !== 'ready') {
    const text = `VM ${name} is being ${lifecycle === 'creating' ? 'created' : 'removed'}`;
    throw new HoldfastError('conflict', text, { hint: 'Try again when that is done.' });
  }
  if (storage.accessibility([vm], 'namespace').get(vm)?.accessible !== true) assertAccessible(view);
}
