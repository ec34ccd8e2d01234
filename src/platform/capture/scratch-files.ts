// Scratch files on the host's devices. The clusters of one disk may be in several folders, each in a sparse file without a name,
// so a crash leaves nothing. They are encrypted and authenticated with a key that exists only in memory.

import { createCipheriv, createDecipheriv, generateKeySync, randomBytes } from 'node:crypto';
import { constants, type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { clusterBytes } from '../../ports/capture/copy-before-write.ts';
import type { ScratchFile, ScratchFiles } from '../../ports/capture/scratch-files.ts';
import { punchHole } from '../linux/fallocate.ts';
import { within } from '../time-limit.ts';
import { type Place, type ScratchLayout, ScratchSpace } from './scratch-space.ts';

const cipher = 'aes-256-gcm';
const tagBytes = 16;
/** A cluster and its tag, in whole blocks, so that a hole frees all of it. */
const slotBytes = clusterBytes + 4096;
/** ext4 limits a file to 16 TiB. */
const clustersPerFile = 2 ** 26;
const clustersPerPage = 1024;
/** After this time a write is also tried in another folder. */
const patienceMs = 1000;
const watchEveryMs = 1000;
/** O_TMPFILE. */
const unnamed = 0o20000000 | constants.O_DIRECTORY;

export function createScratchFiles(layout: ScratchLayout): ScratchFiles {
  const space = new ScratchSpace(layout);
  return {
    create: (devices, onShortage) => new SpreadFile(space, devices, onShortage),
    setReserved: (reserved) => space.setReserved(reserved),
  };
}

/** What a scratch file has in one place. */
interface Part {
  readonly place: Place;
  /** Keyed by the number of the file. */
  readonly files: Map<number, Promise<FileHandle>>;
  takenBytes: number;
}

class SpreadFile implements ScratchFile {
  readonly #space: ScratchSpace;
  readonly #isAllowed: (place: Place) => boolean;
  readonly #key = generateKeySync('aes', { length: 256 });
  readonly #parts: Part[] = [];
  /** For each cluster, its index in `#parts` plus one; 0: it is not stored. */
  readonly #pages = new Map<number, { readonly parts: Uint8Array; count: number }>();
  /** The clusters whose space is yet to be freed, in each part. */
  readonly #discarded = new Map<Part, number[]>();
  readonly #watch: NodeJS.Timeout;
  #punching: Promise<void> | null = null;
  #isClosed = false;

  constructor(
    space: ScratchSpace,
    devices: readonly string[],
    onShortage: (error: HoldfastError) => void,
  ) {
    this.#space = space;
    this.#isAllowed = ({ device }) => device === null || devices.includes(device);
    const watch = async (): Promise<void> => {
      if (this.#pages.size > 0) await space.measure();
      const part = this.#parts.find((one) => one.takenBytes > 0 && space.isNeededBack(one.place));
      if (part === undefined) return;
      onShortage(
        new HoldfastError('disk-full', `other data needs the room in ${part.place.folder}`),
      );
    };
    this.#watch = setInterval(() => void watch(), watchEveryMs).unref();
    void space.measure();
  }

  async write(offset: number, bytes: Uint8Array): Promise<void> {
    const cluster = offset / clusterBytes;
    const sealing = createCipheriv(cipher, this.#key, nonceOf(cluster));
    const sealed = Buffer.concat([sealing.update(bytes), sealing.final(), sealing.getAuthTag()]);
    const part = await this.#writeSomewhere(cluster, sealed, []);
    const number = Math.floor(cluster / clustersPerPage);
    const page = this.#pages.get(number) ?? { parts: new Uint8Array(clustersPerPage), count: 0 };
    this.#pages.set(number, page);
    page.parts[cluster % clustersPerPage] = this.#parts.indexOf(part) + 1;
    page.count += 1;
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    const cluster = offset / clusterBytes;
    const part = this.#partWith(cluster);
    if (part === undefined) throw new HoldfastError('internal', `byte ${offset} was not preserved`);
    const sealed = Buffer.alloc(length + tagBytes);
    const handle = await this.#fileOf(part, cluster);
    await part.place.calls.runAsync(() => handle.read(sealed, 0, sealed.length, slotOf(cluster)));
    const opening = createDecipheriv(cipher, this.#key, nonceOf(cluster));
    const bytes = opening.setAuthTag(sealed.subarray(length)).update(sealed.subarray(0, length));
    try {
      opening.final();
    } catch {
      throw new HoldfastError(
        'disk-error',
        `what was preserved in ${part.place.folder} is damaged`,
      );
    }
    return bytes;
  }

  discard(offset: number): void {
    const cluster = offset / clusterBytes;
    const number = Math.floor(cluster / clustersPerPage);
    const [page, part] = [this.#pages.get(number), this.#partWith(cluster)];
    if (page === undefined || part === undefined) return;
    page.parts[cluster % clustersPerPage] = 0;
    page.count -= 1;
    if (page.count === 0) this.#pages.delete(number);
    this.#discarded.getOrInsert(part, []).push(cluster);
    // Later, so that neighbours are freed together.
    this.#punching ??= Promise.resolve().then(() => this.#punchAll());
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#watch);
    const closing = this.#parts.map(async (part) => {
      part.place.takenBytes -= part.takenBytes;
      part.takenBytes = 0;
      // A hole must not be punched through a descriptor that has been reused.
      await this.#punching;
      await Promise.allSettled([...part.files.values()].map(async (file) => (await file).close()));
    });
    await within(patienceMs, Promise.all(closing), new Error('late')).catch(() => undefined);
  }

  /** Moves on to the next place after a failure, or if the write is slow. */
  async #writeSomewhere(cluster: number, sealed: Buffer, tried: readonly Place[]): Promise<Part> {
    const place = await this.#space.take(
      slotBytes,
      (one) => this.#isAllowed(one) && !tried.includes(one),
    );
    if (place === null) throw this.#space.refusal(this.#isAllowed);
    if (this.#isClosed) {
      place.takenBytes -= slotBytes;
      throw new HoldfastError('stopped', 'the scratch file is closed');
    }
    const part = this.#partIn(place);
    part.takenBytes += slotBytes;
    const written = this.#writeTo(part, cluster, sealed).then(() => part);
    const late = new Error('late');
    return within(patienceMs, written, late).catch(async (error: unknown) => {
      const elsewhere = this.#writeSomewhere(cluster, sealed, [...tried, place]);
      if (error !== late) return elsewhere;
      place.waitFor(written);
      return Promise.any([written, elsewhere]).catch(() => elsewhere);
    });
  }

  async #writeTo(part: Part, cluster: number, sealed: Buffer): Promise<void> {
    try {
      const handle = await this.#fileOf(part, cluster);
      const { bytesWritten } = await part.place.calls.runAsync(() =>
        handle.write(sealed, 0, sealed.length, slotOf(cluster)),
      );
      if (bytesWritten < sealed.length) throw new Error('a write was cut short');
    } catch (error) {
      if (!this.#isClosed) part.place.failed(error);
      throw error;
    }
  }

  #partIn(place: Place): Part {
    const known = this.#parts.find((part) => part.place === place);
    if (known !== undefined) return known;
    const part = { place, files: new Map<number, Promise<FileHandle>>(), takenBytes: 0 };
    this.#parts.push(part);
    return part;
  }

  #partWith(cluster: number): Part | undefined {
    const page = this.#pages.get(Math.floor(cluster / clustersPerPage));
    return this.#parts[(page?.parts[cluster % clustersPerPage] ?? 0) - 1];
  }

  #fileOf({ place, files }: Part, cluster: number): Promise<FileHandle> {
    const number = Math.floor(cluster / clustersPerFile);
    let file = files.get(number);
    if (file === undefined) {
      file = createUnnamed(place.folder);
      files.set(number, file);
      file.catch(() => files.delete(number));
    }
    return file;
  }

  /** Never rejects. A file system without holes keeps the space until the file is closed. */
  async #punchAll(): Promise<void> {
    for (const [part, clusters] of this.#discarded) {
      this.#discarded.delete(part);
      for (let at = 0; at < clusters.length && !this.#isClosed;) {
        const first = clusters[at] as number;
        let count = 1;
        while (clusters[at + count] === first + count && slotOf(first + count) > 0) count += 1;
        at += count;
        const { fd } = await this.#fileOf(part, first);
        const outcome = await new Promise((done) =>
          punchHole(fd, slotOf(first), count * slotBytes, done),
        );
        if (outcome !== 'punched' || this.#isClosed) continue;
        part.takenBytes -= count * slotBytes;
        part.place.takenBytes -= count * slotBytes;
      }
    }
    this.#punching = null;
  }
}

const slotOf = (cluster: number): number => (cluster % clustersPerFile) * slotBytes;

/** Each cluster is encrypted once, so its number never repeats under one key. */
function nonceOf(cluster: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(cluster, 0, 6);
  return nonce;
}

/** Some file systems, such as NFS, cannot create a file without a name. */
async function createUnnamed(folder: string): Promise<FileHandle> {
  const direct = await open(folder, unnamed | constants.O_RDWR, 0o600).catch(() => null);
  if (direct !== null) return direct;
  const path = join(folder, `.scratch-${randomBytes(8).toString('hex')}`);
  const handle = await open(path, 'wx+', 0o600);
  await unlink(path).catch(async (error: unknown) => {
    await handle.close();
    throw error;
  });
  return handle;
}
