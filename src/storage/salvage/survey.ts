// Finds the components of a disk that can still be read, and ranks those of each stripe.

import { isRetiredPartial, placedPartials } from '../../model/disk-copies.ts';
import { asHoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import {
  type Component,
  compareFences,
  components,
  type DiskRecord,
  isSameStripe,
  type PartialReplica,
  type PlacedComponent,
  type PlacedPartial,
  placedComponents,
} from '../../model/record.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { SurvivingDisk, SurvivingPartial, SurvivorState } from '../api/salvage.ts';
import type { ComponentFacts, SalvageMessages } from './messages.ts';

const timeoutMs = 3000;
/** Best first. */
const states: readonly SurvivorState[] = ['current', 'stale', 'incomplete', 'unavailable'];

export interface Survivor {
  readonly component: Component;
  readonly state: SurvivorState;
  /** Null: it is unavailable. */
  readonly facts: ComponentFacts | null;
  readonly problem: string | null;
  /** It is unavailable, but its data file can be read without checksums. Only `withBareFiles` finds that out. */
  readonly isBare?: true;
  /** The partial replica that has it as its base. Only a survey for a recovery has these two. */
  readonly partial?: PartialSurvivor;
  /** It is read together with `partial`, and `state` is that of both. This is its state without. */
  readonly stateAlone?: SurvivorState;
  /** It is this partial replica, whose base cannot be read. It has zeros wherever it holds nothing. */
  readonly lonePartial?: PlacedPartial;
}

interface PartialSurvivor extends Pick<Survivor, 'facts' | 'problem'> {
  readonly component: PlacedPartial;
  readonly state: SurvivingPartial['state'];
  /** Retired ones of the same base that lie below an incomplete one, the oldest first. */
  readonly earlier: readonly PlacedPartial[];
}

type FoundPartial = Survivor & { readonly component: PlacedPartial };

/** `none`: partial replicas are left out. `complete`: those that were complete are read with their bases. `all`: so are the others. */
type PartialUse = 'none' | 'complete' | 'all';

/** For each stripe its components, the best first. */
export type Survey = readonly (readonly Survivor[])[];

/** The survivors of the layout that has lost least. Retired replicas and a target layout may have another number of stripes. */
export async function survey(
  peer: TypedPeer<SalvageMessages>,
  record: DiskRecord,
  use: PartialUse = 'none',
): Promise<Survey> {
  return (await surveyLayouts(peer, record, use))[0] ?? [];
}

/** One survey for each number of stripes that the disk has components of, the best first. */
export async function surveyLayouts(
  peer: TypedPeer<SalvageMessages>,
  record: DiskRecord,
  use: PartialUse,
): Promise<Survey[]> {
  const { blueprint, next, retired = [] } = record;
  const whole = retired.filter((one) => !isRetiredPartial(one));
  const target = next === undefined ? [] : placedComponents(next);
  const all = [...placedComponents(blueprint), ...target, ...whole.toReversed()];
  const layouts = [...new Set(all.map(({ stripes }) => stripes))].map((stripes) =>
    Promise.all(
      Array.from({ length: stripes }, (_, stripe) => {
        const ofStripe = all.filter((one) => one.stripes === stripes && one.stripe === stripe);
        return surveyStripe(peer, record, ofStripe, use);
      }),
    ),
  );
  const ranks = (one: Survey): number[] =>
    one.map(([best]) => states.indexOf(best?.state ?? 'unavailable'));
  return (await Promise.all(layouts)).sort(
    (a, b) =>
      Math.max(...ranks(a)) - Math.max(...ranks(b)) ||
      Math.min(...ranks(a)) - Math.min(...ranks(b)),
  );
}

async function surveyStripe(
  peer: TypedPeer<SalvageMessages>,
  record: DiskRecord,
  all: readonly PlacedComponent[],
  use: PartialUse,
): Promise<Survivor[]> {
  const entries = use === 'none' ? [] : placedPartials(record);
  const [found, partials] = await Promise.all([
    Promise.all(all.map((one) => inspect(peer, record, one))),
    Promise.all(
      entries
        .filter((one) => all.some((other) => isSameStripe(one, other)))
        .map(async (component) => ({ ...(await inspect(peer, record, component)), component })),
    ),
  ]);
  // What an old layout has confirmed says nothing about the present one.
  const inLayout = new Set(components(record.blueprint).map(({ id }) => id));
  const witnesses = [
    ...found.filter(({ component }) => inLayout.has(component.id)),
    ...partials.filter(({ component }) => entryOf(record, component) !== undefined),
  ];
  const confirmed = Math.max(0, ...witnesses.map(({ facts }) => facts?.versions?.confirmed ?? 0));
  const hasGoneBack = ({ component, state, facts }: Survivor): boolean => {
    const needed = record.upToDate?.find(({ id }) => id === component.id)?.version ?? confirmed;
    return record.format === 2 && state === 'current' && (facts?.versions?.version ?? 0) < needed;
  };
  const survivors = found
    .map((one): Survivor => (hasGoneBack(one) ? { ...one, state: 'stale' } : one))
    .map((one) => {
      const own = partials.filter(({ component }) => component.partial.base === one.component.id);
      const partial = partialOver(record, one, own, confirmed);
      return partial === null ? one : withPartial(one, partial, use);
    });
  const isLone = ({ component }: FoundPartial): boolean =>
    !found.some((one) => one.component.id === component.partial.base && one.facts !== null);
  const isCurrent = survivors.some(({ state }) => state === 'current');
  const lone = isCurrent ? [] : partials.filter(isLone).flatMap(asIncomplete);
  return [...survivors, ...lone].sort(byWorth);
}

/** A partial replica without its base counts as a replica whose copy has not begun. */
function asIncomplete({ component, facts, ...rest }: FoundPartial): Survivor[] {
  if (facts === null) return [];
  const { dataBytes } = component.partial;
  const dirtyTailRegions = Math.ceil(dataBytes / limits.regionBytes);
  return [
    {
      ...rest,
      component: { ...component, sizeBytes: dataBytes },
      state: 'incomplete',
      facts: { ...facts, dirtyTailRegions },
      lonePartial: component,
    },
  ];
}

/** Undefined: the partial replica is retired. */
function entryOf({ partials }: DiskRecord, { id }: Component): PartialReplica | undefined {
  return partials?.find((one) => one.id === id);
}

/** Of the partial replicas of a base, the oldest first: the one that was complete, or else the newest that can be read. A
 * retired one counts as incomplete, because writes have gone on without it. */
function partialOver(
  record: DiskRecord,
  base: Survivor,
  all: readonly FoundPartial[],
  confirmed: number,
): PartialSurvivor | null {
  const inUse = all.find(({ component }) => entryOf(record, component) !== undefined);
  const entry = inUse && entryOf(record, inUse.component);
  const state = entry && partialState(entry, inUse.facts, base.facts, confirmed);
  const wasComplete = (entry?.isComplete ?? entry?.refusal) !== undefined;
  const useful = all.filter(({ facts }) => facts !== null && !isAhead(base, facts));
  const top = wasComplete || base.state === 'current' ? undefined : useful.at(-1);
  if (top === undefined) return inUse && state ? { ...inUse, state, earlier: [] } : null;
  const earlier = useful.slice(0, -1).map(({ component }) => component);
  return { ...top, state: 'incomplete', earlier };
}

/** Whether a writer has brought the base further without the partial replica. The record is then out of date. Under one
 * fence the versions alone do not tell: a base that has left with an earlier writer may have a higher one. */
function isAhead({ facts: base }: Survivor, partial: ComponentFacts): boolean {
  if (base?.versions === undefined) return false;
  const { version, confirmed } = base.versions;
  const reached = partial.versions?.version ?? 0;
  const order = compareFences(base.fence, partial.fence);
  return order > 0 ? version > reached : order === 0 && reached > 0 && confirmed > reached;
}

function partialState(
  { isComplete, refusal, baseVersion = 0, proof }: PartialReplica,
  facts: ComponentFacts | null,
  base: ComponentFacts | null,
  confirmed: number,
): SurvivingPartial['state'] {
  if (facts === null) return 'unavailable';
  if (isComplete !== true && refusal === undefined) return 'incomplete';
  const isIntact = (one: ComponentFacts | null, version: number): boolean =>
    one === null || (one.isDamaged !== true && (one.versions?.version ?? 0) >= version);
  if (!isIntact(facts, confirmed) || !isIntact(base, baseVersion)) return 'damaged';
  if (proof !== undefined && (refusal ?? 'baseDiffers') === 'baseDiffers') return 'unproven';
  return refusal === undefined ? 'complete' : 'damaged';
}

/** An incomplete partial replica would only add some later writes to a base that is of one moment. */
function withPartial(base: Survivor, partial: PartialSurvivor, use: PartialUse): Survivor {
  const { state, facts } = partial;
  const apart = { ...base, partial };
  if (facts === null || base.facts === null || base.state === 'current') return apart;
  if (state === 'incomplete' && use !== 'all') return apart;
  if (isAhead(base, facts)) return apart;
  const isWhole = state === 'complete' || state === 'unproven';
  return { ...apart, state: isWhole ? 'current' : base.state, stateAlone: base.state };
}

/** The partial replica that is read with this component. */
export function overlayOf({ partial, stateAlone }: Survivor): PartialSurvivor | null {
  return (stateAlone && partial) ?? null;
}

export async function inspect(
  peer: TypedPeer<SalvageMessages>,
  record: DiskRecord,
  component: Component,
): Promise<Survivor> {
  const { id, host } = component;
  try {
    const facts = await peer.ask(host, 'salvage.inspect', { component: id }, timeoutMs);
    // Only a complete replica gets a version. In format 1, one whose last region was being written looks incomplete.
    const wasWhole = facts.dirtyTailRegions === 0 || (facts.versions?.version ?? 0) > 0;
    const behind = wasWhole ? 'stale' : 'incomplete';
    const isCurrent = record.inSync.includes(id) || record.upToDate?.some((one) => one.id === id);
    return {
      component,
      state: isCurrent === true ? 'current' : behind,
      facts,
      problem: null,
    };
  } catch (error) {
    const problem = asHoldfastError(error).message;
    return { component, state: 'unavailable', facts: null, problem };
  }
}

/** Among incomplete components the one that can lack least wins. The record may be older than the loss, so among equals
 * the component that was in use last wins. */
function byWorth(a: Survivor, b: Survivor): number {
  const of = (one: Survivor) => [
    one.state === 'incomplete' ? -(one.facts?.dirtyTailRegions ?? 0) : 0,
    one.state === 'current' && overlayOf(one) !== null ? -1 : 0,
    one.facts?.isDamaged === true ? -1 : 0,
    ...ageOf((overlayOf(one) ?? one).facts),
  ];
  const ageOf = (facts: ComponentFacts | null) => [
    facts?.fence.epoch,
    facts?.fence.open,
    facts?.versions?.version,
    facts?.lastWriteAt,
  ];
  const newer = of(b).map((value, index) => (value ?? 0) - (of(a)[index] ?? 0));
  return states.indexOf(a.state) - states.indexOf(b.state) || (newer.find((by) => by !== 0) ?? 0);
}

/** Says why a stripe would be copied from a worse source than in the earlier survey; null if none would. A source that
 * has become unavailable always counts, because the next one may be older although it has the same state. */
export function setback(earlier: SurvivingDisk, stripes: Survey): string | null {
  for (const { component, host, stripe, state, isSource } of earlier.components) {
    if (!isSource) continue;
    const all = stripes[stripe] ?? [];
    const now = all.find((one) => one.component.id === component);
    const where = `${earlier.name} on ${host}`;
    if (now?.facts == null) return `Cannot read ${where}: ${now?.problem ?? 'it was removed'}`;
    if (all.every((one) => states.indexOf(one.state) > states.indexOf(state))) {
      return `${where} was ${state} and is now ${now.state}`;
    }
  }
  for (const { component, host, stripe, state, isSource } of earlier.partials ?? []) {
    const [best] = stripes[stripe] ?? [];
    const now = best && overlayOf(best);
    const isAsGood = now ? now.component.id === component && now.state === state : false;
    if (isSource && !isAsGood && (now || best?.state !== 'current'))
      return `The partial replica of ${earlier.name} on ${host} is no longer as it was`;
  }
  return null;
}

export function describe(
  { name, sizeBytes }: Pick<DiskRecord, 'name' | 'sizeBytes'>,
  stripes: Survey,
): SurvivingDisk {
  const sources = stripes.map(([best]) => best?.state ?? 'unavailable');
  const worst = states.findLast((state) => sources.includes(state)) ?? 'unavailable';
  const isAnyLeft = sources.some((state) => state !== 'unavailable');
  const partials = stripes.flatMap((all, stripe) =>
    all.flatMap((base, rank): SurvivingPartial[] => {
      if (base.partial === undefined) return [];
      const { component, state, facts, problem } = base.partial;
      const place = { component: component.id, host: component.host, stripe };
      const lastWriteAt = facts?.lastWriteAt ?? null;
      const isSource = rank === 0 && overlayOf(base) !== null;
      return [{ ...place, baseHost: base.component.host, state, problem, lastWriteAt, isSource }];
    }),
  );
  return {
    name,
    sizeBytes,
    state: worst !== 'unavailable' ? worst : isAnyLeft ? 'partial' : 'lost',
    components: stripes.flatMap((all, stripe) =>
      all.map(({ component, state, stateAlone, facts, problem }, rank) => ({
        component: component.id,
        host: component.host,
        stripe,
        state: stateAlone ?? state,
        problem,
        lastWriteAt: facts?.lastWriteAt ?? null,
        isSource: rank === 0 && facts !== null,
      })),
    ),
    ...(partials.length > 0 && { partials }),
  };
}
