// Samples the counters of this machine, its guests and its devices into the archive. It sends nothing to other hosts.

import type { StoreId } from '../../../model/ids.ts';
import {
  type DiskIo,
  type IoCounters,
  type RequestKind,
  requestKinds,
} from '../../../model/monitoring/disk-io.ts';
import { type LoadRange, loadRanges } from '../../../model/monitoring/load-ranges.ts';
import { settledTime, within } from '../../../ports/clock.ts';
import type { LoadCounters } from '../../../ports/hypervisor/load.ts';
import type { Job } from '../../../ports/jobs.ts';
import type { RunningVm } from '../../../runner/api.ts';
import type { LoadSample } from '../../../schema/monitoring/stats.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { LoadArchive } from './archive.ts';
import { type Row, rowsAfter } from './series.ts';
import { createSpaceMeter, type SpaceMeter } from './space-meter.ts';

/** The id of the machine's own series. Those of guests have their VM's id. */
export const machineSeries = 'host';

const { intervalMs } = loadRanges.hour;
/** Guests wait for the next daemon meanwhile. */
const lastSaveMs = 250;

/** The rest of a sample does not wait for longer than this for a guest's process. */
const waitsTimeoutMs = 1000;

interface Counters extends LoadCounters {
  /** Only of a guest: its reads and writes. */
  readonly requests?: number | null;
  readonly waits?: readonly DiskIo[] | null;
}

interface Source {
  readonly epoch: number;
  last: { readonly atMs: number; readonly counters: Counters } | null;
  isReading: boolean;
}

type Read = (last: Counters | undefined) => Promise<Counters>;

export class LoadSampler {
  readonly #context: ManagerContext;
  readonly #archive: LoadArchive;
  #sources = new Map<string, Source>();
  #meters = new Map<StoreId, SpaceMeter>();
  #hasWarned = false;

