// Changes the definition of an existing VM. All changes of one request are one change of the VM's record. Name, rules
// and protection take effect at once; the fields of `startFields` at the VM's next start.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import type { VmId } from '../../../model/ids.ts';
import { savedMemoryOf } from '../../../model/snapshots/saved-memory.ts';
import { withPresentSecurity } from '../../../model/vm/card-state.ts';
import { assertMayBoot } from '../../../model/vm/settings/removal-lock.ts';
import { type CdromName, cdromName, cdromOf, type VmSpec } from '../../../model/vm/vm.ts';
import type { SpecEditor, VmView } from '../../../storage/api/storage.ts';
import { assertHostFilters } from '../../network/cards/changes.ts';
import type { VmChange } from '../../requests.ts';
import { addressValuesOf } from '../../services/identity/addresses.ts';
import { externalDisksOf, identityOf } from '../../services/identity/identity.ts';
import type { Claim } from '../../services/identity/messages.ts';
import { specCheck, type VmCondition } from '../../services/vm/condition.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { assertFitsOtherRules, contradictingFields } from './contradictions.ts';
import { assertFirmware } from './firmware-objects.ts';
import type { Step } from './part.ts';
import { withWholeValues } from './partial-change.ts';
import { assertBootable } from './parts/boot.ts';
import { assertMayChangeFirmware, objectsForChange, touchesFirmware } from './parts/firmware.ts';
import { parts } from './parts.ts';
import { checkedPathEditor, pathChangesOf } from './path-changes.ts';
import { assertName } from './spec.ts';
import { assertMayBeTemplate, endStaleLock } from './template-mark.ts';

/** The cards of a running guest get the new addresses at once, on the networks that they are on. Throws if the VM's
 * project refuses them. */
function claimOf(
  { views, projectLimits }: VmContext,
  view: VmView,
  change: VmChange,
  changed: () => VmSpec,
): Claim {
  const { vm, activeSpec } = view;
  const { uuid, nics, addNics, nicSecurity } = change;
  const files = pathChangesOf(change).length === 0 ? [] : externalDisksOf(changed().disks);
  if (uuid === undefined && (nics ?? addNics ?? nicSecurity) === undefined)
    return { vm, name: view.name, values: files };
  const spec = changed();
  projectLimits.assertCards(spec, view);
  const hasGuest = views.running(view) !== null || savedMemoryOf(spec) !== null;
  const addresses = [spec, ...(hasGuest ? [withPresentSecurity(activeSpec, spec)] : [])].flatMap(
    addressValuesOf,
  );
  return { vm, name: spec.name, values: [...identityOf(spec, vm), ...addresses, ...files] };
}

export async function changeVm(
  context: VmContext,
  view: VmView,
  request: VmChange,
  condition?: VmCondition,
): Promise<void> {
  const { storage, runner, identities } = context;
  const { vm, name, spec } = view;
  const { skipRuleCheck = false, ...wanted } = request;
  const edit = await checkedEditor(context, vm, wanted);
  if (!skipRuleCheck && contradictingFields.some((field) => wanted[field] != null)) {
    await assertFitsOtherRules(context, { ...edit(storage.vm(vm)?.spec ?? spec), vm });
  }
  const check = specCheck(vm, condition);
  if (wanted.template === true) await endStaleLock(storage, vm);
  const latest = storage.vm(vm) ?? view;
  if (wanted.nics ?? wanted.addNics ?? wanted.nicSecurity)
    assertHostFilters(context, latest, edit(latest.spec));
  const claim = claimOf(context, latest, wanted, () => edit(latest.spec));
  await identities.holding(claim, async () => {
    if (!touchesFirmware(wanted)) return storage.changeSpec(vm, edit, check);
    const common = await context.policies.resolve('policy', undefined);
    const objects = (current: VmSpec) => {
      check?.(current);
      edit(current); // refuses before anything is created
      return objectsForChange(current, wanted, common);
    };
    await runner.changeFirmware(vm, { objects, edit });
  });
  const now = wanted.name ?? name;
  if (now !== name) await followRename(context, name, now, spec.project);
}

/** Returns the definition that `changeVm` would store, or rejects as it would before it compares rules. */
export async function checkChange(
  context: VmContext,
  view: VmView,
  wanted: VmChange,
): Promise<VmSpec> {
  const changed = (await checkedEditor(context, view.vm, wanted))(view.spec);
  assertHostFilters(context, view, changed);
  context.identities.check(claimOf(context, view, wanted, () => changed));
  return changed;
}

