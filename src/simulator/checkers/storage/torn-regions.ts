// Says where and when a corrupt block may pass for a torn write, as docs/reference/failures.md has it under "Repair destroys no good data".

import { limits } from '../../../model/limits.ts';
import type { VirtualDisk } from '../../world/disk/disk.ts';
import type { Machine } from '../../world/machine.ts';

/** A write leaves this much around it in doubt. */
const zoneBytes = 16 * limits.regionBytes;
/** For how long it does so if the disk is idle or closed afterwards, and if it is not. */
const idleMs = 15_000;
const busyMs = 60_000;

/** A part of a file in which a crash has left the checksums in doubt. */
interface Doubt {
  readonly offset: number;
  readonly length: number;
  readonly sinceMs: number;
  /** Rot after this time is found by its checksum again. */
  untilMs: number;
}

interface WrittenFile {
  readonly machine: Machine;
  /** The time of the last write to each region. */
  readonly writesMs: Map<number, number>;
  readonly doubts: Doubt[];
}

export class TornRegions {
  readonly #files = new Map<string, WrittenFile>();
  readonly #filledAtMs = new Map<VirtualDisk, number>();

  wrote(machine: Machine, file: string, offset: number, nowMs: number): void {
    const known = this.#files.getOrInsertComputed(file, () => ({
      machine,
      writesMs: new Map(),
      doubts: [],
    }));
    known.writesMs.set(Math.floor(offset / limits.regionBytes), nowMs);
  }

  filled(drive: VirtualDisk, nowMs: number): void {
    if (!drive.isFull) this.#filledAtMs.set(drive, nowMs);
  }

  /** The daemon has ended, or with `only` that drive was unplugged. */
  crashed(crashed: Machine, nowMs: number, only?: VirtualDisk): void {
    for (const [file, { machine, writesMs, doubts }] of this.#files) {
      if (machine !== crashed || only?.has(file) === false) continue;
      for (const doubt of doubts) if (doubt.untilMs > nowMs) doubt.untilMs = Infinity;
      // A full device cannot store that a write is over.
      const [, endMs = nowMs] =
        [...this.#filledAtMs].find(([it]) => it.isFull && it.has(file)) ?? [];
      const withinMs = endMs - Math.max(...writesMs.values()) < idleMs ? busyMs : idleMs;
      for (const [region, atMs] of writesMs) {
        if (endMs - atMs >= withinMs) continue;
        const offset = Math.floor((region * limits.regionBytes) / zoneBytes) * zoneBytes;
        doubts.push({ offset, length: zoneBytes, sinceMs: nowMs, untilMs: Infinity });
      }
    }
  }

  /** The damaged page may be the newer copy of the bitmap. The older copy still marks the regions that were written last. */
  headPageDamaged(file: string, nowMs: number): void {
    const { writesMs, doubts } = this.#files.get(file) ?? {};
    const lastMs = Math.max(...(writesMs?.values() ?? []));
    const length = limits.regionBytes;
    for (const [region, atMs] of writesMs ?? []) {
      if (lastMs - atMs < idleMs)
        doubts?.push({ offset: region * length, length, sinceMs: nowMs, untilMs: Infinity });
    }
  }

  /** A writer uses the replica again, and so settles its blocks. */
  inUse(file: string, nowMs: number): void {
    for (const doubt of this.#files.get(file)?.doubts ?? [])
      doubt.untilMs = Math.min(doubt.untilMs, nowMs + idleMs);
  }

  /** Whether a block that was corrupted at `rottedMs`, and that a read has found at `foundMs`, may pass for torn. */
  mayHide(file: string, offset: number, rottedMs: number, foundMs: number): boolean {
    return (this.#files.get(file)?.doubts ?? []).some(
      (doubt) =>
        offset >= doubt.offset &&
        offset < doubt.offset + doubt.length &&
        rottedMs < doubt.untilMs &&
        doubt.sinceMs < foundMs,
    );
  }
}
