// Plans, applies and refreshes one resource of any kind.

import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../model/errors.ts';
import { codeOf, type Diagnostics } from './diagnostics.ts';
import type { Change, Context, Resource } from './resources/resource.ts';
import { withDrift } from './schema/drift.ts';
import { filled, mapItems, unknownValue, type Values, valueAt } from './schema/values.ts';

/** The state after the last apply, and what the cluster reported then. It is the resource's private state. */
export interface Baseline {
  readonly applied: Values;
  readonly observed: Values;
}

export interface Tracked {
  readonly state: Values | null;
  readonly baseline: Baseline | null;
}

export function plan(
  resource: Resource,
  config: Values,
  prior: Values | null,
  diagnostics: Diagnostics,
): Values {
  const planned = filled(resource.attributes, config, prior, (attribute, given, before, isNew) => {
    if (given !== undefined) return given;
    if (attribute.use !== 'chosen' && attribute.use !== 'reported') return attribute.defaultValue;
    return isNew ? unknownValue : before;
  });
  return resource.plan?.({ config, prior, planned }, diagnostics) ?? planned;
}

/** The state is null only if the resource is certainly gone. */
export async function refresh(
  resource: Resource,
  context: Context,
  state: Values,
  baseline: Baseline | null,
): Promise<Tracked> {
  try {
    const now = await observeSurely(resource, context, state);
    if (now === null) return { state: null, baseline: null };
    const { applied, observed } = baseline ?? { applied: state, observed: now };
    const exact = Object.fromEntries((resource.exactKeys ?? []).map((key) => [key, now[key]]));
    const merged = withDrift(applied, observed, now) as Values;
    return { state: { ...merged, ...exact }, baseline: { applied, observed } };
  } catch (error) {
    if (codeOf(error) !== 'inaccessible') throw error;
    context.diagnostics.warn(
      `Cannot check ${subject(resource, state)} now`,
      `${(error as Error).message}. It is taken to be unchanged.`,
    );
    return { state, baseline };
  }
}

/** Reports a failure as a diagnostic, and returns what exists after it. */
export async function apply(
  resource: Resource,
  context: Context,
  change: Change,
  baseline: Baseline | null,
): Promise<Tracked> {
  const { prior, planned } = change;
  let noted: Values = {};
  const note = (values: Values): void => {
    noted = { ...noted, ...values };
  };
  const work = { ...context, ...change, config: requested(resource, change), note };
  try {
    await (prior === null ? resource.create(work) : resource.update?.(work, prior));
  } catch (error) {
    const verb = prior === null ? 'create' : 'change';
    context.diagnostics.failure(`Cannot ${verb} ${subject(resource, planned)}`, error);
    if (prior !== null) {
      const state = { ...prior, ...noted };
      const left = await refresh(resource, context, state, baseline).catch(() => null);
      return left?.state ? left : { state, baseline };
    }
    if (noted['id'] === undefined) return { state: null, baseline: null };
  }
  const known = resolved(resource, planned, noted);
  // What was done must reach the state even if no host answers now.
  const observed = await observe(resource, context, known).catch(() => null);
  const applied = resolved(resource, planned, observed ?? known);
  return { state: applied, baseline: observed && baselineOf(resource, applied, observed) };
}

/** A labelled block that somebody else has added since the plan must show as drift, or a removal would not name it. */
function baselineOf({ attributes }: Resource, applied: Values, found: Values): Baseline {
  const observed = mapItems(found, (value, key) => {
    const { shape, use } = attributes[key] ?? {};
    if (shape?.kind !== 'map' || use !== 'required') return value;
    return mapItems(value, (item, label) => (valueAt(applied[key], label) ? item : undefined));
  });
  return { applied, observed: observed as Values };
}

export async function remove(resource: Resource, context: Context, prior: Values): Promise<void> {
  if ((await observeSurely(resource, context, prior)) !== null) {
    await resource.remove(context, prior);
  }
}

export async function adopt(resource: Resource, context: Context, id: string): Promise<Values> {
  const found = await (resource.adopt?.(context, id) ?? resource.observe(context, { id }));
  if (found === null) throw new Error(`There is no ${resource.noun} ${id}.`);
  return withDefaults(resource, found);
}

export const subject = ({ noun }: Resource, { name }: Values): string =>
  typeof name === 'string' ? `${noun} ${name}` : `the ${noun}`;

/** A host knows nothing of what was created on the other side of a partition, or is stored only on hosts that are down. */
async function observeSurely(
  resource: Resource,
  context: Context,
  known: Values,
): Promise<Values | null> {
  const found = await observe(resource, context, known);
  if (found !== null) return found;
  const missing = (await context.client.hosts()).filter(({ storage }) => storage !== 'reachable');
  if (missing.length > 0) {
    const text = `The host that answers does not know it, but cannot reach ${missing.map(({ name }) => name).join(', ')}`;
    const hint = 'If you have removed it, forget it with `tofu state rm`.';
    throw new HoldfastError('inaccessible', text, { hint });
  }
  // A host answers this only when it has caught up with hosts that have just returned.
  await context.client.call('GET /v1/backup-schedules', { query: { limit: 1 } as object });
  return observe(resource, context, known);
}

async function observe(
  resource: Resource,
  context: Context,
  known: Values,
): Promise<Values | null> {
  const found = await resource.observe(context, known);
  return found && withDefaults(resource, found);
}

/** The plan without what the cluster fills in. The configuration that comes with an apply disregards `ignore_changes`. */
const requested = ({ attributes }: Resource, { planned, config }: Change): Values =>
  filled(attributes, planned, config, ({ use, defaultValue }, value, given) => {
    const isImplied =
      use === 'chosen' || use === 'reported' || isDeepStrictEqual(value, defaultValue);
    return given === undefined && isImplied ? undefined : value;
  });

/** Also drops the keys that are no attributes. */
const withDefaults = ({ attributes }: Resource, values: Values): Values =>
  filled(attributes, values, null, ({ defaultValue }, value) => value ?? defaultValue);

const resolved = ({ attributes }: Resource, planned: Values, actual: Values): Values =>
  filled(attributes, planned, actual, (_, value, found) =>
    value === unknownValue ? found : value,
  );