  constructor(context: ManagerContext) {
    const { clock, load } = context;
    this.#context = context;
    this.#archive = new LoadArchive(load?.files);
    const startedAt = clock.wallTime();
    this.#archive
      .open(startedAt)
      .then(() => this.#reportStart(startedAt))
      .catch((error: unknown) => this.#warn(error));
    const run = (job: Job) => this.#tick(job);
    context.jobs.start('load-statistics', { intervalMs, atTick: true, isOptional: true, run });
    context.onStop(async () => {
      if (load !== undefined) await within(clock, lastSaveMs, this.#save());
    });
  }

  /** The samples that are later than `after`, a wall time. */
  samples(id: string, range: LoadRange, after: number): LoadSample[] {
    return rowsAfter(this.#archive.rows(id, range), after).map(sampleOf);
  }

  /** Null if there is no recent sample. */
  latest(id: string): LoadSample | null {
    return this.samples(id, 'hour', this.#context.clock.wallTime() - 3 * intervalMs).at(-1) ?? null;
  }

  /** After a power loss of all hosts, only the last sample tells how long the previous daemon was observing. */
  #reportStart(startedAt: number): void {
    const { self: host, emit } = this.#context;
    const [lastSeenAt] =
      this.#archive.rows(machineSeries, 'hour').findLast(([at]) => at < startedAt) ?? [];
    if (lastSeenAt === undefined) return;
    emit('host.started', `The daemon of ${host} has started again`, undefined, {
      host,
      lastSeenAt,
    });
  }

  #tick(job: Job): void {
    const { runner, load } = this.#context;
    const before = this.#sources;
    this.#sources = new Map();
    const sample = (id: string, epoch: number, read: Read): unknown => {
      const known = before.get(id);
      const source = known?.epoch === epoch ? known : { epoch, last: null, isReading: false };
      this.#sources.set(id, source);
      return source.isReading ? null : job.contain(id, () => this.#sample(id, source, read));
    };
    const ofMachine = load && sample(machineSeries, 0, () => load.counters());
    // The last sample that was saved dates a power loss.
    void Promise.resolve(ofMachine).then(() => this.#save());
    for (const guest of runner.running())
      sample(guest.vm, guest.epoch, (last) => this.#countersOf(guest, last));
    this.#sampleDevices(job);
  }

  #sampleDevices(job: Job): void {
    const { self, storage, usedSpace } = this.#context;
    const before = this.#meters;
    this.#meters = new Map();
    for (const device of storage.hosts().find(({ host }) => host === self)?.devices ?? []) {
      const { store, problem } = device;
      if (store === null || problem !== null) continue;
      const meter = before.get(store) ?? createSpaceMeter(this.#context, this.#archive, store);
      this.#meters.set(store, meter);
      void job.contain(device.name, () => meter.sample(device));
    }
    for (const store of before.keys()) if (!this.#meters.has(store)) usedSpace.note(store, null);
  }

  async #sample(id: string, source: Source, read: Read): Promise<void> {
    const { clock } = this.#context;
    source.isReading = true;
    const counters = await read(source.last?.counters).finally(() => (source.isReading = false));
    const { last } = source;
    const atMs = clock.now();
    source.last = { atMs, counters };
    if (last === null || atMs <= last.atMs) return;
    const at = Math.floor(clock.wallTime());
    this.#archive.add(id, rowOf(at, last.counters, counters, atMs - last.atMs));
  }

  async #countersOf({ vm, cpus }: RunningVm, last: Counters | undefined): Promise<Counters> {
    const { runner, clock } = this.#context;
    const usage = await runner.usage(vm).catch(() => null); // the guest may just have exited
    const direct = await runner.directIo(vm);
    // A total without some of the disks would jump when they are counted again.
    const disks = direct === null ? [] : [...runner.diskIo(vm), ...direct];
    const total = (key: keyof IoCounters): number | null =>
      disks.length === 0 ? null : disks.reduce((sum, disk) => sum + disk[key], 0);
    const requests = disks.length === 0 ? null : (total('reads') ?? 0) + (total('writes') ?? 0);
    // The process of a guest without I/O is not asked.
    const isIdle = last?.waits && requests === last.requests;
    return {
      requests,
      waits: isIdle ? last.waits : await within(clock, waitsTimeoutMs, runner.guestIo(vm)),
      cpuMs: usage === null ? null : usage.cpuMs / cpus,
      readBytes: total('readBytes'),
      writtenBytes: total('writtenBytes'),
      receivedBytes: usage?.network?.receivedBytes ?? null,
      transmittedBytes: usage?.network?.transmittedBytes ?? null,
      memory: usage?.memory ?? null,
    };
  }

  #save(): Promise<void> {
    const { clock } = this.#context;
    return this.#archive
      .save(clock.wallTime(), settledTime(clock))
      .catch((error: unknown) => this.#warn(error));
  }

  #warn(error: unknown): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#context.log.warn('cannot use the files of load statistics', { error: String(error) });
  }
}

function rowOf(at: number, from: Counters, to: Counters, elapsedMs: number): Row {
  /** Per second. Null also if the counter has restarted. */
  const rate = (key: Exclude<keyof Counters, 'memory' | 'waits'>, per = 1): number | null => {
    const [first = null, last = null] = [from[key], to[key]];
    if (first === null || last === null || last < first) return null;
    return Math.round(((last - first) * 1000 * per) / elapsedMs) / per;
  };
  const cpuMs = rate('cpuMs');
  const { memory } = to;
  return [
    at,
    1,
    // A guest's process has other threads besides its CPUs.
    cpuMs === null ? null : Math.min(100, cpuMs / 10),
    rate('readBytes'),
    rate('writtenBytes'),
    rate('receivedBytes'),
    rate('transmittedBytes'),
    memory && memory.totalBytes - memory.availableBytes,
    memory?.totalBytes ?? null,
    ...(to.requests === undefined
      ? []
      : [rate('requests', 10), ...requestKinds.map((kind) => meanWaitUs(kind, from, to))]),
  ];
}

/** Of the requests that have ended in between, on the disks that both have. Null if there was none. */
function meanWaitUs(kind: RequestKind, from: Counters, to: Counters): number | null {
  let [requests, totalMs] = [0, 0];
  for (const { disk, waits } of to.waits ?? []) {
    const [first, last] = [
      from.waits?.find((it) => it.disk === disk)?.waits?.[kind],
      waits?.[kind],
    ];
    if (!first || !last || last.requests <= first.requests || last.totalMs < first.totalMs)
      continue;
    requests += last.requests - first.requests;
    totalMs += last.totalMs - first.totalMs;
  }
  return requests === 0 ? null : Math.round((1000 * totalMs) / requests);
}

function sampleOf([at, , cpu, read, written, received, sent, used, total, ...io]: Row): LoadSample {
  const [iops = null, readUs = null, writeUs = null, flushUs = null] = io;
  const ms = (us: number): number => Math.round(us) / 1000;
  return {
    at,
    cpuPercent: cpu ?? null,
    diskReadBytesPerSecond: read ?? null,
    diskWriteBytesPerSecond: written ?? null,
    networkReceiveBytesPerSecond: received ?? null,
    networkTransmitBytesPerSecond: sent ?? null,
    ...(iops !== null && { diskIops: iops }),
    ...(readUs !== null && { diskReadLatencyMs: ms(readUs) }),
    ...(writeUs !== null && { diskWriteLatencyMs: ms(writeUs) }),
    ...(flushUs !== null && { diskFlushLatencyMs: ms(flushUs) }),
    ...(total
      ? { memoryUsedBytes: Math.round(used ?? 0), memoryTotalBytes: Math.round(total) }
      : {}),
  };
}
