// Asks the cluster whether a plan can be applied, so that what would fail does so before anything is changed.

import { codeOf } from './diagnostics.ts';
import { assertFree, requestedChange, subject, uniqueNameOf } from './life-cycle.ts';
import { type Change, type Context, changedKeys, type Resource } from './resources/resource.ts';
import type { Run } from './run.ts';
import { tidy } from './schema/text.ts';
import type { Values } from './schema/values.ts';

/** These say nothing about the plan. A token that may only read must still be able to plan. */
const noVerdicts = ['forbidden', 'unreachable', 'outcome-unknown', 'rate-limited', 'inaccessible'];

/** The state that a new resource takes the place of. `formerId` is from its private state, which a tainted one lacks. */
export function replacedState(
  resource: Resource,
  run: Run,
  planned: Values,
  formerId: unknown,
): Values | null {
  const { type } = resource;
  const name = uniqueNameOf(resource, planned);
  const isIt = (state: Values): boolean =>
    formerId === undefined
      ? name !== undefined &&
        uniqueNameOf(resource, state) === name &&
        !run.hasPlanned(type, state['id'])
      : state['id'] === formerId;
  return run.states(type).find(isIt) ?? null;
}

export async function checkPlan(
  resource: Resource,
  context: Context,
  change: Change,
  replaced: Values | null,
): Promise<void> {
  const { run, diagnostics } = context;
  const { prior, planned } = change;
  const name = uniqueNameOf(resource, planned);
  const isSame =
    prior && changedKeys(prior, planned, Object.keys(resource.attributes)).length === 0;
  const plan = { id: (prior ?? replaced)?.['id'], ...(!isSame && { values: tidy(planned) }) };
  const summary = `Cannot ${prior ? 'change' : replaced ? 'replace' : 'create'} ${subject(resource, planned)}`;
  if (name !== undefined && !run.notePlan(resource.type, name, plan)) {
    return diagnostics.error(summary, 'Another resource has the same name.');
  }
  if (isSame || diagnostics.hasErrors || (prior && !run.refreshed.has(prior['id']))) return;
  try {
    const isOwn = run.states(resource.type).some((state) => uniqueNameOf(resource, state) === name);
    if (prior === null && name !== undefined && !isOwn) await assertFree(resource, context, name);
    const refusals = await resource.check?.(context, requestedChange(resource, change), replaced);
    if (run.isApplying) return;
    for (const refusal of refusals ?? []) diagnostics.failure(summary, refusal);
  } catch (error) {
    // A change that has begun meanwhile would count twice: as planned, and as done.
    if (run.isApplying) return;
    if (!noVerdicts.includes(codeOf(error) ?? '')) {
      return diagnostics.failure(summary, error);
    }
    const detail = `${(error as Error).message}\n\nA mistake in it shows only at the apply.`;
    diagnostics.warn(`Cannot check the plan for ${subject(resource, planned)}`, detail);
  }
}
