// The recent load of each guest, for charts. The host that runs a guest samples its counters into a bounded series in
// memory, and sends that over the HA network only on request.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { type Message, type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { atTick, type Timer } from '../../ports/clock.ts';
import type { RunningVm } from '../../runner/api.ts';
import type { VmContext } from '../context/vm.ts';
import { hostOf } from '../vm/views.ts';

const intervalMs = 10_000;
const keptSamples = 90;
const responseTimeoutMs = 3000;

const measures = [
  'cpuPercent',
  'diskReadBytesPerSecond',
  'diskWriteBytesPerSecond',
  'networkReceiveBytesPerSecond',
  'networkTransmitBytesPerSecond',
] as const;

/** Rates, or the counters that they are derived from. Null: not measured. */
type Measures = Readonly<Record<(typeof measures)[number], number | null>>;
type VmSample = Measures & {
  readonly at: number;
  /** As the guest reports them through its balloon device. */
  readonly memoryUsedBytes?: number;
  readonly memoryTotalBytes?: number;
};

interface StatsMessages {
  'stats.vm': Message<{ readonly vm: VmId; readonly after: number }, readonly VmSample[]>;
}

interface Series {
  readonly epoch: number;
  readonly samples: VmSample[];
  last: { readonly atMs: number; readonly counters: Measures } | null;
  isReading: boolean;
}

export class VmSampler {
  readonly #context: VmContext;
  readonly #peer: TypedPeer<StatsMessages>;
  #series = new Map<VmId, Series>();
  #timer: Timer;

  constructor(context: VmContext) {
    this.#context = context;
    this.#peer = typedPeer<StatsMessages>(context.peer);
    this.#peer.serve(
      'stats.vm',
      ({ vm, after }) => this.#series.get(vm)?.samples.filter(({ at }) => at > after) ?? [],
    );
    this.#timer = atTick(context.clock, intervalMs, () => this.#sample());
    context.onStop(() => this.#timer.cancel());
  }

  /** Returns the samples that are later than `after`, a wall time. */
  async of(nameOrId: string, after: number) {
    const { views, upgrade } = this.#context;
    upgrade.require('Reading the statistics of a VM');
    const view = views.find(nameOrId);
    const { vm, name } = view;
    const host = hostOf(views, view);
    if (host === null) return { vm, name, host, intervalMs, samples: [] };
    const samples = await this.#peer
      .ask(host, 'stats.vm', { vm, after }, responseTimeoutMs)
      .catch((cause: unknown) => {
        const text = `Host ${host}, which runs VM ${name}, is unreachable`;
        throw new HoldfastError('unreachable', text, { cause });
      });
    return { vm, name, host, intervalMs, samples };
  }

  #sample(): void {
    const { clock, runner } = this.#context;
    this.#timer = atTick(clock, intervalMs, () => this.#sample());
    const before = this.#series;
    this.#series = new Map();
    for (const guest of runner.running()) {
      const { vm, epoch } = guest;
      const known = before.get(vm);
      const series =
        known?.epoch === epoch ? known : { epoch, samples: [], last: null, isReading: false };
      this.#series.set(vm, series);
      if (!series.isReading) void this.#read(guest, series);
    }
  }

  async #read({ vm, cpus }: RunningVm, series: Series): Promise<void> {
    const { clock, runner } = this.#context;
    series.isReading = true;
    const usage = await runner.usage(vm).catch(() => null); // the guest may just have exited
    series.isReading = false;
    const disks = runner.diskIo(vm);
    const total = (key: 'readBytes' | 'writtenBytes'): number | null =>
      disks.length === 0 ? null : disks.reduce((sum, disk) => sum + disk[key], 0);
    const counters: Measures = {
      cpuPercent: usage === null ? null : usage.cpuMs / 10 / cpus,
      diskReadBytesPerSecond: total('readBytes'),
      diskWriteBytesPerSecond: total('writtenBytes'),
      networkReceiveBytesPerSecond: usage?.network?.receivedBytes ?? null,
      networkTransmitBytesPerSecond: usage?.network?.transmittedBytes ?? null,
    };
    const { last, samples } = series;
    const atMs = clock.now();
    series.last = { atMs, counters };
    if (last === null || atMs <= last.atMs) return;
    const rates = { ...counters };
    for (const key of measures)
      rates[key] = rate(last.counters[key], counters[key], atMs - last.atMs);
    // The process has other threads besides the guest's CPUs.
    if (rates.cpuPercent !== null) rates.cpuPercent = Math.min(100, rates.cpuPercent);
    const memory = usage?.memory && {
      memoryUsedBytes: usage.memory.totalBytes - usage.memory.availableBytes,
      memoryTotalBytes: usage.memory.totalBytes,
    };
    samples.push({ at: Math.round(clock.wallTime()), ...rates, ...memory });
    if (samples.length > keptSamples) samples.shift();
  }
}

/** Per second. Null also if the counter has restarted. */
function rate(from: number | null, to: number | null, elapsedMs: number): number | null {
  if (from === null || to === null || to < from) return null;
  return Math.round(((to - from) * 10_000) / elapsedMs) / 10;
}
