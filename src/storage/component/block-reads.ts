// Reads a component's file, and distinguishes a failing device from a healthy one with an unreadable block (a latent
// sector error). Another replica may have the content of such a block, and rewriting it heals it, so it does not
// condemn the whole component.

import { inBlocks, limits } from '../../model/limits.ts';
import { Semaphore } from '../../model/primitives/semaphore.ts';
import type { Clock } from '../../ports/clock.ts';
import { DiskError, type DiskFile, type LocalDisk } from '../../ports/disk.ts';
import { promised, readFrom } from '../../ports/disk-calls.ts';
import { probeDevice } from '../devices/pooled-device.ts';

/** Some block in the range cannot be read, though its device works. */
export class UnreadableError extends DiskError {
  constructor(offset: number, length: number, cause: DiskError) {
    super('failed', `${offset}+${length} cannot be read: ${cause.message}`, { cause });
  }
}

/** The minimum time for which a reader waits. */
export interface ReadTimeout {
  readonly clock: Clock;
  readonly ms: number;
  /** The same for a writer. */
  readonly writeMs: number;
}

/** After this time an unreadable block is tried as any other: the error may have passed, and a device that is only busy
 * must not be mistaken for one that fails. */
const lostForMs = 120_000;

export class BlockReads {
  private readonly disk: LocalDisk;
  private readonly file: DiskFile;
  private readonly blockBytes: number;
  private trial: Promise<boolean> | null = null;
  /** By offset: ranges that could not be read lately, and were not written since. Only those for which the drive took
   * longer to say so than readers wait; some drives need seconds, each time. */
  private readonly lost = new Map<number, { readonly length: number; readonly atMs: number }>();
  /** Reads under way that find out whether these ranges are still unreadable. */
  private readonly probes = new Map<number, Promise<boolean>>();
  private readonly timeout: ReadTimeout | null;

  constructor(disk: LocalDisk, file: DiskFile, blockBytes: number, timeout: ReadTimeout | null) {
    this.timeout = timeout;
    this.disk = disk;
    this.file = file;
    this.blockBytes = blockBytes;
  }

  /** Notes a write, which heals what it overwrites. */
  written(offset: number, length: number): void {
    if (this.lost.size === 0) return;
    for (const [at, { length: bytes }] of this.lost) {
      if (at < offset + length && offset < at + bytes) this.lost.delete(at);
    }
  }

  /** `isDefinitive`: the caller marks an unreadable block as bad, so the device gets all the time that it needs to
   * answer. */
  read(
    offset: number,
    target: Uint8Array,
    done: (error: DiskError | null) => void,
    isDefinitive = false,
  ): void {
    const lost = isDefinitive ? null : this.lostIn(offset, target.length);
    if (lost === null) return this.readFromDevice(offset, target, done);
    void Promise.race([this.isStillLost(...lost), this.timedOut()]).then((isLost) => {
      if (!isLost) return this.read(offset, target, done);
      const known = new DiskError('failed', 'the range was unreadable before');
      done(new UnreadableError(offset, target.length, known));
    });
  }

  private readFromDevice(
    offset: number,
    target: Uint8Array,
    done: (error: DiskError | null) => void,
  ): void {
    this.file.read(offset, target, (error) => {
      if (error === null) return done(null);
      void this.isWorking().then((isWorking) => {
        if (!isWorking) return done(error);
        const isSlow = this.stopwatch();
        // Read once more: a transient error is no reason to mark a block as bad.
        this.file.read(offset, target, (again) => {
          if (again === null) return done(null);
          if (isSlow()) this.lose(offset, target.length);
          done(new UnreadableError(offset, target.length, again));
        });
      });
    });
  }

  private lose(offset: number, length: number): void {
    this.lost.set(offset, { length, atMs: this.timeout?.clock.now() ?? 0 });
  }

  /** Finds an unreadable range that overlaps this one. A longer range says nothing about a single block of it: which
   * block is unreadable is found out by reading each. */
  private lostIn(offset: number, length: number): readonly [at: number, bytes: number] | null {
    for (const [at, { length: bytes, atMs }] of this.lost) {
      const isOld = (this.timeout?.clock.now() ?? 0) > atMs + lostForMs;
      if (isOld && !this.probes.has(at)) this.lost.delete(at);
      else if (at < offset + length && offset < at + bytes)
        if (length > this.blockBytes || bytes === this.blockBytes) return [at, bytes];
    }
    return null;
  }

  /** Whether the range is still unreadable and the device still takes long to say so. A prompt error is not enough: its
   * cause has to be found first. */
  private isStillLost(at: number, bytes: number): Promise<boolean> {
    const known = this.probes.get(at);
    if (known !== undefined) return known;
    const isSlow = this.stopwatch();
    const probe = new Promise<boolean>((resolve) => {
      this.file.read(at, new Uint8Array(bytes), (error) => {
        this.probes.delete(at);
        const isLost = error !== null && isSlow();
        if (isLost) this.lose(at, bytes);
        else this.lost.delete(at);
        resolve(isLost);
      });
    });
    this.probes.set(at, probe);
    return probe;
  }

  private stopwatch(): () => boolean {
    const { timeout } = this;
    if (timeout === null) return () => false;
    const startMs = timeout.clock.now();
    return () => timeout.clock.now() - startMs >= timeout.ms;
  }

  /** Resolves to true after the time that a reader waits. */
  private timedOut(): Promise<boolean> {
    return new Promise((resolve) => {
      this.timeout?.clock.after(this.timeout.ms, () => resolve(true));
    });
  }

  /** Whether the device works. All who ask meanwhile share one trial. */
  private isWorking(): Promise<boolean> {
    this.trial ??= this.attempt().finally(() => {
      this.trial = null;
    });
    return this.trial;
  }

  /** The device works if it accepts a write, and returns the first block of the file or the last. */
  private async attempt(): Promise<boolean> {
    const { blockBytes, file } = this;
    const readAt = (offset: number) => readFrom(file, offset, new Uint8Array(blockBytes));
    try {
      await readAt(0).catch(() => readAt(file.sizeBytes - blockBytes));
      await probeDevice(this.disk);
      return true;
    } catch {
      return false;
    }
  }
}

const wholeReads = new WeakMap<LocalDisk, Semaphore>();
const maxWholeReads = 4;

/** Limits how many whole rings or logs of one device are in memory at once. After a power cut, all its replicas are opened together. */
export function inTurnOn<Result>(disk: LocalDisk, work: () => Promise<Result>): Promise<Result> {
  return wholeReads.getOrInsertComputed(disk, () => new Semaphore(maxWholeReads)).run(work);
}

/** A block that a working device cannot read counts as zeros. */
export async function readOrZeros(
  reads: Pick<BlockReads, 'read'>,
  offset: number,
  bytes: Uint8Array,
): Promise<void> {
  try {
    await promised((done) => reads.read(offset, bytes, done, true));
  } catch (error) {
    if (!(error instanceof UnreadableError)) throw error;
    if (bytes.length <= limits.blockBytes) return void bytes.fill(0);
    const half = inBlocks(bytes.length / 2);
    await readOrZeros(reads, offset, bytes.subarray(0, half));
    await readOrZeros(reads, offset + half, bytes.subarray(half));
  }
}
