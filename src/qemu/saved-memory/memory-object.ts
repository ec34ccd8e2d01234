// Saved memory in its disk object: a header that describes the guest's machine, and QEMU's migration stream. The header is
// written last. QEMU never sees the object, so a guest cannot forge its header. The layout is described in
// docs/internals/protocols/saved-memory.md.

import { Duplex, Readable } from 'node:stream';
import { HoldfastError } from '../../model/errors.ts';
import { connectNbd } from '../../platform/net/nbd-socket.ts';
import type { Clock } from '../../ports/clock.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type { LoadProgress, MachineState } from '../../ports/hypervisor/migration.ts';
import type { NbdClient } from '../../ports/nbd/client.ts';
import { nbdError } from '../../ports/nbd/wire.ts';

const magic = 'HFMEM001';
const prefixBytes = magic.length + 4;
const blockBytes = 4096;
const streamOffset = 4 * 2 ** 20;
const pieceBytes = 2 ** 20;
const piecesInFlight = 4;

interface Header {
  readonly machine: MachineState;
  readonly streamBytes: number;
}

const inBlocks = (bytes: number): number => Math.ceil(bytes / blockBytes) * blockBytes;

export function openMemoryObject({ name, socket }: ServedDisk): Promise<NbdClient> {
  function errorOf(what: string, errno: number | null): HoldfastError {
    if (errno === null) return new HoldfastError('inaccessible', `the object ${name} ${what}`);
    if (errno === nbdError.enospc) return new HoldfastError('disk-full', 'a device is full');
    return new HoldfastError('disk-error', `${name} has failed (error ${errno})`);
  }
  return connectNbd(socket, { exportName: name, errorOf });
}

async function readFrom(nbd: NbdClient, offset: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length);
  await nbd.readInto(offset, bytes);
  return bytes;
}

/** Takes the stream. It is a duplex only because the streams between hosts are. */
export class SavedMemoryWriter extends Duplex {
  /** Resolves when the stream has ended, and the saved memory is complete and durable. */
  readonly saved: Promise<void>;
  readonly #nbd: NbdClient;
  readonly #machine: () => MachineState | Promise<MachineState>;
  readonly #onProgress: (streamBytes: number) => void | Promise<void>;
  readonly #writes: Promise<unknown>[] = [];
  #piece = Buffer.allocUnsafe(pieceBytes);
  #streamBytes = 0;

  /** `machine` is called when the stream has ended. */
  constructor(
    nbd: NbdClient,
    machine: () => MachineState | Promise<MachineState>,
    onProgress: (streamBytes: number) => void | Promise<void>,
  ) {
    super();
    this.#nbd = nbd;
    this.#machine = machine;
    this.#onProgress = onProgress;
    this.saved = new Promise((resolve, reject) => {
      this.once('finish', resolve).on('error', reject);
      this.once('close', () => reject(new HoldfastError('guest-failed', 'its stream has ended')));
    });
    this.saved.catch(() => undefined); // nobody waits for it after an abort
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error) => void): void {
    this.#append(chunk).then(() => done(), done);
  }

  override _final(done: (error?: Error) => void): void {
    this.#complete().then(() => done(), done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#nbd.close();
    done(error);
  }

  async #append(chunk: Buffer): Promise<void> {
    for (let at = 0; at < chunk.length;) {
      const count = chunk.copy(this.#piece, this.#streamBytes % pieceBytes, at);
      at += count;
      this.#streamBytes += count;
      if (this.#streamBytes % pieceBytes === 0) await this.#writePiece(pieceBytes);
    }
  }

  async #writePiece(bytes: number): Promise<void> {
    const offset = streamOffset + this.#streamBytes - bytes;
    if (offset + pieceBytes > this.#nbd.sizeBytes) {
      throw new HoldfastError('guest-failed', "the guest's state is larger than its object");
    }
    const piece = this.#piece.fill(0, bytes).subarray(0, inBlocks(bytes));
    const written = Promise.all([
      this.#nbd.write(offset, piece),
      this.#onProgress(this.#streamBytes),
    ]);
    written.catch(() => undefined); // it is awaited later
    this.#writes.push(written);
    this.#piece = Buffer.allocUnsafe(pieceBytes);
    if (this.#writes.length >= piecesInFlight) await this.#writes.shift();
  }

  async #complete(): Promise<void> {
    const rest = this.#streamBytes % pieceBytes;
    if (rest > 0) await this.#writePiece(rest);
    await Promise.all(this.#writes);
    const header: Header = { machine: await this.#machine(), streamBytes: this.#streamBytes };
    const json = Buffer.from(JSON.stringify(header));
    const block = Buffer.alloc(inBlocks(prefixBytes + json.length));
    if (block.length > streamOffset) throw new HoldfastError('internal', 'its header is too large');
    block.write(magic);
    block.writeUInt32BE(json.length, magic.length);
    json.copy(block, prefixBytes);
    await this.#nbd.write(0, block);
    await this.#nbd.flush();
  }
}

export class SavedMemoryReader {
  readonly machine: MachineState;
  readonly #nbd: NbdClient;
  readonly #streamBytes: number;
  #loadedBytes = 0;

  private constructor(nbd: NbdClient, { machine, streamBytes }: Header) {
    this.#nbd = nbd;
    this.machine = machine;
    this.#streamBytes = streamBytes;
  }

  static async open(
    object: ServedDisk,
    clock: Clock,
    timeoutMs: number,
  ): Promise<SavedMemoryReader> {
    const nbd = await openMemoryObject(object);
    const timer = clock.after(timeoutMs, () => nbd.close());
    try {
      const first = await readFrom(nbd, 0, blockBytes);
      const end = prefixBytes + first.readUInt32BE(magic.length);
      if (first.toString('latin1', 0, magic.length) !== magic || end > streamOffset) {
        throw new HoldfastError('guest-failed', `${object.name} has no known checkpoint format`);
      }
      const json = (await readFrom(nbd, 0, inBlocks(end))).toString('utf8', prefixBytes, end);
      return new SavedMemoryReader(nbd, JSON.parse(json) as Header);
    } catch (error) {
      nbd.close();
      throw error;
    } finally {
      timer.cancel();
    }
  }

  progress(): LoadProgress {
    return { loadedBytes: this.#loadedBytes, totalBytes: this.#streamBytes };
  }

  /** May be called once. Closing the stream closes the object. */
  stream(): Readable {
    return Readable.from(this.#pieces(), { objectMode: false }).once('close', () => this.close());
  }

  close(): void {
    this.#nbd.close();
  }

  async *#pieces(): AsyncGenerator<Buffer> {
    const reads: Promise<Buffer>[] = [];
    for (let asked = 0; this.#loadedBytes < this.#streamBytes;) {
      for (; asked < this.#streamBytes && reads.length < piecesInFlight; asked += pieceBytes) {
        const length = inBlocks(Math.min(pieceBytes, this.#streamBytes - asked));
        const read = readFrom(this.#nbd, streamOffset + asked, length);
        read.catch(() => undefined); // it is awaited in its turn
        reads.push(read);
      }
      const piece = await (reads.shift() as Promise<Buffer>);
      const used = piece.subarray(0, this.#streamBytes - this.#loadedBytes);
      this.#loadedBytes += used.length;
      yield used;
    }
  }
}
