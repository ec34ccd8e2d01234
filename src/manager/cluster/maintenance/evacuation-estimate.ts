// Estimates how long this host's guests take to migrate away: their memory in use, at the rate of its last migrations.
// The rate is a cluster setting, so it outlives a reboot and serves hosts that have measured none.

import { migrationLimits } from '../../../ha/migration/limits.ts';
import { shutdownMigrateMs } from '../../../model/ha/evacuation.ts';
import { hasEnded, type Migration } from '../../../model/ha/migration.ts';
import type { VmId } from '../../../model/ids.ts';
import { asksForDevices } from '../../../model/passthrough/counts.ts';
import { settlesWithin } from '../../../ports/clock.ts';
import type { EvacuationEstimate, StuckVm } from '../../../schema/cluster/maintenance.ts';
import type { HostContext } from '../../context/host.ts';

/** What 1 Gbit/s carries. */
const assumedBytesPerSecond = 110 * 2 ** 20;
/** The start of the target's process, and the lock transfer. */
const overheadMs = 1000;
/** Less says more about the overhead than about the network. */
const minSampleBytes = 512 * 2 ** 20;
const sampleMs = 10_000;
/** Rates that differ by less than this share count as the same. */
const tolerance = 0.2;
const usageTimeoutMs = 250;
const usageKeptMs = 10_000;

/** `allowedBytes`: what the bandwidth limits would have let through. */
const emptySample = { bytes: 0, allowedBytes: 0, ms: 0 };

export class EvacuationEstimator {
  readonly #context: HostContext;
  /** The last report of each migration that is sending. They share the network, so a sample covers them all. */
  readonly #sending = new Map<string, Migration>();
  #sample = { ...emptySample };
  #reportedAtMs = 0;
  #usage: { readonly atMs: number; readonly bytes: Promise<Map<VmId, number>> } | null = null;

  constructor(context: HostContext) {
    this.#context = context;
    context.runner.migrations.onChange(
      context.jobs.listener('migration-listener', (migration) => this.#measure(migration)),
    );
  }

  /** Null without guests that can migrate. */
  async estimate(stuck: readonly StuckVm[]): Promise<EvacuationEstimate | null> {
    const { runner, settings, storage } = this.#context;
    const resident = await this.#residentBytes();
    const guests = runner
      .running()
      .filter(({ vm }) => !stuck.some((it) => it.vm === vm))
      .filter(({ vm }) => !asksForDevices(storage.vm(vm)?.activeSpec ?? {}));
    if (guests.length === 0) return null;
    const left = new Map(
      [...this.#sending.values()].map(({ vm, progress }) => [vm, progress?.remainingBytes]),
    );
    const bytes = guests
      .map(({ vm, memoryBytes }) =>
        Math.min(memoryBytes, resident.get(vm) ?? Infinity, left.get(vm) ?? Infinity),
      )
      .reduce((sum, one) => sum + one);
    const atOnce = Math.min(guests.length, migrationLimits.perSource);
    const limit = settings.get('migrationLimits')?.bandwidthBytesPerSecond ?? Infinity;
    const measured = this.#measuredRate();
    const bytesPerSecond = Math.min(measured ?? assumedBytesPerSecond, limit * atOnce);
    const durationMs = Math.round(
      (1000 * bytes) / bytesPerSecond + (overheadMs * guests.length) / atOnce,
    );
    const fitsShutdown = durationMs <= shutdownMigrateMs;
    return { bytes, bytesPerSecond, isMeasured: measured !== null, durationMs, fitsShutdown };
  }

  /** This host's, or else the lowest of the others. */
  #measuredRate(): number | null {
    const { self, settings } = this.#context;
    const rates = settings.all('migrationRate');
    if (rates.size === 0) return null;
    return (
      rates.get(self)?.bytesPerSecond ??
      Math.min(...[...rates.values()].map((it) => it.bytesPerSecond))
    );
  }

  /** Memory that a guest has never touched is not sent. A guest that does not answer is left out. */
  #residentBytes(): Promise<Map<VmId, number>> {
    const { runner, clock } = this.#context;
    if (this.#usage === null || clock.now() - this.#usage.atMs > usageKeptMs) {
      const found = new Map<VmId, number>();
      const reads = runner.running().map(async ({ vm }) => {
        const usage = await runner.usage(vm);
        if (usage !== null) found.set(vm, usage.residentBytes);
      });
      const read = settlesWithin(clock, usageTimeoutMs, Promise.allSettled(reads));
      this.#usage = { atMs: clock.now(), bytes: read.then(() => found) };
    }
    return this.#usage.bytes;
  }

  #measure(migration: Migration): void {
    const { id, phase, progress } = migration;
    const before = this.#sending.get(id);
    if (before === undefined && phase !== 'copying') return;
    this.#countTime();
    this.#sample.bytes += (progress?.sentBytes ?? 0) - (before?.progress?.sentBytes ?? 0);
    if (hasEnded(migration)) this.#sending.delete(id);
    else this.#sending.set(id, migration);
    if (!hasEnded(migration)) return;
    // One that has failed may have stalled.
    if (phase === 'completed') {
      if (this.#sending.size > 0 && this.#sample.ms < sampleMs) return;
      this.#saveRate();
    }
    this.#sample = { ...emptySample };
  }

  #countTime(): void {
    const elapsedMs = this.#context.clock.now() - this.#reportedAtMs;
    this.#reportedAtMs += elapsedMs;
    if (this.#sending.size === 0 || elapsedMs <= 0) return;
    this.#sample.ms += elapsedMs;
    for (const { bandwidthBytesPerSecond = Infinity } of this.#sending.values()) {
      this.#sample.allowedBytes += (bandwidthBytesPerSecond * elapsedMs) / 1000;
    }
  }

  #saveRate(): void {
    const { self, settings, log } = this.#context;
    const { bytes, allowedBytes, ms } = this.#sample;
    if (bytes < minSampleBytes || ms === 0) return;
    const bytesPerSecond = Math.ceil((1000 * bytes) / ms);
    // At its limit, a migration shows only that the network is at least so fast.
    const wasLimited = bytes > allowedBytes / 2;
    if (wasLimited && bytesPerSecond < (this.#measuredRate() ?? assumedBytesPerSecond)) return;
    const saved = settings.get('migrationRate', self)?.bytesPerSecond ?? 0;
    if (Math.abs(bytesPerSecond - saved) < tolerance * saved) return;
    settings
      .set('migrationRate', { bytesPerSecond }, self)
      .catch((error: unknown) => log.warn(`cannot save the rate of migrations: ${String(error)}`));
  }
}
