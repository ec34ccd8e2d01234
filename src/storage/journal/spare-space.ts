// Reserved space for the journal. Guests' thin disks may fill the journal's device to the last byte. Then no record
// could be changed any more: no VM could be started, taken over or powered off, and none removed to free space. So the
// journal keeps ballast files and truncates them when it runs out of space. Files that it no longer needs become
// ballast, because guests that wait for space would take it otherwise. The ballast is refilled once there is space.

import { Mutex } from '../../model/primitives/mutex.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import { DiskError, type DiskFile, type LocalDisk } from '../../ports/disk.ts';
import { syncFile, writeTo } from '../../ports/disk-calls.ts';
import { fromDisk } from './disk-errors.ts';

/** Size of each file that is made for this. On a file system that writes nothing in its old place (Btrfs), only a whole
 * file gives space back. */
const fileBytes = 256 * 1024;

export class SpareSpace {
  readonly #disk: LocalDisk;
  readonly #name: string;
  readonly #clock: Clock;
  readonly #wholeBytes: number;
  readonly #fillAfterMs: number;
  readonly #names: Set<string>;
  /** Ensures that only one thing is done to the files at a time. */
  readonly #steps = new Mutex();
  #timer: Timer | null = null;
  #isStopped = false;

  /** `names`: files in the journal's folder, some of which are spare space. */
  constructor(options: {
    readonly disk: LocalDisk;
    readonly name: string;
    readonly clock: Clock;
    readonly wholeBytes: number;
    readonly fillAfterMs: number;
    readonly names: readonly string[];
  }) {
    const { name, wholeBytes } = options;
    this.#disk = options.disk;
    this.#name = name;
    this.#clock = options.clock;
    this.#wholeBytes = wholeBytes;
    this.#fillAfterMs = options.fillAfterMs;
    this.#names = new Set(
      options.names.filter((one) => one === name || one.startsWith(`${name}.`)),
    );
  }

  /** From now on the spare space is filled up when the device has space. */
  start(): void {
    if (this.#wholeBytes > 0) this.#fillLater();
  }

  /** Whether there may be any spare space. */
  get isThere(): boolean {
    return this.#names.size > 0;
  }

  /** Gives this much back to the device, and no more, because guests that wait for space take what the journal leaves.
   * Returns false if nothing is left. */
  async give(bytes: number): Promise<boolean> {
    this.#fillLater();
    return this.#steps.run(() => this.#shorten(bytes)).catch(() => false);
  }

  /** Runs an action that needs space on the device. Whenever the device is full, it gives back `bytes` and runs the
   * action again. */
  async withSpace<T>(bytes: number, action: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await action();
      } catch (error) {
        if (!isFull(error) || !(await this.give(bytes))) throw error;
      }
    }
  }

  /** Takes over a file that the journal no longer needs. As much of it is kept as spare space is lacking. */
  async take(name: string): Promise<void> {
    await this.#steps.run(async () => {
      const lackingBytes = this.#wholeBytes - (await this.#size());
      if (lackingBytes <= 0) return this.#disk.remove(name);
      const own = this.#newName();
      await this.#disk.rename(name, own);
      this.#names.add(own);
      await this.#with(own, async (file) => {
        if (file.sizeBytes > lackingBytes) await file.resize(lackingBytes);
      });
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#steps.idle();
  }

  #fillLater(): void {
    if (this.#isStopped) return;
    this.#timer?.cancel();
    this.#timer = this.#clock.after(this.#fillAfterMs, () => {
      this.#steps.run(() => this.#fill()).catch(() => this.#fillLater());
    });
  }

  #newName(): string {
    let number = 1;
    while (this.#names.has(`${this.#name}.${number}`)) number += 1;
    return `${this.#name}.${number}`;
  }

  #with<T>(name: string, action: (file: DiskFile) => Promise<T>, create = false): Promise<T> {
    return withFile(this.#disk.open(name, { create }), action);
  }

  /** An operator who needed space may have removed a file: it counts as empty. */
  async #withOwn(name: string, action: (file: DiskFile) => Promise<number>): Promise<number> {
    try {
      return await this.#with(name, action);
    } catch (error) {
      if (!(error instanceof DiskError) || error.kind !== 'missing') throw error;
      this.#names.delete(name);
      return 0;
    }
  }

  async #size(): Promise<number> {
    let sum = 0;
    for (const name of [...this.#names])
      sum += await this.#withOwn(name, async (file) => file.sizeBytes);
    return sum;
  }

  async #shorten(bytes: number): Promise<boolean> {
    let leftBytes = bytes;
    for (const name of [...this.#names]) {
      const sizeBytes = await this.#withOwn(name, async (file) => {
        const before = file.sizeBytes;
        if (before > leftBytes) await file.resize(before - leftBytes);
        return before;
      });
      if (sizeBytes > leftBytes) return true;
      this.#names.delete(name);
      await this.#disk.remove(name);
      leftBytes -= sizeBytes;
      if (leftBytes === 0) return true;
    }
    return leftBytes < bytes;
  }

  async #fill(): Promise<void> {
    let lackingBytes = this.#wholeBytes - (await this.#size());
    while (lackingBytes > 0 && !this.#isStopped) {
      // The last free bytes are left to the journal: they may be those that were just given back to it.
      if (this.#disk.space().freeBytes < 2 * fileBytes) return this.#fillLater();
      const bytes = Math.min(fileBytes, lackingBytes);
      const own = this.#newName();
      this.#names.add(own);
      try {
        const fill = async (file: DiskFile) => {
          await writeTo(file, 0, new Uint8Array(bytes));
          await syncFile(file);
        };
        await this.#with(own, fill, true);
      } catch (error) {
        this.#names.delete(own);
        await this.#disk.remove(own);
        throw error;
      }
      lackingBytes -= bytes;
    }
  }
}

const isFull = (error: unknown): boolean => fromDisk(error, '').code === 'disk-full';
