// Plans a set of VM definitions against the cluster, for `holdfast apply`. It runs the checks of the real requests and
// changes nothing. Like every answer from the directory, a plan may be out of date by the time it is carried out.

import { hasLabels } from '../../ha/placement/rule-index.ts';
import { errorData, HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { VmId } from '../../model/ids.ts';
import { foldName } from '../../model/names.ts';
import { vmEntityTag } from '../../model/vm/entity-tag.ts';
import { lostProtection } from '../../model/vm/lost-protection.ts';
import { storedSettings } from '../../model/vm/settings/values.ts';
import { pathDisks, rbdDisks, type VmSpec } from '../../model/vm/vm.ts';
import { flatMapOf, inSlices, pacing, type Work } from '../../ports/slices.ts';
import type { FirewallGroupRequest } from '../../schema/network/firewall.ts';
import type { Difference, VmPlanReply } from '../../schema/vm/plan.ts';
import type { Storage, VmView } from '../../storage/api/storage.ts';
import { refused } from '../refused.ts';
import type { VmDefinition, VmRequest } from '../requests.ts';
import { addressValuesOf } from '../services/identity/addresses.ts';
import { identityOf, identityText } from '../services/identity/identity.ts';
import type { ManagerContext } from '../shared-context.ts';
import { contradictingFields, ruleComparison } from '../vms/definition/contradictions.ts';
import { checkDraft, requested } from '../vms/definition/create.ts';
import { diffDisks } from './disks-diff.ts';
import { type NewGroups, planGroups, withNewGroups } from './planned-groups.ts';
import { diffSettings } from './settings-diff.ts';
import { assertCurrent, checkVm, updated } from './update-check.ts';

const nothing = { differences: [], change: {}, disks: [], notes: [], refusals: [] } as const;

export function createPlanning(context: ManagerContext) {
  return { planVms: planVms.bind(null, context), checkVm: checkVm.bind(null, context) };
}

/** Returns one plan for each definition, in their order. */
async function planVms(
  context: ManagerContext,
  definitions: readonly VmDefinition[],
  groups: readonly FirewallGroupRequest[] = [],
): Promise<VmPlanReply[]> {
  await context.identities.owners.caughtUp();
  const planner = new Planner(context);
  const newGroups = planGroups(context, groups);
  const plans: VmPlanReply[] = [];
  const pace = pacing(context.clock);
  for (const definition of definitions) {
    await pace();
    plans.push(await planner.plan(definition, newGroups));
  }
  return inSlices(context.clock, withRulesCompared(context, definitions, plans));
}

/** Compares the placement rules as they will be when all plans are carried out. On the way there they may contradict
 * each other, as when two rivals swap their hosts, so the single requests are told not to compare them again. */
function* withRulesCompared(
  context: ManagerContext,
  definitions: readonly VmDefinition[],
  plans: readonly VmPlanReply[],
): Work<VmPlanReply[]> {
  const idOf = ({ id, name }: VmPlanReply): VmId => id ?? (name as VmId);
  const assertConsistent = ruleComparison(
    context,
    plans.map((plan, index) => {
      const definition = definitions[index] as VmDefinition;
      return { ...definition, ...storedSettings(definition, ['affinity']), vm: idOf(plan) };
    }),
  );
  const changesRules = ({ action, change }: VmPlanReply): boolean =>
    action === 'create' || (action === 'update' && contradictingFields.some((it) => it in change));
  const changing = plans.filter(changesRules);
  const hasDetour = changing.length > 1 && changing.some(({ action }) => action === 'update');
  const compared = (plan: VmPlanReply, index: number): VmPlanReply => {
    if (!changesRules(plan)) return plan;
    try {
      assertConsistent(idOf(plan));
    } catch (error) {
      return { ...plan, action: 'refuse', refusals: [errorData(error, 'internal')] };
    }
    const skips = hasDetour && hasLabels(definitions[index] ?? {});
    return skips ? { ...plan, change: { ...plan.change, skipRuleCheck: true } } : plan;
  };
  return yield* flatMapOf(plans.entries(), ([index, plan]) => [compared(plan, index)]);
}

/** A file that lacks a key removes it, and so the wrong file may remove a protection. */
function markedIfDestructive(difference: Difference): Difference {
  const loss = lostProtection(difference.key, difference.from, difference.to);
  return loss === null ? difference : { ...difference, destructive: true, loss };
}

class Planner {
  readonly #context: ManagerContext;
  readonly #place: ReturnType<Storage['trialPlacement']>;
  readonly #admit: ReturnType<ManagerContext['projectLimits']['trial']>;
  /** The names, UUIDs, MAC addresses, paths and images of the definitions so far, with their VMs. */
  readonly #taken = new Map<string, string>();

  constructor(context: ManagerContext) {
    this.#context = context;
    this.#place = context.storage.trialPlacement();
    this.#admit = context.projectLimits.trial();
  }

  async plan(definition: VmDefinition, groups: NewGroups): Promise<VmPlanReply> {
    const { storage, views } = this.#context;
    const { name } = definition;
    let view: VmView | null = null;
    try {
      view = storage.vmsNamed(name).some((one) => one.name === name) ? views.find(name) : null;
      this.#take(name, [`The name ${foldName(name)}`]);
      const { project = view?.spec.project } = definition;
      if (view === null) return await this.#create(withNewGroups(definition, project, groups));
      const spec = withNewGroups(view.spec, project, groups);
      return await this.#update({ ...view, spec }, definition);
    } catch (error) {
      const refusals = [errorData(error, 'internal')];
      return { name, id: view?.vm ?? null, action: 'refuse', ...nothing, refusals };
    }
  }

  async #create(request: VmDefinition): Promise<VmPlanReply> {
    const spec = await checkDraft(this.#context, requested(request));
    this.#takeDevices(spec);
    const gain = await this.#admit(spec);
    this.#place(spec, request);
    return { name: spec.name, id: null, action: 'create', ...nothing, ...gain };
  }

  async #update(view: VmView, request: VmRequest): Promise<VmPlanReply> {
    const { storage, policies } = this.#context;
    const { vm: id, name, spec } = view;
    assertCurrent(storage, view);
    const settings = diffSettings(this.#context, view, request);
    const { disks, immutable, notes, ...diff } = await diffDisks(
      spec,
      storage.objects(id),
      request,
      policies,
    );
    const { change } = settings;
    const differences = [...settings.differences.map(markedIfDestructive), ...diff.differences];
    const refusals = immutable.map((text) => errorData(new HoldfastError('conflict', text)));
    let gain = {};
    try {
      if (change.boot === 'counter' && spec.boot !== 'counter') {
        const hint = advise`If that is intended: ${action('PATCH /v1/vms/:vm', { vm: name, body: { boot: 'counter' } })}.`;
        throw refused('boot', 'the built-in guest `counter` would overwrite the first disk', hint);
      }
      const changed = await updated(this.#context, view, { change, disks });
      if (settings.differences.length > 0) this.#takeDevices(changed);
      if (differences.length > 0) gain = await this.#admit(changed, view);
    } catch (error) {
      refusals.push(errorData(error, 'internal'));
    }
    const verb = refusals.length > 0 ? 'refuse' : differences.length > 0 ? 'update' : 'none';
    const etag = verb === 'update' ? { etag: vmEntityTag(id, spec) } : {};
    return {
      name,
      id,
      ...etag,
      action: verb,
      differences,
      change,
      disks,
      notes,
      refusals,
      ...gain,
    };
  }

  /** The checks of a single request know only the VMs that exist. */
  #takeDevices(spec: VmSpec): void {
    const { name, disks } = spec;
    this.#take(name, [
      ...[...identityOf(spec), ...new Set(addressValuesOf(spec))].map(
        (value) => `The ${identityText(value)}`,
      ),
      ...pathDisks(disks).map(({ path }) => `The path ${path}`),
      ...rbdDisks(disks).map(({ storage, image }) => `The image ${storage}/${image}`),
    ]);
  }

  #take(vm: string, things: readonly string[]): void {
    for (const thing of things) {
      const owner = this.#taken.get(thing);
      if (owner !== undefined) {
        const text = `${thing} is also in the definition of VM ${owner}`;
        throw new HoldfastError('name-in-use', text, { subjects: [] });
      }
      this.#taken.set(thing, vm);
    }
  }
}
