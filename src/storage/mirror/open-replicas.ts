// Takes the copies of one stripe when its disk is opened. Finds out which of those that count can be used, and whether
// acknowledged writes may be lost on all of them.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { Clock } from '../../ports/clock.ts';
import type { RegionSet } from '../block/region-set.ts';
import type { Mirror } from './mirror.ts';
import type { Copy } from './replica.ts';

interface Surroundings {
  /** For people: `web-1/disk0`. */
  readonly name: string;
  readonly clock: Clock;
  readonly timings: Timings;
  /** Whether the host was heard of lately, so that it is worth waiting for. */
  readonly isReachable: (host: HostId) => boolean;
  /** Whether it was heard so lately that it may only be restarting. */
  readonly mayReturn: (host: HostId) => boolean;
  /** A guest runs that has seen what was acknowledged before this opening. */
  readonly guestRuns: boolean;
}

interface Taken {
  readonly copy: Copy;
  readonly error: HoldfastError | null;
  readonly mayHaveLost: boolean;
  readonly regions: RegionSet;
}

export interface TakenCopies {
  readonly unusable: readonly Copy[];
  /** Those that have kept everything. */
  readonly whole: readonly Copy[];
  /** Some that are used may have lost writes that were not flushed. */
  readonly mayHaveLost: boolean;
}

/** Takes all in-sync components of a stripe. Those that do not answer in time are unusable. Rejects with `fenced`, and
 * with `inaccessible` if none answers. */
export async function takeCopies(mirror: Mirror, surroundings: Surroundings): Promise<TakenCopies> {
  const counting = mirror.copies.filter((copy) => copy.state === 'inSync');
  const results = await takeAll(counting, surroundings);
  const taken = results.filter(isThere);
  const fenced = results.find((result) => result.error?.code === 'fenced');
  if (fenced?.error) throw fenced.error;
  if (taken.length === 0) {
    const hosts = counting.map((copy) => copy.component.host).join(', ');
    throw new HoldfastError(
      'inaccessible',
      `${surroundings.name}: no in-sync copy answers; they are on ${hosts} (${results[0]?.error?.message ?? 'none'})`,
    );
  }
  for (const { regions } of taken) mirror.markDirty(regions);
  const usable = copiesOf(usableOf(taken, surroundings));
  return {
    unusable: counting.filter((copy) => !usable.includes(copy)),
    whole: copiesOf(taken.filter((result) => !result.mayHaveLost)),
    mayHaveLost: taken.some(({ copy, mayHaveLost }) => mayHaveLost && usable.includes(copy)),
  };
}

/** Each copy still has what was flushed, so any of them may serve; the others may have rotten blocks. But a running
 * guest has seen more than that. */
function usableOf(taken: readonly Taken[], { guestRuns }: Surroundings): readonly Taken[] {
  const kept = taken.filter(({ mayHaveLost }) => !mayHaveLost);
  return guestRuns && kept.length > 0 ? kept : taken;
}

/** Takes the copies. If only some of them will count, these are asked again: they may be gone since, and the record
 * would come to count them alone. */
async function takeAll(copies: readonly Copy[], surroundings: Surroundings): Promise<Taken[]> {
  const results = await Promise.all(copies.map((copy) => takeOne(copy, surroundings)));
  const chosen = usableOf(results.filter(isThere), surroundings);
  if (chosen.length === 0 || chosen.length === results.length) return results;
  const others = results.filter((result) => !chosen.includes(result));
  const again = await takeAll(copiesOf(chosen), surroundings);
  if (again.some(isThere)) return [...others, ...again];
  return [...(await takeAll(copiesOf(others), surroundings)), ...again];
}

const isThere = ({ error }: Taken) => error === null;
const copiesOf = (results: readonly Taken[]) => results.map(({ copy }) => copy);

function takeOne(copy: Copy, surroundings: Surroundings): Promise<Taken> {
  const { clock, timings, isReachable, mayReturn } = surroundings;
  const { host } = copy.component;
  const until = clock.now() + timings.componentTimeoutMs;
  return new Promise((resolve) => {
    const attempt = () => {
      copy.take((error, mayHaveLost, regions) => {
        const mayAnswer = error?.code === 'unreachable' && (isReachable(host) || mayReturn(host));
        if (mayAnswer && clock.now() < until) clock.after(100, attempt);
        else resolve({ copy, error, mayHaveLost, regions });
      });
    };
    attempt();
  });
}
