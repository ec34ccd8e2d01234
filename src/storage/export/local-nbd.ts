// Serves plain devices over NBD, and connects to exports on this host.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { Log } from '../../ports/log.ts';
import { NbdClient } from '../../ports/nbd/client.ts';
import { baseAllocation } from '../../ports/nbd/wire.ts';
import type { Streams } from '../../ports/streams.ts';
import type { DiskReader, LocalNbd, PlainDevice } from '../api/local-nbd.ts';
import type { ReadChain } from '../api/salvage.ts';
import type { BlockDevice, Extent } from '../block/block-device.ts';
import { emptyInChain, readChain } from '../overlay/chain-reads.ts';
import { Overlay } from '../overlay/overlay.ts';
import { serveNbd } from './nbd/server.ts';
import { createExportCopier } from './nbd/sparse-copy.ts';

/** The store finds the end of its data by reading it. So only the start of each stretch is probed, and a stretch that
 * begins with data is reported as data. Stretches double while data continues, and start small after a long hole. */
const probeBytes = 64 * 1024;
const maxStretchBytes = 4 * 2 ** 20;
const longHoleBytes = 256 * 1024;
const maxExtents = 1024;

export function createLocalNbd(streams: Streams, log: Log): LocalNbd {
  return {
    copy: createExportCopier(streams),
    async connect({ socket, exportName }, options) {
      const stream = await streams.connect?.(socket);
      if (stream === undefined) throw new HoldfastError('internal', 'This host has no NBD client');
      const client = new NbdClient(stream, {
        ...options,
        exportName,
        context: baseAllocation.name,
      });
      return client.ready;
    },
    overlaid,
    serve({ socket: path, exportName }, device) {
      const readOnly = device.write === undefined;
      return serveNbd({ streams, log, path, exportName, readOnly, device: adapted(device) });
    },
  };
}

function overlaid(objects: ReadChain): DiskReader {
  const deviceOf = (reader: DiskReader): BlockDevice => ({
    ...adapted(reader),
    emptyBytes: (offset, length, done) =>
      void reader.zeroBytes(offset, length).then(done, () => done(0)),
  });
  const [base] = objects.map(({ reader }) => deviceOf(reader)) as [BlockDevice];
  const overlays = objects.flatMap(({ reader, overlay }) =>
    overlay ? new Overlay(deviceOf(reader), overlay) : [],
  );
  return {
    sizeBytes: objects.at(-1)?.overlay?.diskBytes ?? base.sizeBytes,
    read: (offset, length) => readChain({ base, overlays }, { offset, length }),
    zeroBytes: (offset, length) => emptyInChain({ base, overlays }, { offset, length }),
  };
}

function adapted(device: PlainDevice): BlockDevice {
  const failure = (error: unknown) => asHoldfastError(error, 'disk-error');
  const write = async (offset: number, length: number, bytes: Uint8Array | null, fua = false) => {
    await device.write?.(offset, length, bytes);
    if (fua) await device.flush?.();
  };
  const { changes } = device;
  const firstExtent = extentFinder(device);
  return {
    sizeBytes: device.sizeBytes,
    canUnmap: false,
    read(offset, length, done) {
      device.read(offset, length).then(
        (bytes) => done(null, bytes),
        (error: unknown) => done(failure(error), new Uint8Array(0)),
      );
    },
    emptyBytes: (_offset, _length, done) => done(0),
    allocation(offset, length, done) {
      firstExtent(offset, length).then(
        (extent) => done(null, [extent]),
        (error: unknown) => done(failure(error), []),
      );
    },
    write(offset, bytes, fua, done) {
      write(offset, bytes.length, bytes, fua).then(
        () => done(null),
        (error: unknown) => done(failure(error)),
      );
    },
    zero(offset, length, _options, done) {
      write(offset, length, null).then(
        () => done(null),
        (error: unknown) => done(failure(error)),
      );
    },
    settled: (then) => then(),
    flush(done) {
      if (device.flush === undefined) return done(null);
      device.flush().then(
        () => done(null),
        (error: unknown) => done(failure(error)),
      );
    },
    ...(changes && {
      dirtyBitmap: {
        context: changes.context,
        extents: (...range) => changesIn(changes, ...range),
      },
    }),
  };
}

function extentFinder(device: PlainDevice): (offset: number, length: number) => Promise<Extent> {
  let dataBytes = 0;
  return async (offset, length) => {
    const probed = Math.min(length, probeBytes);
    if ((await device.zeroBytes(offset, probed)) < probed) {
      const stretch = Math.min(length, maxStretchBytes, Math.max(probeBytes, dataBytes));
      dataBytes += probeBytes * Math.ceil(stretch / probeBytes);
      return { length: stretch, isZero: false };
    }
    const zeros = Math.max(probed, await device.zeroBytes(offset, length));
    if (zeros >= longHoleBytes) dataBytes = 0;
    return { length: zeros, isZero: true };
  };
}

function changesIn(
  changes: NonNullable<PlainDevice['changes']>,
  offset: number,
  length: number,
  wantsOne: boolean,
) {
  const extents: Extent[] = [];
  for (let done = 0; done < length && extents.length < (wantsOne ? 1 : maxExtents);) {
    const run = changes.runAt(offset + done, length - done);
    const part = Math.min(run.length, length - done);
    extents.push({ length: part, isZero: false, isDirty: run.isSet });
    done += part;
  }
  return extents;
}
