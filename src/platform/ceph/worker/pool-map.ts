// What the osdmap says about a storage's pools, or about one other pool: their placement groups, whether they are full, and which OSDs are down.
// It needs only the monitors, because the manager's statistics are late and may be missing.

import { monotonicMs } from '../calls.ts';
import { type Connection, noPool } from './connection.ts';
import { type Handle, libraries } from './library.ts';
import { probeObjects } from './placement.ts';
import { joined } from './waiting.ts';

export interface PlacementGroup {
  /** Such as `2.1f`. */
  readonly id: string;
  readonly io: Handle;
  /** The name of an object in it, if that is in the namespace of `io`. */
  readonly object: string;
  readonly minSize: number;
}

export interface PoolState {
  readonly epoch: number;
  /** The name of the first pool. */
  readonly name: string;
  /** The same array for as long as the pools keep their placement groups. */
  readonly groups: readonly PlacementGroup[];
  /** Why writes wait; null if they do not. */
  readonly full: string | null;
  /** The cluster has the flag `pauserd` or `pausewr`. */
  readonly isPaused: boolean;
  readonly downOsds: readonly number[];
}

interface OsdDump {
  readonly epoch: number;
  readonly flags: string;
  readonly pools: readonly {
    readonly pool: number;
    readonly pool_name: string;
    readonly pg_num: number;
    readonly min_size: number;
    readonly flags_names: string;
  }[];
  readonly osds: readonly { readonly osd: number; readonly up: number; readonly in: number }[];
}

/** CRUSH_ITEM_NONE: a gap in the acting set of an erasure-coded pool. */
const noOsd = 0x7fffffff;
const action = 'read the osdmap';

export const poolIdOf = (io: Handle): number => Number(libraries().rados.poolId(io));

export class PoolMap {
  readonly #connection: Connection;
  readonly #pools: ReadonlyMap<string, Handle>;
  #state: PoolState | null = null;
  #shape = '';
  #readAtMs = 0;
  readonly #acting = new Map<string, readonly number[]>();
  readonly #refresh = joined(() => this.#connection.use(() => this.#read()));

  /** The keys of `pools` name a pool that has disappeared. */
  constructor(connection: Connection, pools = connection.pools) {
    this.#connection = connection;
    this.#pools = pools;
  }

  /** Each query of a monitor is a line in Ceph's audit log, so callers say how old an answer may be. */
  async state(maxAgeMs: number): Promise<PoolState> {
    const isFresh = monotonicMs() - this.#readAtMs < maxAgeMs;
    return this.#state !== null && isFresh ? this.#state : this.#refresh();
  }

  /** The OSDs that serve the placement group, the primary first. */
  async acting({ id }: PlacementGroup): Promise<readonly number[]> {
    const known = this.#acting.get(id);
    if (known !== undefined) return known;
    const command = { prefix: 'pg map', pgid: id };
    const { epoch, acting } = await this.#connection.query<{ epoch: number; acting: number[] }>(
      command,
      action,
    );
    const osds = acting.filter((osd) => osd !== noOsd);
    if (epoch === this.#state?.epoch) this.#acting.set(id, osds);
    return osds;
  }

  async #read(): Promise<PoolState> {
    const connection = this.#connection;
    const { epoch } = await connection.query<{ epoch: number }>({ prefix: 'osd stat' }, action);
    if (this.#state === null || epoch !== this.#state.epoch) {
      this.#state = this.#stateOf(await connection.query({ prefix: 'osd dump' }, action));
      this.#acting.clear();
    }
    this.#readAtMs = monotonicMs();
    return this.#state;
  }

  #stateOf({ epoch, flags, pools, osds }: OsdDump): PoolState {
    const own = [...this.#pools].map(([name, io]) => {
      const pool = pools.find((one) => one.pool === poolIdOf(io));
      // New clients find the storage's own pools by name.
      const isRenamed = this.#pools === this.#connection.pools && pool?.pool_name !== name;
      if (pool === undefined || isRenamed) throw noPool(name);
      return { ...pool, io, flags: pool.flags_names.split(',') };
    });
    const shape = JSON.stringify(own.map((pool) => [pool.pool, pool.pg_num, pool.min_size]));
    const groups =
      this.#state !== null && shape === this.#shape
        ? this.#state.groups
        : own.flatMap(({ pool, pg_num, min_size: minSize, io }) =>
            probeObjects(pg_num, this.#connection.setup.namespace).map((object, number) => ({
              id: `${pool}.${number.toString(16)}`,
              io,
              object,
              minSize,
            })),
          );
    this.#shape = shape;
    const full = own.find(({ flags }) => flags.includes('full'));
    const how = full?.flags.includes('full_quota') ? 'has reached its quota' : 'is full';
    // An OSD that is out may have been so for months, and is named only if no other is down.
    const down = osds.filter(({ up }) => up === 0);
    const downAndIn = down.filter((osd) => osd.in === 1);
    return {
      epoch,
      name: own[0]?.pool_name ?? '',
      groups,
      isPaused: flags.split(',').some((flag) => flag === 'pauserd' || flag === 'pausewr'),
      full: full === undefined ? null : `pool ${full.pool_name} ${how}`,
      downOsds: (downAndIn.length > 0 ? downAndIn : down).map(({ osd }) => osd),
    };
  }
}
