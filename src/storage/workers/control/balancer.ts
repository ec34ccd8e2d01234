// Measures the load of each worker and disk, and moves one disk at a time away from a busy worker. A worker's load is the
// share of the time in which its thread was busy. Its disks divide that by the cost of their requests.

import type { IoWorker } from '../../api/devices.ts';
import { requestCost, type WorkerUse } from '../procedures.ts';
import { type DiskLoad, usefulMoves } from './balance.ts';
import type { RemoteExport } from './disk-move.ts';
import type { RemoteDisks } from './remote-disks.ts';
import type { Worker, WorkerPool, WorkerPoolOptions } from './worker-pool.ts';

const windowMs = 5000;
/** How long a disk stays where it is, after a move and after an attempt that has failed. */
const restMs = { moved: 300_000, failed: 60_000 } as const;

interface Measured extends DiskLoad {
  readonly exported: RemoteExport;
  /** Since the export began. */
  readonly cost: number;
}

export class WorkerBalancer {
  readonly #options: WorkerPoolOptions;
  readonly #pool: WorkerPool;
  readonly #disks: RemoteDisks;
  /** By worker: its reports at the beginning of the window, and now. */
  readonly #uses = new Map<number, { readonly first: WorkerUse; readonly last: WorkerUse }>();
  readonly #restsUntilMs = new WeakMap<RemoteExport, number>();
  readonly #loads: number[];
  #measured = new Map<RemoteExport, Measured>();
  /** The disks whose move would have paid in the last window. */
  #candidates = new Set<RemoteExport>();
  #windowBeganAtMs: number;
  #isMoving = false;
  #shuffles = 0;

  constructor(options: WorkerPoolOptions, pool: WorkerPool, disks: RemoteDisks) {
    this.#options = options;
    this.#pool = pool;
    this.#disks = disks;
    this.#loads = Array.from({ length: options.threads.count }, () => 0);
    this.#windowBeganAtMs = options.clock.now();
  }

  reported({ index }: Worker, last: WorkerUse): void {
    const { clock, threads } = this.#options;
    this.#uses.set(index, { first: this.#uses.get(index)?.first ?? last, last });
    if (clock.now() - this.#windowBeganAtMs < (threads.shuffleMs ?? windowMs)) return;
    this.#windowBeganAtMs = clock.now();
    this.#measure();
    if (this.#isMoving || threads.count === 1) return;
    if (threads.shuffleMs === undefined) this.#balance();
    else this.#shuffle();
  }

  view(): IoWorker[] {
    const rounded = (load: number): number => Math.round(load * 100) / 100;
    const loadOf = new Map([...this.#measured].map(([{ disk }, { load }]) => [disk?.object, load]));
    return this.#loads.map((load, index) => ({
      index,
      load: rounded(load),
      disks: this.#disks
        .openIn(index)
        .map(({ object, name }) => ({ object, name, load: rounded(loadOf.get(object) ?? 0) }))
        .sort((a, b) => b.load - a.load || (a.name < b.name ? -1 : 1)),
    }));
  }

  #measure(): void {
    const before = this.#measured;
    const all = this.#disks.movable();
    const added = (one: RemoteExport): number => costOf(one) - (before.get(one)?.cost ?? 0);
    this.#measured = new Map();
    for (const [worker, { first, last }] of this.#uses) {
      const ms = last.atMs - first.atMs;
      const isSilent = (this.#pool.at(worker)?.silentMs ?? 0) > 0;
      const load = isSilent ? 1 : Math.min(1, (last.busyMs - first.busyMs) / Math.max(1, ms));
      const own = all.filter(({ seat }) => seat.at.worker.index === worker);
      const total = own.reduce(
        (sum, one) => sum + added(one),
        last.replicaCost - first.replicaCost,
      );
      for (const exported of own) {
        const share = added(exported) / Math.max(1, total);
        this.#measured.set(exported, {
          exported,
          worker,
          cost: costOf(exported),
          load: load * share,
        });
      }
      this.#loads[worker] = load;
      this.#uses.set(worker, { first: last, last });
    }
  }

  /** A move must have paid in two windows in a row. */
  #balance(): void {
    const nowMs = this.#options.clock.now();
    const rested = [...this.#measured.values()].filter(
      ({ exported }) => nowMs >= (this.#restsUntilMs.get(exported) ?? 0) && this.#isAlone(exported),
    );
    const { to, disks } = usefulMoves(this.#loads, rested);
    const chosen = disks.find(({ exported }) => this.#candidates.has(exported));
    this.#candidates = new Set(chosen ? [] : disks.map(({ exported }) => exported));
    if (chosen) void this.#move(chosen, to);
  }

  #isAlone({ disk }: RemoteExport): boolean {
    return disk !== null && this.#disks.isAlone(disk);
  }

  /** See `WorkerThreads.shuffleMs`. */
  #shuffle(): void {
    this.#shuffles += 1;
    const chosen = [...this.#measured.values()][this.#shuffles % this.#measured.size];
    if (chosen) void this.#move(chosen, (chosen.worker + 1) % this.#loads.length);
  }

  async #move({ exported, worker }: Measured, index: number): Promise<void> {
    const { clock, log } = this.#options;
    const to = this.#pool.at(index);
    if (to === null || exported.disk === null) return;
    const what = `${exported.disk.seat.at.options.name} from I/O worker ${worker} to ${index}`;
    this.#isMoving = true;
    const heldMs = await this.#disks.move(exported, exported.disk, to);
    this.#isMoving = false;
    this.#restsUntilMs.set(exported, clock.now() + restMs[heldMs === null ? 'failed' : 'moved']);
    if (heldMs === null) log.debug(`cannot move ${what} now`);
    else log.info(`moved ${what}; its requests waited for ${Math.round(heldMs)} ms`);
  }
}

/** A write goes to other hosts too, and costs about twice as much as a read. */
function costOf({ status: { requests, io } }: RemoteExport): number {
  return requestCost(requests + io.writes, io.readBytes + 2 * io.writtenBytes);
}
