// Changes the definition of an existing VM. All changes of one request are one change of the VM's record. Name, rules
// and protection take effect at once; the fields of `startFields` at the VM's next start.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { vmSubject } from '../../model/facts/subject.ts';
import { sizingOf } from '../../model/ha/footprint.ts';
import type { VmId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { unknownProject } from '../../model/settings/projects.ts';
import { savedMemoryOf } from '../../model/snapshots/saved-memory.ts';
import { withPresentSecurity } from '../../model/vm/card-state.ts';
import { withNextGeneration } from '../../model/vm/generation.ts';
import { cpusOf, maxTags, withSize } from '../../model/vm/machine-settings.ts';
import { cdromName, cdromOf, type VmSpec } from '../../model/vm/vm.ts';
import type { SpecEditor, VmView } from '../../storage/api/storage.ts';
import { assertHostFilters } from '../cards/changes.ts';
import { cardSetting } from '../cards/setting.ts';
import { assertMayBeTemplate, endStaleLock } from '../clone/template-mark.ts';
import type { VmContext } from '../context/vm.ts';
import { withGroupCopies } from '../firewall/copies.ts';
import {
  assertMayChangeFirmware,
  objectsForChange,
  touchesFirmware,
  withChangedFirmware,
} from '../firmware/change.ts';
import { assertFirmware } from '../firmware/request.ts';
import { addressValuesOf } from '../identity/addresses.ts';
import { identityOf } from '../identity/identity.ts';
import type { Claim } from '../identity/messages.ts';
import { assertPoolsExist, withChangedRequests } from '../pools/vm-requests.ts';
import type { VmChange } from '../requests.ts';
import { withChangedCloudInit } from './cloud-init.ts';
import { specCheck, type VmCondition } from './condition.ts';
import {
  addressedBytes,
  assertApicIds,
  hypervisorsOf,
  maxNarrowMemoryBytes,
} from './devices/cpu.ts';
import {
  assertChecks,
  assertMachineLevel,
  assertSettings,
  assertTopology,
  type CdromChange,
  withChangedDisks,
  withStoredSettings,
} from './devices/machine.ts';
import {
  assertSomeHostCanRun,
  assertSomeHostIsLargeEnough,
  type HardwareRequest,
  withChangedCpu,
  withChangedHardware,
  withSpareNicPorts,
} from './hardware.ts';
import { changedNics, type NicChanges } from './nics.ts';
import {
  assertFitsOtherRules,
  assertPlacementRules,
  contradictingFields,
  normalised,
} from './placement-rules.ts';
import { refused, within, withinSize } from './refused.ts';
import { assertBootOrder, assertNotMedium, assertRules } from './rules.ts';
import { assertName } from './spec.ts';

export interface VmChanges {
  change(view: VmView, change: VmChange, condition?: VmCondition): Promise<void>;
  /** Returns the definition that `change` would store, or rejects as it would before it compares rules. */
  check(view: VmView, change: VmChange): Promise<VmSpec>;
  setBoot(view: VmView, boot: string, condition?: VmCondition): Promise<void>;
  setCdromEjected(view: VmView, change: CdromChange, condition?: VmCondition): Promise<void>;
}

export function createVmChanges(context: VmContext): VmChanges {
  const { storage, upgrade, identities, emit } = context;

  return {
    change: (...request) => changeVm(context, ...request),
    async check(view, wanted) {
      const changed = (await checkedEditor(context, view.vm, wanted))(view.spec);
      assertHostFilters(context, view, changed);
      identities.check(claimOf(context, view, wanted, () => changed));
      return changed;
    },
    async setBoot({ vm }, boot, condition) {
      await assertBootable(context, boot);
      const withBoot: SpecEditor = (spec) => {
        assertFirmware(spec, boot);
        return { ...spec, boot };
      };
      const check = specCheck(vm, condition);
      if (upgrade.has('definitionChange')) await storage.changeSpec(vm, withBoot, check);
      else await storage.changeSpec(vm, { boot }, check);
    },
    async setCdromEjected({ vm, name, spec }, wanted, condition) {
      const { drive, ejected } =
        typeof wanted === 'boolean' ? ({ drive: cdromName, ejected: wanted } as const) : wanted;
      const cdrom = cdromOf(spec, drive);
      const what = drive === cdromName ? 'CD-ROM' : 'second CD-ROM';
      if (cdrom === null) {
        const hint = upgrade.has('isoReplacement')
          ? `Name an ISO image: \`holdfast vm cdrom insert ${name} FILE --drive ${drive}\`.`
          : `A VM gets one when it is created: \`holdfast vm create --${drive} FILE\`.`;
        throw new HoldfastError('bad-request', `VM ${name} has no ${what}`, { hint });
      }
      const edit: SpecEditor = (current) => ({
        ...current,
        disks: current.disks.map((disk) =>
          disk.name === cdrom.name ? { ...disk, ejected } : disk,
        ),
      });
      await storage.changeSpec(vm, edit, specCheck(vm, condition));
      const text = `The ${what} of VM ${name} was ${ejected ? 'ejected' : 'inserted'}`;
      emit('vm.changed', text, { vm, name });
    },
  };
}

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
  if (uuid === undefined && (nics ?? addNics ?? nicSecurity) === undefined)
    return { vm, name: vm, values: [] };
  const spec = changed();
  projectLimits.assertCards(spec, view);
  const hasGuest = views.running(view) !== null || savedMemoryOf(spec) !== null;
  const addresses = [spec, ...(hasGuest ? [withPresentSecurity(activeSpec, spec)] : [])].flatMap(
    addressValuesOf,
  );
  return { vm, name: spec.name, values: [...identityOf(spec, vm), ...addresses] };
}

