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
  readonly #pings: Pick<Pings, 'send'>;
  readonly #queries = new Semaphore(4);
  /** At most one ping for each group. */
  readonly #underWay = new Map<PlacementGroup, Promise<void>>();
  /** Groups whose last ping is unanswered. They are part of every probe. */
  readonly #silent = new Set<PlacementGroup>();
  #turn = 0;
  #lacksMonitors = false;
  #downOsds: readonly number[] = [];
  #last: PoolState | null = null;
  readonly #askMonitors = joined(() =>
    this.#connection.use(() => libraries().rados.waitForLatestOsdmap(this.#connection.cluster)),
  );

  constructor(connection: Connection, map: PoolMap, pings: Pick<Pings, 'send'>) {
    this.#connection = connection;
    this.#map = map;
    this.#pings = pings;
  }

  /** With `isInFull`, it pings every placement group. Rejects if a request is refused. */
  async probe(deadlineMs: number, isInFull: boolean): Promise<StorageProblem | null> {
    // Without monitors, the last osdmap serves to find out whether connected guests can go on.
    const known = this.#lacksMonitors ? this.#last?.groups : undefined;
    const pinged = known && Promise.all(known.map((group) => this.#ping(group)));
    pinged?.catch(() => undefined);
    const state = await this.#readMap(deadlineMs, isInFull);
    this.#lacksMonitors = state === null;
    if (state === null) {
      const { problem } = noMonitors(this.#connection.setup);
      const reachesOsds = known !== undefined && this.#silent.size === 0;
      return reachesOsds ? { ...problem, reachesOsds } : problem;
    }
    if (state.isPaused) return { kind: 'paused', detail: "Ceph's OSDs are paused" };
    const chosen = this.#choose(state, isInFull);
    const answered = Promise.all(chosen.map((group) => this.#ping(group)));
    const silent = () => chosen.filter((group) => this.#silent.has(group));
    await until(Math.min(deadlineMs, monotonicMs() + suspectAfterMs), answered);
    if (silent().length > 0) {
      const explained = await until(deadlineMs, this.#explain(silent()));
      const inactive = explained === late ? null : this.#inactive(state.name, explained);
      if (inactive !== null) return inactive;
      await until(deadlineMs, answered);
      if (silent().length > 0)
        return this.#unresponsive(state.name, silent(), explained === late ? [] : explained);
    }
    return state.full === null ? null : { kind: 'full', detail: state.full, pool: state.name };
  }

  /** Null: the monitors are silent. */
  async #readMap(deadlineMs: number, mustBeFresh: boolean): Promise<PoolState | null> {
    const read = async (): Promise<PoolState> => {
      must(await this.#askMonitors(), 'read the osdmap');
      return this.#map.state(mustBeFresh ? 0 : mapAgeMs);
    };
    const state = await until(deadlineMs, this.#connection.use(read)).catch((error: unknown) => {
      if (!hasErrno(error, errno.ETIMEDOUT)) throw error;
      return null;
    });
    return state === late ? null : state;
  }

  #choose(state: PoolState, isInFull: boolean): readonly PlacementGroup[] {
    const { groups, downOsds } = state;
    const before = this.#last;
    this.#last = state;
    if (before?.groups !== groups) this.#silent.clear();
    const isNews =
      before?.groups !== groups || downOsds.some((osd) => !before.downOsds.includes(osd));
    if (isNews || isInFull) return groups;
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

  #inactive(pool: string, explained: readonly Explained[]): StorageProblem | null {
    const inactive = explained.filter(({ group, acting }) => acting.length < group.minSize);
    if (inactive.length === 0) return null;
    return {
      kind: 'inactive',
      detail: `pool ${pool} has inactive placement groups`,
      pool,
      placementGroups: inactive.map(({ group }) => group.id),
      osds: this.#downOsds,
    };
  }

  #unresponsive(
    pool: string,
    silent: readonly PlacementGroup[],
    explained: readonly Explained[],
  ): StorageProblem {
    const primaries = explained.flatMap(({ group, acting }) =>
      silent.includes(group) ? acting.slice(0, 1) : [],
    );
    return {
      kind: 'unresponsive',
      detail: `placement groups of pool ${pool} do not answer`,
      pool,
      placementGroups: silent.slice(0, explainedGroups).map(({ id }) => id),
      osds: [...new Set(primaries)].sort((a, b) => a - b),
    };
  }
}
