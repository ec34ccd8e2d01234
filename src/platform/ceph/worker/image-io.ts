// Reads and writes one open image, for import, export and snapshots.

import { HoldfastError } from '../../../model/errors.ts';
import type { Extent } from '../calls.ts';
import type { Connection } from './connection.ts';
import { must } from './errors.ts';
import { openImage, sizeOf } from './images.ts';
import { type Handle, libraries } from './library.ts';

export class ImageIo {
  readonly sizeBytes: number;
  readonly #image: Handle;
  readonly #name: string;
  readonly #running = new Set<Promise<unknown>>();
  #isClosed = false;

  private constructor(image: Handle, name: string, sizeBytes: number) {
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
    return new ImageIo(image, name, await sizeOf(image));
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
    await this.#call('resize', 'resize', sizeBytes);
  }

  createSnapshot(name: string): Promise<void> {
    return this.#call('createSnapshot', `create snapshot ${name} of`, name);
  }

  rollBack(snapshot: string): Promise<void> {
    return this.#call('rollBack', `restore snapshot ${snapshot} of`, snapshot);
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
    await Promise.allSettled(this.#running);
    must(await libraries().rbd.close(this.#image), `close image ${this.#name}`);
  }

  /** librbd would shorten the request without saying so. */
  #assertInside(offset: number, length: number): void {
    if (offset >= 0 && length >= 0 && offset + length <= this.sizeBytes) return;
    const text = `${length} bytes at ${offset} are outside of image ${this.#name}`;
    throw new HoldfastError('bad-request', text);
  }

  async #call(
    name:
      | 'read'
      | 'write'
      | 'zero'
      | 'flush'
      | 'extents'
      | 'resize'
      | 'createSnapshot'
      | 'rollBack',
    verb: string,
    ...args: unknown[]
  ): Promise<void> {
    if (this.#isClosed) throw new HoldfastError('stopped', `image ${this.#name} is closed`);
    const call = libraries().rbd[name](this.#image, ...args);
    this.#running.add(call);
    must(await call.finally(() => this.#running.delete(call)), `${verb} image ${this.#name}`);
  }
}