function merged(
  spec: VmSpec,
  values: Omit<VmChange, keyof (NicChanges & HardwareRequest) | 'disks' | 'cloudInit'>,
): VmSpec {
  const entries = Object.entries({ ...spec, ...values }).filter(([, value]) => value !== null);
  return normalised(Object.fromEntries(entries) as Partial<VmSpec> as VmSpec);
}

/** The cloud-init address of a removed card stays, for the next card of that name. */
function withChangedCards(context: VmContext, vm: VmId, spec: VmSpec, change: VmChange): VmSpec {
  const { nics: current = [], ...rest } = spec;
  const setting = cardSetting(context, spec, { ...spec.cloudInit?.ip, ...change.cloudInit?.ip });
  const nics = changedNics(vm, current, change, context.identities.owners.besides(vm), setting);
  return withGroupCopies<VmSpec>(nics.length === 0 ? rest : { ...spec, nics }, context.settings);
}

async function changeVm(
  context: VmContext,
  view: VmView,
  request: VmChange,
  condition?: VmCondition,
): Promise<void> {
  const { storage, runner, identities, emit } = context;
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
  const was = now === name ? '' : ` (formerly ${name})`;
  const fields = Object.keys(wanted).join(', ');
  emit('vm.changed', `VM ${now}${was} was changed: ${fields}`, { vm, name: now });
  if (now !== name) await followRename(context, name, now, spec.project);
}

async function checkedEditor(context: VmContext, vm: VmId, wanted: VmChange): Promise<SpecEditor> {
  const { identities, upgrade } = context;
  upgrade.require('definitionChange');
  if (wanted.cloudInit !== undefined) upgrade.require('cloudInitChange');
  if (wanted.boot !== undefined) await assertBootable(context, wanted.boot);
  await identities.owners.caughtUp(); // for the names and MAC addresses of other VMs
  assertValues(context, vm, wanted);
  assertChecks(wanted);
  if (wanted.project && !context.settings.get('project', wanted.project))
    throw unknownProject(wanted.project);
  if (touchesFirmware(wanted)) await assertMayChangeFirmware(context, vm);
  if (wanted.template === true) assertMayBeTemplate(context, vm);
  return editor(context, vm, wanted);
}

/** Otherwise a typo would be noticed only at the VM's next start. */
async function assertBootable(context: VmContext, boot: string): Promise<void> {
  const { runner } = context;
  await assertNotMedium(boot, runner);
  const problem = await runner.bootProblem(boot);
  if (problem !== null) throw refused('boot', problem);
}

