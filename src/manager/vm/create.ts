// Turns a request into the complete definition of a new VM, and creates the VM.

import type { VmId } from '../../model/ids.ts';
import { unknownProject } from '../../model/settings/projects.ts';
import { byCardName } from '../../model/vm/device-labels/cards.ts';
import { withoutDeviceLabels } from '../../model/vm/device-labels/labels.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import { withNextGeneration } from '../../model/vm/generation.ts';
import { hardwareKeys, settingOf, usedKeys } from '../../model/vm/settings/values.ts';
import { pathDisks, rbdDisks, type VmSpec } from '../../model/vm/vm.ts';
import type { Creation } from '../../storage/api/storage.ts';
import { cardSetting } from '../cards/setting.ts';
import { assertUnowned, withDefaultStorage, withImages } from '../ceph/rbd-disks.ts';
import { withDiskLayout, withDiskPlaces } from '../clone/layout.ts';
import type { VmContext } from '../context/vm.ts';
import { withGroupCopies } from '../firewall/copies.ts';
import { addressValuesOf } from '../identity/addresses.ts';
import { externalDisksOf, identityOf } from '../identity/identity.ts';
import { knownFacts, sizedVm } from '../images/lookup.ts';
import { assertPoolsExist } from '../pools/vm-requests.ts';
import type { VmRequest } from '../requests.ts';
import { announcing } from '../standby/records.ts';
import { marking } from '../temporary/mark.ts';
import { assertCloudInit } from './cloud-init.ts';
import { hypervisorsOf } from './devices/cpu.ts';
import { assertMachineLevel } from './devices/machine.ts';
import { assertSomeHostCanRun, withNewHardware, withSpareNicPorts } from './hardware.ts';
import { changedNics, withNicQueues } from './nics.ts';
import { assertFitsOtherRules, assertPlacementRules, normalised } from './placement-rules.ts';
import { assertBootOrder, assertNotMedium, assertPathFormats, assertRules } from './rules.ts';
import { assertPathsFree, toSpec } from './spec.ts';

export type CreateVm = (
  request: VmRequest,
  fill?: Creation['fill'],
  mayOvercommit?: Creation['mayOvercommit'],
) => Promise<VmId>;

interface Origin {
  readonly id?: VmId;
  /** The VM's images may still have another owner. */
  readonly isTakeOver?: boolean;
  /** It follows its original even if a VM here has one of its IP addresses. A warning reports that. */
  readonly isStandby?: boolean;
  /** Its definition was found with its images. */
  readonly isRebuilt?: boolean;
}

export interface VmCreation {
  readonly create: CreateVm;
  /** Returns the definition that `create` would store, or rejects as it would before it compares rules and places the objects. */
  check(request: VmRequest, origin?: Origin): Promise<VmSpec>;
  /** For a VM that has claimed its images under this id already. */
  createWithId(request: VmRequest, id: VmId): Promise<VmId>;
}

/** The features that the fields of a request use. */
const fieldFeatures = {
  nics: 'nic',
  cdrom: 'cdrom',
  cloudInit: 'cloudInit',
  bootOrder: 'bootOrder',
} as const;

export function createVmCreation(context: VmContext): VmCreation {
  const { storage, emit } = context;

  async function createFrom(
    origin: Origin,
    ...[request, fill, mayOvercommit = []]: Parameters<CreateVm>
  ): Promise<VmId> {
    // A standby VM follows another cluster, whose projects are not this one's.
    const { project: _, ...unowned } = request;
    const { spec, id } = await define(context, request.follows ? unowned : request, origin);
    if (request.skipRuleCheck !== true) {
      await assertFitsOtherRules(context, { ...spec, vm: spec.name as VmId });
    }
    // What is derived from the VM's random id needs no claim.
    const isGiven = spec.uuid !== undefined || request.nics?.some(({ mac }) => mac !== undefined);
    const values = [
      ...(isGiven ? identityOf(spec) : []),
      ...externalDisksOf(spec.disks),
      ...((request.follows ?? request.temporary) ? [] : addressValuesOf(spec)),
    ];
    const claim = { vm: null, name: spec.name, values };
    // A recovery rescues data that the project has already.
    const isRescue =
      origin.id !== undefined || (request.isCopy === true && request.layout === undefined);
    if (!isRescue) context.projectLimits.assertCards(spec);
    const store = isRescue ? storage.unlimited : storage;
    const vm = await context.identities.holding(claim, () =>
      store.createVm({ ...spec, ...marksOf(request) }, request, {
        ...(id === undefined ? {} : { vm: id }),
        ...(fill === undefined
          ? {}
          : {
              fill: marking(
                storage,
                request.temporary,
                request.follows ? announcing(storage, fill) : fill,
              ),
              mayOvercommit,
            }),
      }),
    );
    emit('vm.created', `Created VM ${spec.name}`, { vm, name: spec.name });
    return vm;
  }

  return {
    create: (...parameters) => createFrom({}, ...parameters),
    createWithId: (request, id) => createFrom({ id, isRebuilt: true }, request),
    async check(request, origin = {}) {
      const { spec } = await define(context, request, origin);
      const values = origin.isStandby ? [] : addressValuesOf(spec);
      if (values.length > 0 && !origin.isTakeOver) context.projectLimits.assertCards(spec);
      context.identities.check({ vm: origin.id ?? null, name: spec.name, values });
      return spec;
    },
  };
}

