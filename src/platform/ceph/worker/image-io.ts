// Reads and writes one open image, for import, export, snapshots and flattening.

import { HoldfastError } from '../../../model/errors.ts';
import { type Extent, monotonicMs } from '../calls.ts';
import type { Connection } from './connection.ts';
import { errno, must } from './errors.ts';
import { features, hasFeature, hasParent, openImage, sizeOf } from './images.ts';
import { type Handle, libraries, withProgress } from './library.ts';
import { rollBack } from './object-map.ts';
import { until } from './waiting.ts';

/** A flatten that this client runs itself ends within this time once it is cancelled. One that a guest runs goes on. */
const cancelMs = 5000;

type ImageCall =
  | ('read' | 'write' | 'zero' | 'flush' | 'extents')
  | ('resize' | 'createSnapshot' | 'flatten' | 'updateFeatures');

export class ImageIo {
  readonly sizeBytes: number;
  /** Between 0 and 1: how far the last `flatten` has come. */
  flattened = 0;
  readonly #connection: Connection;
  readonly #image: Handle;
  readonly #name: string;
  readonly #running = new Set<Promise<unknown>>();
  #flattening: Promise<unknown> | null = null;
  #isClosed = false;

  private constructor(connection: Connection, image: Handle, name: string, sizeBytes: number) {
    this.#connection = connection;
    this.#image = image;
    this.#name = name;
    this.sizeBytes = sizeBytes;
  }

  static async open(
    connection: Connection,
    name: string,
    readOnly: boolean,
    snapshot: string | null,
  ): Promise<ImageIo> {
    const image = await openImage(connection, name, readOnly, snapshot);
    return new ImageIo(connection, image, name, await sizeOf(image));
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    this.#assertInside(offset, length);
    const data = Buffer.alloc(length);
    await this.#call('read', 'read', offset, length, data);
    return data;
  }

  async write(offset: number, data: Uint8Array): Promise<void> {
    this.#assertInside(offset, data.length);
    await this.#call('write', 'write', offset, data.length, data);
  }

  async zero(offset: number, length: number): Promise<void> {
    this.#assertInside(offset, length);
    // The result is the length, as an `int`.
    for (let done = 0; done < length; done += 2 ** 30) {
      await this.#call('zero', 'write', offset + done, Math.min(2 ** 30, length - done), 0, 0);
    }
  }

  flush(): Promise<void> {
    return this.#call('flush', 'flush');
  }

  async grow(sizeBytes: number): Promise<void> {
    if (sizeBytes < (await sizeOf(this.#image))) {
      throw new HoldfastError('bad-request', `image ${this.#name} cannot shrink`);
    }
    // A guest that owns the exclusive lock carries the request out, perhaps after this client is fenced.
    await withProgress(
      () => 0,
      (ignore) => this.#call('resize', 'resize', sizeBytes, false, ignore, null),
    );
  }

  createSnapshot(name: string): Promise<void> {
    return this.#call('createSnapshot', `create snapshot ${name} of`, name);
  }

  rollBack(snapshot: string): Promise<void> {
    return this.#run(() => rollBack(this.#connection, this.#name, this.#image, snapshot));
  }

  /** With `deep-flatten`, the image's snapshots would lose the parent too, and Ceph would delete the parent's snapshot. But librbd
   * never refreshes a snapshot that it has open, for a backup or below a clone, and would go on to read the parent's newer data. */
  async flatten(): Promise<void> {
    if (!(await this.#run(() => hasParent(this.#image)))) return;
    if (await this.#run(() => hasFeature(this.#image, features.deepFlatten)))
      await this.#call('updateFeatures', 'turn off deep-flatten in', features.deepFlatten, 0);
    const onProgress = (done: number, total: number): number => {
      this.flattened = total === 0 ? 0 : done / total;
      return this.#isClosed ? -errno.ECANCELED : 0;
    };
    const call = withProgress(onProgress, (report) =>
      this.#call('flatten', 'flatten', report, null),
    );
    this.#flattening = call.catch(() => undefined).then(() => (this.#flattening = null));
    await call;
  }

  /** In units of whole objects. */
  async allocated(offset: number, length: number): Promise<Extent[]> {
    this.#assertInside(offset, length);
    const found: { start: number; end: number }[] = [];
    const onExtent = (start: number, bytes: number, exists: number): number => {
      const end = Math.min(start + bytes, offset + length);
      if (exists !== 0) found.push({ start: Math.max(start, offset), end });
      return 0;
    };
    await this.#call('extents', 'read', null, offset, length, 1, 1, onExtent, null);
    const merged: Extent[] = [];
    for (const { start, end } of found.sort((a, b) => a.start - b.start)) {
      const last = merged.at(-1);
      if (last !== undefined && start <= last.offset + last.length) {
        last.length = Math.max(last.length, end - last.offset);
      } else if (start < end) merged.push({ offset: start, length: end - start });
    }
    return merged;
  }

  /** librbd flushes, and releases the lock and the watch. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#flattening !== null) await until(monotonicMs() + cancelMs, this.#flattening);
    if (this.#flattening !== null) {
      throw new HoldfastError('timeout', `image ${this.#name} is still being flattened`);
    }
    await Promise.allSettled(this.#running);
    must(await libraries().rbd.close(this.#image), `close image ${this.#name}`);
  }

  /** librbd would shorten the request without saying so. */
  #assertInside(offset: number, length: number): void {
    if (offset >= 0 && length >= 0 && offset + length <= this.sizeBytes) return;
    const text = `${length} bytes at ${offset} are outside of image ${this.#name}`;
    throw new HoldfastError('bad-request', text);
  }

  async #call(name: ImageCall, verb: string, ...args: unknown[]): Promise<void> {
    const result = await this.#run(() => libraries().rbd[name](this.#image, ...args));
    must(result, `${verb} image ${this.#name}`);
  }

  /** Keeps the image open while `work` runs. */
  async #run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new HoldfastError('stopped', `image ${this.#name} is closed`);
    const call = work();
    this.#running.add(call);
    return await call.finally(() => this.#running.delete(call));
  }
}
