// Finds the components of a disk that can still be read, and ranks those of each stripe.

import { asHoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { isFromOlderRelease } from '../../model/older-releases.ts';
import type { Component, DiskRecord } from '../../model/record.ts';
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
}

/** For each stripe its components, the best first. */
export type Survey = readonly (readonly Survivor[])[];

export function survey(peer: TypedPeer<SalvageMessages>, record: DiskRecord): Promise<Survey> {
  const { mirrors } = record.blueprint;
  const stripes = (mirrors[0]?.stripes ?? []).map(async (_, stripe) => {
    const all = mirrors.flatMap((mirror) => mirror.stripes[stripe] ?? []);
    const found = await Promise.all(all.map((one) => inspect(peer, record, one)));
    const confirmed = Math.max(...found.map(({ facts }) => facts?.versions?.confirmed ?? 0));
    const hasGoneBack = ({ state, facts }: Survivor): boolean =>
      record.format === 2 && state === 'current' && (facts?.versions?.version ?? 0) < confirmed;
    return found
      .map((one): Survivor => (hasGoneBack(one) ? { ...one, state: 'stale' } : one))
      .sort(byWorth);
  });
  return Promise.all(stripes);
}

export async function inspect(
  peer: TypedPeer<SalvageMessages>,
  record: DiskRecord,
  component: Component,
): Promise<Survivor> {
  const { id, host } = component;
  try {
    const facts = await peer.ask(host, 'salvage.inspect', { component: id }, timeoutMs);
    // A complete replica whose last region was being written looks the same as one that was being built.
    const behind = facts.dirtyTailRegions > 0 ? 'incomplete' : 'stale';
    return {
      component,
      state: record.inSync.includes(id) ? 'current' : behind,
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
