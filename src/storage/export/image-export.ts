// Serves an open RBD image over NBD, for import, export, `disk serve` and live restores. Guests open their images themselves.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { type Clock } from '../../ports/clock.ts';
import { type ImageExport, unallocatedBytes } from '../../ports/disk-provider.ts';
import { type ExportAddress } from '../api/export-copy.ts';
import { type BaseServer, type ServedImage } from '../api/local-nbd.ts';
import { type BlockDevice, type Done, type ZeroOptions } from '../block/block-device.ts';
import { DiskGaps } from './disk-gaps.ts';
import { type NbdServer, type NbdServerOptions, serveNbd } from './nbd/server.ts';
import { ParkedDevice } from './parked-device.ts';

type ImageExportOptions = ImageExport & Omit<NbdServerOptions, 'device'>;

/** `close` disconnects the clients and waits for the writes in flight. It leaves the image open. */
export async function serveImage(
  options: ImageExportOptions,
): Promise<Pick<NbdServer, 'io' | 'close'>> {
  const device = new ImageDevice(options);
  const server = await serveNbd({ ...options, device });
  return {
    io: server.io,
    async close() {
      await server.close();
      await new Promise<void>((resolve) => device.settled(resolve));
    },
  };
}

/** For the image of a live restore, whose requests wait instead of failing. */
export async function serveBase(
  { clock, streams, log }: Pick<NbdServerOptions, 'streams' | 'log'> & { readonly clock: Clock },
  { socket: path, exportName }: ExportAddress,
  image: ServedImage,
): Promise<BaseServer> {
  const gaps = new DiskGaps(clock, streams);
  const device = new ParkedDevice(image.sizeBytes, true);
  const server = await serveNbd({ streams, log, path, exportName, device, gaps });
  let isAttached = false;
  return {
    attach(source) {
      const left = source.gaps.length === 0 ? undefined : source;
      if (isAttached) return gaps.set(left);
      isAttached = true;
      device.attach(gaps.over(new ImageDevice({ image, onError() {} }), left));
    },
    settled: () => new Promise((resolve) => device.settled(resolve)),
    activity: () => ({ requests: server.requests, inFlight: server.inFlight }),
    close: () => server.close(),
  };
}

class ImageDevice implements BlockDevice {
  readonly canUnmap = true;
  readonly sizeBytes: number;
  readonly #image: ServedImage;
  readonly #onError: (error: HoldfastError) => void;
  readonly #isForGuest: boolean;
  readonly #changes = new Set<Promise<void>>();
  /** A write that timed out may still land, after a later one. */
  #failure: HoldfastError | null = null;

  constructor({
    image,
    onError,
    isForGuest = false,
  }: Pick<ImageExport, 'onError' | 'isForGuest'> & { readonly image: ServedImage }) {
    this.#isForGuest = isForGuest;
    this.sizeBytes = image.sizeBytes;
    this.#image = image;
    this.#onError = onError;
  }

  read(offset: number, length: number, done: Parameters<BlockDevice['read']>[2]): void {
    this.#run(() => this.#image.read(offset, length)).then(
      (bytes) => done(null, bytes),
      (error: HoldfastError) => done(error, new Uint8Array(0)),
    );
  }

  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void {
    unallocatedBytes(this.#image, offset, length).then(done, () => done(0));
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    this.#change(() => this.#image.write(offset, bytes), fua, done);
  }

  zero(offset: number, length: number, { fua }: ZeroOptions, done: Done): void {
    this.#change(() => this.#image.zero(offset, length), fua, done);
  }

  settled(then: () => void): void {
    if (this.#changes.size === 0) then();
    else void Promise.all(this.#changes).then(then);
  }

  flush(done: Done): void {
    this.#run(() => this.#image.flush()).then(() => done(null), done);
  }

  #change(work: () => Promise<void>, fua: boolean, done: Done): void {
    const change: Promise<void> = this.#run(async () => {
      await work();
      if (fua) await this.#image.flush();
    })
      .then(() => done(null), done)
      .finally(() => this.#changes.delete(change));
    this.#changes.add(change);
  }

  async #run<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#failure !== null) throw this.#failure;
    try {
      return await work();
    } catch (error) {
      const isFirst = this.#failure === null;
      const failure = asHoldfastError(error, 'disk-error');
      this.#failure ??= this.#isForGuest
        ? new HoldfastError('disk-full', failure.message)
        : failure;
      if (isFirst) this.#onError(failure);
      throw this.#failure;
    }
  }
}