function marksOf({ idempotency, origin, follows }: VmRequest): Partial<VmSpec> {
  return { ...(idempotency && { idempotency }), ...(origin && { origin }), ...follows };
}

async function define(
  context: VmContext,
  asked: VmRequest,
  origin: Origin = {},
): Promise<{ spec: VmSpec; id: VmId | undefined }> {
  const { storage, ha, runner, policies, upgrade } = context;
  // A copy may come from another cluster. It joins its project once an admin creates that, and does without what needs a
  // higher level.
  const isCopy = (asked.layout ?? asked.isCopy ?? origin.id ?? origin.isTakeOver) !== undefined;
  const possible =
    isCopy && !upgrade.has('deviceLabel')
      ? withoutDeviceLabels({ ...asked, removalLock: false })
      : asked;
  const request = withDefaultStorage(
    sizedVm(possible, knownFacts(context)),
    runner.cephPools.defaultStorage(),
  );
  if (request.project !== undefined && !isCopy && !context.settings.get('project', request.project))
    throw unknownProject(request.project);
  const hasNics = (request.nics?.length ?? 0) > 0;
  for (const [key, feature] of Object.entries(fieldFeatures)) {
    const isUsed = key === 'nics' ? hasNics : request[key as keyof VmRequest] !== undefined;
    if (isUsed) upgrade.require(feature);
  }
  for (const key of usedKeys(request, hardwareKeys)) upgrade.require(settingOf(key).feature);
  let base = withDiskLayout(normalised(await toSpec(request, policies)), request.layout);
  const hasImages = rbdDisks(base.disks).length > 0;
  if (hasImages) upgrade.require('cephDisk');
  if (base.disks.some(isFirmwareState)) upgrade.require('firmware');
  assertPlacementRules(base, upgrade);
  assertMachineLevel(base, upgrade);
  if (!isCopy) assertPoolsExist(context, base);
  if (base.uuid !== undefined) {
    await context.identities.owners.caughtUp();
    context.identities.check({ vm: origin.id ?? null, name: base.name, values: identityOf(base) });
  }
  await assertNotMedium(base.boot, runner);
  if (pathDisks(base.disks).length > 0) await assertPathFormats(request.disks, runner);
  if (hasNics || hasImages) await context.identities.owners.caughtUp(); // for the MAC addresses and images of other VMs
  assertRules(base, ha.hosts());
  const others = () => storage.vms().filter(({ vm }) => vm !== origin.id);
  assertPathsFree(base, context.identities.owners.besides(origin.id ?? null));
  const id = origin.id ?? (hasNics || hasImages ? storage.newVmId() : undefined);
  if (hasImages) base = await withImages(base, id as VmId, runner.cephPools, others);
  if (hasImages && origin.isTakeOver !== true)
    await assertUnowned(base, id as VmId, runner.cephPools);
  if (request.cloudInit?.instanceId !== undefined) upgrade.require('cloudInitInstanceId');
  if (upgrade.has('generationId')) base = withNextGeneration(base);
  return {
    spec: upgrade.has('machineType') ? withDevices(context, base, request, id, origin) : base,
    id,
  };
}

/** Adds what exists from feature level 1 on. `vm` is set if the VM has network cards or images. */
function withDevices(
  context: VmContext,
  base: VmSpec,
  request: VmRequest,
  vm: VmId | undefined,
  { isTakeOver, isRebuilt }: Origin,
): VmSpec {
  const { identities, ha, upgrade } = context;
  const { nics: addNics = [], cloudInit: seed, bootOrder, layout, firewallGroups } = request;
  const named = layout?.nics.map((name, index) => [name, addNics[index] ?? null] as const);
  const cards = named === undefined ? { addNics } : { nics: Object.fromEntries(named) };
  const owner = { ...base, ...(firewallGroups && { firewallGroups }) };
  const isCopy = (layout ?? request.isCopy ?? isTakeOver ?? isRebuilt) !== undefined;
  const setting = { ...cardSetting(context, owner, seed?.ip), isCopy };
  const nics =
    vm === undefined ? [] : changedNics(vm, [], cards, identities.owners.besides(vm), setting);
  const cloudInit = seed?.ip ? { ...seed, ip: byCardName(seed.ip, nics) } : seed;
  if (cloudInit !== undefined) assertCloudInit(cloudInit, nics);
  const devices = {
    ...(nics.length === 0 ? {} : { nics }),
    ...(cloudInit === undefined ? {} : { cloudInit }),
    ...(bootOrder === undefined ? {} : { bootOrder }),
  };
  const hosts = ha.hosts();
  const spec = withSpareNicPorts(
    withDiskPlaces(
      withNewHardware(
        withGroupCopies({ ...owner, ...devices }, context.settings),
        request,
        hypervisorsOf(hosts, context),
      ),
      layout,
    ),
    upgrade.level,
  );
  assertBootOrder(spec);
  assertMachineLevel(spec, upgrade);
  assertSomeHostCanRun(spec, hosts);
  const hasDrive = spec.hardware !== undefined && upgrade.has('emptyDrive');
  return withNicQueues(hasDrive ? { ...spec, drives: ['cdrom'] } : spec, upgrade.level);
}
