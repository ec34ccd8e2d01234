// Finds out whether this host can use a pool now, and if not, why. A frozen or unreachable OSD does not show in the
// osdmap, so placement groups are pinged; the osdmap then explains those that stay silent. The cost does not depend on
// the number of images.

import { Semaphore } from '../../../model/primitives/semaphore.ts';
import type { StorageProblem } from '../../../model/storage-problem.ts';
import { monotonicMs } from '../calls.ts';
import { type Connection, noMonitors } from './connection.ts';
import { errno, hasErrno, must } from './errors.ts';
import { libraries } from './library.ts';
import type { Pings } from './pings.ts';
import type { PlacementGroup, PoolMap, PoolState } from './pool-map.ts';
import { joined, late, until } from './waiting.ts';

/** A larger pool is pinged in turns, which still reach nearly every OSD. All of it is pinged when an OSD goes down. */
const groupsPerProbe = 64;
const mapAgeMs = 5000;
/** After this silence the osdmap is consulted, so that inactive groups are reported without waiting for the timeout. */
const suspectAfterMs = 250;
/** The monitors are asked about each silent group, up to this number. */
const explainedGroups = 256;

interface Explained {
  readonly group: PlacementGroup;
  readonly acting: readonly number[];
}

export class Prober {
  readonly #connection: Connection;
  readonly #map: PoolMap;
  readonly #pings: Pings;
  readonly #queries = new Semaphore(4);
  /** At most one ping for each group. */
  readonly #underWay = new Map<PlacementGroup, Promise<void>>();
  /** Groups whose last ping is unanswered. They are part of every probe. */
  readonly #silent = new Set<PlacementGroup>();
  #turn = 0;
  #downOsds: readonly number[] = [];
  #last: PoolState | null = null;
  readonly #askMonitors = joined(() =>
    this.#connection.use(() => libraries().rados.waitForLatestOsdmap(this.#connection.cluster)),
  );

  constructor(connection: Connection, map: PoolMap, pings: Pings) {
    this.#connection = connection;
    this.#map = map;
    this.#pings = pings;
  }

  /** Rejects if the monitors are silent, or a request is refused. */
  async probe(deadlineMs: number): Promise<StorageProblem | null> {
    const fromMonitors = async <T>(work: Promise<T>): Promise<T> => {
      const answer = await until(deadlineMs, work);
      if (answer === late) throw noMonitors(this.#connection.setup);
      return answer;
    };
    must(await fromMonitors(this.#askMonitors()), 'read the osdmap');
    const state = await fromMonitors(this.#map.state(mapAgeMs));
    const chosen = this.#choose(state);
    const answered = Promise.all(chosen.map((group) => this.#ping(group)));
    const silent = () => chosen.filter((group) => this.#silent.has(group));
    await until(Math.min(deadlineMs, monotonicMs() + suspectAfterMs), answered);
    if (silent().length > 0) {
      const explained = await until(deadlineMs, this.#explain(silent()));
      const inactive = explained === late ? null : this.#inactive(explained);
      if (inactive !== null) return inactive;
      await until(deadlineMs, answered);
      if (silent().length > 0)
        return this.#unresponsive(silent(), explained === late ? [] : explained);
    }
    return state.full === null ? null : { kind: 'full', detail: state.full };
  }

  #choose(state: PoolState): readonly PlacementGroup[] {
    const { groups, downOsds } = state;
    const before = this.#last;
    this.#last = state;
    if (before?.groups !== groups) this.#silent.clear();
    const isNews =
      before?.groups !== groups || downOsds.some((osd) => !before.downOsds.includes(osd));
    if (isNews) return groups;
    const turns = Math.ceil(groups.length / groupsPerProbe);
    const turn = (this.#turn += 1) % turns;
    return groups.filter((group, number) => number % turns === turn || this.#silent.has(group));
  }

  #ping(group: PlacementGroup): Promise<void> {
    const known = this.#underWay.get(group);
    if (known !== undefined) return known;
    this.#silent.add(group);
    const sent = this.#pings.send(group).then(
      () => {
        this.#underWay.delete(group);
        this.#silent.delete(group);
      },
      (error: unknown) => {
        this.#underWay.delete(group);
        if (!hasErrno(error, errno.ETIMEDOUT)) throw error;
      },
    );
    this.#underWay.set(group, sent);
    return sent;
  }

  async #explain(silent: readonly PlacementGroup[]): Promise<Explained[]> {
    const state = await this.#map.state(0);
    this.#downOsds = state.downOsds;
    const explain = (group: PlacementGroup) =>
      this.#connection.use(() =>
        this.#queries.run(async () => ({ group, acting: await this.#map.acting(group) })),
      );
    return Promise.all(silent.slice(0, explainedGroups).map(explain));
  }

  #inactive(explained: readonly Explained[]): StorageProblem | null {
    const inactive = explained.filter(({ group, acting }) => acting.length < group.minSize);
    if (inactive.length === 0) return null;
    return {
      kind: 'inactive',
      detail: `pool ${this.#connection.setup.pool} has inactive placement groups`,
      placementGroups: inactive.map(({ group }) => group.id),
      osds: this.#downOsds,
    };
  }

  #unresponsive(
    silent: readonly PlacementGroup[],
    explained: readonly Explained[],
  ): StorageProblem {
    const primaries = explained.flatMap(({ group, acting }) =>
      silent.includes(group) ? acting.slice(0, 1) : [],
    );
    return {
      kind: 'unresponsive',
      detail: `placement groups of pool ${this.#connection.setup.pool} do not answer`,
      placementGroups: silent.slice(0, explainedGroups).map(({ id }) => id),
      osds: [...new Set(primaries)].sort((a, b) => a - b),
    };
  }
}
