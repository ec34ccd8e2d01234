// The measured load of this host, as placement knows it. It travels in the host's VM list, so a new measurement is
// adopted only if it matters: a steady load causes no messages.

import { footprintOf } from '../../model/ha/footprint.ts';
import type { VmId } from '../../model/ids.ts';
import type { VmSize } from '../../model/vm/machine-settings.ts';
import type { RunningVm, VmRunner } from '../../runner/api.ts';

/** The share of the host's CPUs or memory by which the load must have changed. */
const leastChange = 0.05;

/** What each measured guest uses. */
export type Measurement = ReadonlyMap<VmId, VmSize>;

const guestOf = ({ vm, epoch }: RunningVm): string => `${vm}/${epoch}`;

export class MeasuredLoad {
  readonly #runner: VmRunner;
  /** By `guestOf`. */
  #unused = new Map<string, VmSize>();

  constructor(runner: VmRunner) {
    this.#runner = runner;
  }

  /** Returns whether it was adopted. */
  update(measurement: Measurement): boolean {
    const offer = this.#runner.offer();
    const unused = new Map<string, VmSize>();
    for (const row of this.#runner.running()) {
      const used = measurement.get(row.vm);
      if (used === undefined) continue;
      unused.set(guestOf(row), {
        cpus: Math.max(0, row.cpus - used.cpus),
        memoryBytes: Math.max(0, footprintOf([row], offer).bytes - used.memoryBytes),
      });
    }
    const [before, after] = [this.unused(), sumOf([...unused.values()])];
    const capacity = this.#runner.capacity();
    const hasShifted = (key: 'cpus' | 'memoryBytes'): boolean =>
      Math.abs((after?.[key] ?? 0) - (before?.[key] ?? 0)) > leastChange * capacity[key];
    const hasNewGuest = [...unused.keys()].some((guest) => !this.#unused.has(guest));
    if (!hasNewGuest && !hasShifted('cpus') && !hasShifted('memoryBytes')) return false;
    this.#unused = unused;
    return true;
  }

  /** What the present guests leave unused; undefined if none has been measured. */
  unused(): VmSize | undefined {
    return sumOf(this.#runner.running().flatMap((row) => this.#unused.get(guestOf(row)) ?? []));
  }
}

function sumOf(sizes: readonly VmSize[]): VmSize | undefined {
  if (sizes.length === 0) return undefined;
  return sizes.reduce((a, b) => ({
    cpus: a.cpus + b.cpus,
    memoryBytes: a.memoryBytes + b.memoryBytes,
  }));
}
