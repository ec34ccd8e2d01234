// Adds and removes the partial replicas of the disks that this host has open. That takes moments and cannot wait for
// hours, so it runs beside the steps of repair. docs/internals/protocols/partial-replicas.md.

import { asHoldfastError } from '../../../model/errors.ts';
import { componentId, type HostId, type StoreId } from '../../../model/ids.ts';
import { backoffMs } from '../../../model/primitives/backoff.ts';
import type { Component, DiskRecord, PartialReplica } from '../../../model/record.ts';
import type { Job, Jobs } from '../../../ports/jobs.ts';
import type { Log } from '../../../ports/log.ts';
import type { Random } from '../../../ports/random.ts';
import { forEachOf, type Work } from '../../../ports/slices.ts';
import { partialSuffix } from '../../block/orphans.ts';
import type { StoreReachable } from '../../directory/accessibility.ts';
import type { Directory } from '../../directory/directory.ts';
import type { OpenDisk } from '../../disk/open-disk.ts';
import type { ServedDisks } from '../../export/served-disks.ts';
import type { Heartbeats } from '../../lock/heartbeat.ts';
import { partialBytes } from '../../mirror/partial/partial-copy.ts';
import { RemoteComponents, type RemoteComponentsOptions } from '../remote-components.ts';
import type { Target } from '../targets.ts';
import {
  hasClient,
  type PartialView,
  partialTarget,
  reasonToRemove,
  wantedBases,
} from './partial-plan.ts';

const maxRunning = 32;
/** Between two creations for one stripe. Each copies what the base has missed, so one that keeps failing must slow down. */
const retry = { minMs: 4000, maxMs: 600_000 };

interface PartialRepairOptions
  extends Omit<RemoteComponentsOptions, 'openDisk'>,
    Omit<PartialView, 'awayMs'> {
  readonly log: Log;
  readonly jobs: Jobs;
  readonly random: Random;
  readonly directory: Directory;
  readonly disks: Pick<ServedDisks, 'openDisk' | 'openDisks'>;
  readonly heartbeats: Pick<Heartbeats, 'lastFrom' | 'isReachable'>;
  readonly isReachable: StoreReachable;
  /** The feature level and the cluster's setting allow partial replicas. */
  readonly isOn: () => boolean;
}

interface Attempts {
  readonly count: number;
  readonly atMs: number;
}

export class PartialRepair {
  readonly job: Job;
  readonly #options: PartialRepairOptions;
  readonly #view: PartialView;
  readonly #remote: RemoteComponents;
  readonly #running = new Set<OpenDisk>();
  /** By stripe. */
  readonly #attempts = new WeakMap<OpenDisk, Map<number, Attempts>>();
  readonly #failedSinceMs = new Map<StoreId, { readonly host: HostId; readonly atMs: number }>();

  constructor(options: PartialRepairOptions) {
    this.#options = options;
    this.#view = { ...options, awayMs: (place) => this.#awayMs(place) };
    this.#remote = new RemoteComponents({
      ...options,
      openDisk: (record) => options.disks.openDisk(record),
    });
    this.job = options.jobs.add('partial-replicas', {
      intervalMs: options.timings.repairIntervalMs,
      atTick: true,
      run: (job) => job.inSlices(this.#round()),
    });
  }

  *#round(): Work<void> {
    const { directory, disks, isReachable } = this.#options;
    for (const [store, { host }] of this.#failedSinceMs)
      if (isReachable(host, store)) this.#failedSinceMs.delete(store);
    yield* forEachOf(disks.openDisks(), (object) => {
      const record = directory.disk(object);
      const disk = record && disks.openDisk(record);
      if (!record || !disk || this.#running.has(disk) || this.#running.size >= maxRunning) return;
      const changes = this.job.contain(record.vm, () => this.#changes(record, disk)) ?? [];
      if (changes.length === 0) return;
      this.#running.add(disk);
      void this.job.contain(record.vm, async () => {
        for (const change of changes) await change().catch((error) => this.#logFailure(error));
        this.#running.delete(disk);
      });
    });
  }

  #changes(record: DiskRecord, disk: OpenDisk): (() => Promise<void>)[] {
    const isOn = this.#options.isOn() && record.format === 2;
    if (!isOn && record.partials === undefined) return [];
    return (record.blueprint.mirrors[0]?.stripes ?? []).flatMap((_, stripe) => {
      const partial = record.partials?.find((one) => one.stripe === stripe);
      if (partial !== undefined) {
        const isReplaceable = hasClient(this.#options.directory.namespace(record.vm), record);
        const why = isOn
          ? reasonToRemove(this.#view, record, partial, isReplaceable)
          : 'they are turned off';
        return why === null ? [] : () => disk.removePartial(partial.id, why);
      }
      const bases = isOn ? wantedBases(this.#view, record, stripe) : [];
      if (bases.length === 0) this.#attempts.get(disk)?.delete(stripe);
      if (bases.length === 0 || !this.#isDue(disk, stripe)) return [];
      return () => this.#add(record, disk, stripe, bases);
    });
  }

  #isDue(disk: OpenDisk, stripe: number): boolean {
    const last = this.#attempts.get(disk)?.get(stripe);
    return !last || this.#options.clock.now() - last.atMs >= backoffMs(retry, last.count - 1);
  }

  async #add(
    record: DiskRecord,
    disk: OpenDisk,
    stripe: number,
    bases: readonly Component[],
  ): Promise<void> {
    const { clock, random } = this.#options;
    const target = partialTarget(this.#view, record, stripe);
    const candidates = bases.map(({ id }) => id);
    const base = target && (await disk.baseForPartial(stripe, candidates));
    if (!target || !base) return;
    const attempts = this.#attempts.get(disk) ?? new Map<number, Attempts>();
    const count = (attempts.get(stripe)?.count ?? 0) + 1;
    this.#attempts.set(disk, attempts.set(stripe, { count, atMs: clock.now() }));
    const added: PartialReplica = {
      id: componentId(`${record.id}.s${stripe}.${partialSuffix(disk.newSuffix())}`),
      host: target.host,
      store: target.store,
      sizeBytes: partialBytes((bases[0] as Component).sizeBytes),
      stripe,
      base,
      salt: random.stream('partial replicas').id(),
    };
    await this.#remote.createPartial(record, added, () => disk.addPartial(added));
  }

  #awayMs({ host, store }: Target): number | null {
    const { clock, heartbeats, isReachable } = this.#options;
    if (isReachable(host, store)) return null;
    const heardAtMs = heartbeats.isReachable(host) ? null : heartbeats.lastFrom(host)?.receivedAtMs;
    const atMs = heardAtMs ?? this.#failedSinceMs.get(store)?.atMs ?? clock.now();
    this.#failedSinceMs.set(store, { host, atMs });
    return clock.now() - atMs;
  }

  #logFailure(error: unknown): void {
    this.#options.log.info(`cannot change a partial replica: ${asHoldfastError(error).message}`);
  }
}
