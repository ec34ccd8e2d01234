// The parts of a disk that a live restore has not filled yet. Reads of them go to the export of the backup on this host, and
// wait while there is none. See docs/internals/protocols/live-restore.md.

import { HoldfastError, isError } from '../../model/errors.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import { NbdClient } from '../../ports/nbd/client.ts';
import type { Streams } from '../../ports/streams.ts';
import { type GapSource } from '../api/local-nbd.ts';
import type { BlockDevice, ReadDone } from '../block/block-device.ts';

const retryMs = 50;
const noBytes = new Uint8Array(0);

export type { GapSource };

/** The backup's export answers with an error only for damage. */
const errorOf = (what: string, errno: number | null): HoldfastError =>
  new HoldfastError(errno === null ? 'unreachable' : 'bad-block', `The backup's export ${what}`);

export class DiskGaps {
  readonly #clock: Clock;
  readonly #streams: Streams;
  #source: GapSource | undefined;
  #client: Promise<NbdClient> | null = null;
  #connected: NbdClient | null = null;
  #isClosed = false;

  constructor(clock: Clock, streams: Streams) {
    this.#clock = clock;
    this.#streams = streams;
  }

  /** A disk that is opened without gaps never gets any, and is used as it is. */
  over(disk: BlockDevice, source: GapSource | undefined): BlockDevice {
    this.#source = source;
    if (source === undefined) return disk;
    return {
      get sizeBytes() {
        return disk.sizeBytes;
      },
      get canUnmap() {
        return disk.canUnmap;
      },
      read: (offset, length, done) => this.#read(disk, offset, length, done),
      emptyBytes: (offset, length, done) =>
        this.#meetsGap(offset, length) ? done(0) : disk.emptyBytes(offset, length, done),
      write: (...request) => disk.write(...request),
      zero: (...request) => disk.zero(...request),
      settled: (then) => disk.settled(then),
      flush: (done) => disk.flush(done),
    };
  }

  /** Without a source, the reads that wait for the backup go to the disk. */
  set(source: GapSource | undefined): void {
    this.#source = source;
    if (source === undefined) this.#connected?.close();
  }

  close(): void {
    this.#isClosed = true;
    this.#connected?.close();
  }

  #meetsGap(offset: number, length: number): boolean {
    return (
      this.#source?.gaps.some(([start, end]) => start < offset + length && offset < end) === true
    );
  }

  #read(disk: BlockDevice, offset: number, length: number, done: ReadDone): void {
    if (!this.#meetsGap(offset, length)) return disk.read(offset, length, done);
    if (this.#isClosed) return done(new HoldfastError('stopped', 'The disk was closed'), noBytes);
    this.#client ??= this.#connect();
    const client = this.#client;
    client
      .then((it) => it.read(offset, length))
      .then(
        (bytes) => done(null, bytes),
        async (error: unknown) => {
          if (isError(error, 'bad-block')) return done(error, noBytes);
          await pause(this.#clock, retryMs);
          if (this.#client === client) this.#client = null;
          this.#read(disk, offset, length, done);
        },
      );
  }

  async #connect(): Promise<NbdClient> {
    const stream = await this.#streams.connect?.(this.#source?.socket ?? '').catch(() => undefined);
    if (stream === undefined) throw errorOf('is not there', null);
    const client = new NbdClient(stream, { exportName: '', errorOf });
    this.#connected = client;
    if (this.#isClosed || this.#source === undefined) client.close();
    return client.ready;
  }
}