function assertValues(
  context: VmContext,
  vm: VmId,
  { name, memoryBytes, cpus, topology }: VmChange,
): void {
  const { storage } = context;
  if (topology) within('topology', cpusOf(topology), 1, limits.maxCpus);
  if (memoryBytes !== undefined) {
    withinSize('memoryBytes', memoryBytes, limits.minMemoryBytes, limits.maxMemoryBytes);
  }
  if (cpus !== undefined) within('cpus', cpus, 1, limits.maxCpus);
  if (name === undefined) return;
  assertName(name);
  const other = storage.vmsNamed(name).find((one) => one.vm !== vm);
  if (other === undefined) return;
  throw new HoldfastError('name-in-use', `There is a VM named ${other.name} already`, {
    subjects: [vmSubject(other)],
  });
}

/** Returns a function without effects, because the register may call it several times. */
function editor(context: VmContext, vm: VmId, change: VmChange): (current: VmSpec) => VmSpec {
  const { ha, upgrade } = context;
  const { nics, addNics, machineType, cpuModel, cpuFlags, skipRuleCheck: _skip, ...rest } = change;
  const { disks, addTags = [], removeTags = [], newGeneration, cloudInit, ...withFirmware } = rest;
  const { firmware: _f, secureBoot: _s, tpm: _t, resetEfivars: _r, ...withSecurity } = withFirmware;
  const {
    nicSecurity,
    addPci: _a,
    removePci: _b,
    addUsb: _c,
    removeUsb: _d,
    ...values
  } = withSecurity;
  const plain = { ...(values.topology ? { cpus: cpusOf(values.topology) } : {}), ...values };
  const hosts = ha.hosts();
  const hypervisors = hypervisorsOf(hosts, context);
  const touchesNics = nics !== undefined || addNics !== undefined;
  return (current) => {
    // The flag goes with the groups that it applies to.
    const implied = plain.separate === null ? { separateRequired: null } : {};
    let spec = withChangedRequests(merged(current, { ...implied, ...plain }), change);
    const tags = [...(spec.tags ?? []), ...addTags].filter((tag) => !removeTags.includes(tag));
    spec = withStoredSettings({ ...withChangedDisks(spec, disks), tags });
    within('number of tags', spec.tags?.length ?? 0, 0, maxTags);
    if (touchesFirmware(change)) {
      spec = withChangedFirmware(spec, change);
      assertSomeHostCanRun(spec, hosts);
    }
    if (newGeneration === true) spec = withNextGeneration(spec);
    assertFirmware(spec, spec.boot);
    if (spec.maxCpus !== undefined && !plain.topology) spec = withSize(spec, spec);
    assertTopology(spec);
    assertSettings(spec);
    if (plain.topology ?? plain.maxCpus) assertApicIds(spec);
    if (touchesNics || nicSecurity) spec = withChangedCards(context, vm, spec, change);
    if (cloudInit !== undefined) spec = withChangedCloudInit(spec, cloudInit);
    assertMachineLevel(spec, upgrade);
    assertPoolsExist(context, spec, current);
    assertPlacementRules(spec, upgrade);
    const touchesHardware = touchesNics || (machineType ?? cpuModel ?? cpuFlags) !== undefined;
    if (touchesHardware) spec = withChangedHardware(spec, change, hosts);
    if (touchesNics) spec = withSpareNicPorts(spec, upgrade.level);
    const isLarge = [current, spec].some((one) => addressedBytes(one) > maxNarrowMemoryBytes);
    const touchesMemory = (plain.memoryBytes ?? plain.maxMemoryBytes) !== undefined;
    const touchesCpu = cpuModel ?? cpuFlags ?? plain.topology ?? (isLarge && touchesMemory);
    if (touchesCpu) spec = withChangedCpu(spec, change, hypervisors);
    if (touchesHardware || touchesCpu || nicSecurity) assertSomeHostCanRun(spec, hosts);
    const isResized = Object.keys({ ...sizingOf(current), ...sizingOf(spec) }).some(
      (key) => key in plain,
    );
    if (isResized || plain.affinity) assertSomeHostIsLargeEnough(spec, hosts);
    // Only a new affinity is checked: an older one may name a host that was removed since.
    const { affinity: _, ...others } = spec;
    assertRules(plain.affinity ? spec : others, hosts);
    if (plain.bootOrder || touchesNics) assertBootOrder(spec);
    return spec;
  };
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
      hint: `Correct that with \`holdfast vm set NAME --after ${to}\`.`,
    },
  );
}
