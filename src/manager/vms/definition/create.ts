// Turns a request into the complete definition of a new VM, and creates the VM.

import type { VmId } from '../../../model/ids.ts';
import type { JsonValue } from '../../../model/json.ts';
import { isOnTestNetwork, privateBridgesOf } from '../../../model/network/private-networks.ts';
import { type LinkParents, linkedTo } from '../../../model/storage/links.ts';
import { type VmSpec } from '../../../model/vm/vm.ts';
import type { Creation } from '../../../storage/api/storage.ts';
import { untilOffered } from '../../network/cards/private-cards.ts';
import type { VmRequest } from '../../requests.ts';
import { addressValuesOf } from '../../services/identity/addresses.ts';
import { externalDisksOf, identityOf, sourceValuesOf } from '../../services/identity/identity.ts';
import { knownFacts, sizedVm } from '../../services/images/lookup.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { assertFitsOtherRules } from './contradictions.ts';
import { type DeviceLayout, requestedLayout } from './layout.ts';
import { needs, type Origin } from './origins.ts';
import { parts } from './parts.ts';
import { assertUnowned, withDefaultStorage } from './rbd-disks.ts';
import { toSpec } from './spec.ts';
/** A VM that is about to be created. */
export interface Draft {
  readonly origin: Origin;
  readonly request: VmRequest;
  readonly layout?: DeviceLayout;
  /** The id under which it has claimed its images, or that of the VM whose definition it would replace. */
  readonly id?: VmId;
  /** What its disks on Ceph are linked to. */
  readonly parents?: LinkParents | undefined;
  /** Metadata that is written before its disks are filled, by which the hosts find it even if that is interrupted. */
  readonly mark?: readonly [service: string, key: string, value: JsonValue];
}

export const requested = (request: VmRequest): Draft => ({ origin: 'request', request });

export async function createVm(
  context: VmContext,
  draft: Draft,
  creation: Creation = {},
): Promise<VmId> {
  const { storage, identities, emit } = context;
  const { origin, request, mark, parents = {}, id: vm = storage.newVmId() } = draft;
  const defined = await define(context, draft, vm);
  const spec = { ...defined, disks: defined.disks.map((it) => linkedTo(it, parents[it.name])) };
  const { name } = spec;
  await assertUnowned(spec, vm, context);
  if (needs(origin, 'otherRules') && request.skipRuleCheck !== true)
    await assertFitsOtherRules(context, { ...spec, vm: name as VmId });
  if (needs(origin, 'projectLimits')) context.projectLimits.assertCards(spec);
  const store = needs(origin, 'projectLimits') ? storage : storage.unlimited;
  // What is derived from the VM's random id needs no claim.
  const isGiven = spec.uuid !== undefined || request.nics?.some(({ mac }) => mac !== undefined);
  const values = [
    ...sourceValuesOf(request.source),
    ...(isGiven ? identityOf(spec) : []),
    ...externalDisksOf(spec.disks),
    ...(needs(origin, 'freeAddresses') ? addressValuesOf(spec) : []),
  ];
  const marked: Creation | undefined = mark && {
    fill: (_vm, epoch) => storage.setMetadata(vm, ...mark).then(() => creation.fill?.(vm, epoch)),
  };
  await identities.holding({ vm: null, name, values }, () =>
    store.createVm({ ...spec, ...marksOf(request) }, request, {
      ...creation,
      ...marked,
      vm,
      parents,
    }),
  );
  if (creation.awaitsContent !== true) emit('vm.created', `Created VM ${name}`, { vm, name });
  // The hosts create a network that is not defined only when they hear of a VM on it.
  const brought = privateBridgesOf(spec).filter(
    (it) => !context.settings.get('privateNetwork', it),
  );
  if (brought.length > 0) await untilOffered(context, brought);
  return vm;
}

/** Returns the definition that `createVm` would store, or rejects as it would before it compares rules and places the objects. */
export async function checkDraft(context: VmContext, draft: Draft): Promise<VmSpec> {
  const { origin, id: vm = context.storage.newVmId() } = draft;
  const spec = await define(context, draft, vm);
  // A recovery takes its images over between this check and the creation.
  if (origin !== 'cephRecovery') await assertUnowned(spec, vm, context);
  const values = needs(origin, 'freeAddresses') ? addressValuesOf(spec) : [];
  if (values.length > 0 && needs(origin, 'projectLimits')) context.projectLimits.assertCards(spec);
  context.identities.check({ vm: draft.id ?? null, name: spec.name, values });
  return spec;
}

function marksOf({ idempotency, origin, source, follows }: VmRequest): Partial<VmSpec> {
  return {
    ...(idempotency && { idempotency }),
    ...(origin && { origin }),
    ...(source && { imported: source }),
    ...follows,
  };
}

async function define(context: VmContext, draft: Draft, vm: VmId): Promise<VmSpec> {
  const { runner, policies, identities } = context;
  const { origin, layout = requestedLayout(draft.request) } = draft;
  const sized = sizedVm(draft.request, knownFacts(context));
  const request = withDefaultStorage(sized, runner.cephPools.defaultStorage());
  let spec = await toSpec(request, policies);
  if (spec.uuid !== undefined && !isOnTestNetwork(request)) {
    await identities.owners.caughtUp();
    identities.check({ vm: draft.id ?? null, name: spec.name, values: identityOf(spec) });
  }
  const step = { context, vm, origin, layout, touches: () => true };
  for (const part of parts) {
    spec = (await part.create?.(spec, request, step)) ?? spec;
    part.check?.(spec, step);
  }
  return spec;
}
