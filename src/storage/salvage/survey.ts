// Finds the components of a disk that can still be read, and ranks those of each stripe.

import { asHoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { isFromOlderRelease } from '../../model/older-releases.ts';
import {
  type Component,
  components,
  type DiskRecord,
  placedComponents,
} from '../../model/record.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { SurvivingDisk, SurvivorState } from '../api/salvage.ts';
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
  /** Its host runs a release without the salvage protocol. */
  readonly isOutdated: boolean;
  /** It is unavailable, but its data file can be read without checksums. Only `withBareFiles` finds that out. */
  readonly isBare?: true;
}

/** For each stripe its components, the best first. */
export type Survey = readonly (readonly Survivor[])[];

/** The survivors of the layout that has lost least. Retired replicas and a target layout may have another number of stripes. */
export async function survey(
  peer: TypedPeer<SalvageMessages>,
  record: DiskRecord,
): Promise<Survey> {
  return (await surveyLayouts(peer, record))[0] ?? [];
}

/** One survey for each number of stripes that the disk has components of, the best first. */
export async function surveyLayouts(
  peer: TypedPeer<SalvageMessages>,
  record: DiskRecord,
): Promise<Survey[]> {
  const { blueprint, next, retired = [] } = record;
  const target = next === undefined ? [] : placedComponents(next);
  const all = [...placedComponents(blueprint), ...target, ...retired.toReversed()];
  const layouts = [...new Set(all.map(({ stripes }) => stripes))].map((stripes) =>
    Promise.all(
      Array.from({ length: stripes }, (_, stripe) => {
        const ofStripe = all.filter((one) => one.stripes === stripes && one.stripe === stripe);
        return surveyStripe(peer, record, ofStripe);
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
  all: readonly Component[],
): Promise<Survivor[]> {
  const found = await Promise.all(all.map((one) => inspect(peer, record, one)));
  // What an old layout has confirmed says nothing about the present one.
  const inLayout = new Set(components(record.blueprint).map(({ id }) => id));
  const peers = found.filter(({ component }) => inLayout.has(component.id));
  const confirmed = Math.max(0, ...peers.map(({ facts }) => facts?.versions?.confirmed ?? 0));
  const hasGoneBack = ({ component, state, facts }: Survivor): boolean => {
    const needed = record.upToDate?.find(({ id }) => id === component.id)?.version ?? confirmed;
    return record.format === 2 && state === 'current' && (facts?.versions?.version ?? 0) < needed;
  };
  return found
    .map((one): Survivor => (hasGoneBack(one) ? { ...one, state: 'stale' } : one))
    .sort(byWorth);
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
      isOutdated: false,
    };
  } catch (error) {
    const isOutdated = isFromOlderRelease(error);
    const problem = isOutdated
      ? `${host} runs a release that cannot recover disks; upgrade it`
      : asHoldfastError(error).message;
    return { component, state: 'unavailable', facts: null, problem, isOutdated };
  }
}

/** Among incomplete components the one that can lack least wins. The record may be older than the loss, so among equals
 * the component that was in use last wins. */
function byWorth(a: Survivor, b: Survivor): number {
  const of = ({ state, facts }: Survivor) => [
    state === 'incomplete' ? -(facts?.dirtyTailRegions ?? 0) : 0,
    facts?.isDamaged === true ? -1 : 0,
    facts?.fence.epoch,
    facts?.fence.open,
    facts?.versions?.version,
    facts?.lastWriteAt,
  ];
  const newer = of(b).map((value, index) => (value ?? 0) - (of(a)[index] ?? 0));
  return states.indexOf(a.state) - states.indexOf(b.state) || (newer.find((by) => by !== 0) ?? 0);
}

/** The hosts whose release keeps a stripe from having any source. */
export function outdatedHosts(stripes: Survey): HostId[] {
  return stripes
    .filter(([best]) => best?.facts == null)
    .flatMap((all) => all.filter(({ isOutdated }) => isOutdated))
    .map(({ component }) => component.host);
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
  return null;
}

export function describe(
  { name, sizeBytes }: Pick<DiskRecord, 'name' | 'sizeBytes'>,
  stripes: Survey,
): SurvivingDisk {
  const sources = stripes.map(([best]) => best?.state ?? 'unavailable');
  const worst = states.findLast((state) => sources.includes(state)) ?? 'unavailable';
  const isAnyLeft = sources.some((state) => state !== 'unavailable');
  return {
    name,
    sizeBytes,
    state: worst !== 'unavailable' ? worst : isAnyLeft ? 'partial' : 'lost',
    components: stripes.flatMap((all, stripe) =>
      all.map(({ component, state, facts, problem }, rank) => ({
        component: component.id,
        host: component.host,
        stripe,
        state,
        problem,
        lastWriteAt: facts?.lastWriteAt ?? null,
        isSource: rank === 0 && facts !== null,
      })),
    ),
  };
}