/** Makes the checks that must wait for other hosts. The result makes the rest, on the definition that the register has. */
async function checkedEditor(context: VmContext, vm: VmId, change: VmChange): Promise<SpecEditor> {
  if (change.boot !== undefined) await assertBootable(context, change.boot);
  await context.identities.owners.caughtUp(); // for the names and MAC addresses of other VMs
  if (change.name !== undefined) assertFreeName(context, change.name, vm);
  if (touchesFirmware(change)) await assertMayChangeFirmware(context, vm);
  if (change.template === true) assertMayBeTemplate(context, vm);
  const withPaths = await checkedPathEditor(context, vm, change);
  return (before) => {
    const whole = withWholeValues(change, before);
    const touches: Step['touches'] = (...keys) => keys.some((key) => whole[key] !== undefined);
    const step = { context, vm, origin: 'request', before, touches } as const;
    return parts.reduce((spec, part) => {
      const changed = part.change?.(spec, whole, step) ?? spec;
      part.check?.(changed, step);
      return changed;
    }, withPaths(before));
  };
}

export function assertFreeName({ storage }: VmContext, name: string, own?: VmId): void {
  assertName(name);
  const other = storage.vmsNamed(name).find(({ vm }) => vm !== own);
  if (other === undefined) return;
  throw new HoldfastError('name-in-use', `There is a VM named ${other.name} already`, {
    subjects: [vmSubject(other)],
  });
}

export async function setBoot(
  context: VmContext,
  { vm }: VmView,
  boot: string,
  condition?: VmCondition,
): Promise<void> {
  const { storage } = context;
  await assertBootable(context, boot);
  const withBoot: SpecEditor = (spec) => {
    assertFirmware(spec, boot);
    assertMayBoot(spec, boot);
    return { ...spec, boot };
  };
  const check = specCheck(vm, condition);
  await storage.changeSpec(vm, withBoot, check);
}

/** Whether the image is ejected. A plain flag is for the first drive, as release 0.8.0 forwards it. */
export type CdromChange = boolean | { readonly drive: CdromName; readonly ejected: boolean };

export async function setCdromEjected(
  { storage }: VmContext,
  { vm, name, spec }: VmView,
  wanted: CdromChange,
  condition?: VmCondition,
): Promise<void> {
  const { drive, ejected } =
    typeof wanted === 'boolean' ? ({ drive: cdromName, ejected: wanted } as const) : wanted;
  const cdrom = cdromOf(spec, drive);
  const what = drive === cdromName ? 'CD-ROM' : 'second CD-ROM';
  if (cdrom === null) {
    const hint = `Name an ISO image: \`holdfast vm cdrom insert ${name} FILE --drive ${drive}\`.`;
    throw new HoldfastError('bad-request', `VM ${name} has no ${what}`, { hint });
  }
  const edit: SpecEditor = (current) => ({
    ...current,
    disks: current.disks.map((disk) => (disk.name === cdrom.name ? { ...disk, ejected } : disk)),
  });
  await storage.changeSpec(vm, edit, specCheck(vm, condition));
}

/** Other VMs name this one in `after`. Each has its own record, so these changes are separate. */
async function followRename(
  context: VmContext,
  from: string,
  to: string,
  project?: string,
): Promise<void> {
  const { storage } = context;
  if (storage.vmsNamed(from).some(({ name }) => name === from)) return;
  const rename = (spec: VmSpec): VmSpec => ({
    ...spec,
    after: (spec.after ?? []).map((name) => (name === from ? to : name)),
  });
  const failures: string[] = [];
  for (const { vm, name, spec } of storage.vms().filter((one) => one.spec.after?.includes(from))) {
    // Its rule is left over from an earlier VM of that name.
    if (project && spec.project && project !== spec.project) continue;
    await storage.changeSpec(vm, rename).catch((error: unknown) => {
      failures.push(`${name} still starts after "${from}" (${asHoldfastError(error).message})`);
    });
  }
  if (failures.length === 0) return;
  throw new HoldfastError(
    'conflict',
    `VM ${from} was renamed to ${to}, but ${failures.join('; ')}`,
    {
      hint: `Correct that with \`holdfast vm set NAME --remove-after ${from} --after ${to}\`.`,
    },
  );
}
