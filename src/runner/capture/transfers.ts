// Does the work of `Transfers` on the thread that calls it.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { ScratchFiles } from '../../ports/capture/scratch-files.ts';
import type { Clock } from '../../ports/clock.ts';
import { type OpenImage, unallocatedBytes } from '../../ports/disk-provider.ts';
import type { LayerFormat } from '../../ports/hypervisor/disk-layers.ts';
import type { DiskReader, LocalNbd, PlainDevice } from '../../storage/api/local-nbd.ts';
import type {
  DiskSource,
  ImageSource,
  OpenSource,
  Preservation,
  PreserveRequest,
  ReadOnlyExport,
  Transfers,
} from '../../storage/api/transfers.ts';
import { readChain } from '../backends/chain-reader.ts';
import { ClusterSet } from '../changes/cluster-set.ts';
import { DamagedClusters } from './damaged-clusters.ts';
import { PreservedDisk } from './preserved-disk.ts';

export interface TransferPorts {
  readonly nbd: LocalNbd;
  readonly clock: Clock;
  readonly scratchFiles: ScratchFiles | undefined;
  readonly gapsOf: LayerFormat['gapsOf'];
  /** Read-only. */
  openImage(
    source: ImageSource,
  ): Promise<Pick<OpenImage, 'sizeBytes' | 'read' | 'allocated' | 'close'>>;
}

type Closable = { close(): unknown };

export function createTransfers(ports: TransferPorts): Transfers {
  return {
    open: (source) => openSource(ports, source, null),
    preserve: (request) => preserve(ports, request),
  };
}

/** What is closed together, in reverse order. What is added later is closed at once. */
class Resources {
  readonly #open: Closable[] = [];
  #isClosed = false;

  add<Resource extends Closable>(resource: Resource): Resource {
    this.#open.push(resource);
    if (this.#isClosed) void this.close();
    return resource;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const resource of this.#open.splice(0).reverse())
      await Promise.allSettled([resource.close()]);
  }
}

async function preserve(ports: TransferPorts, request: PreserveRequest): Promise<Preservation> {
  const { nbd, clock, scratchFiles } = ports;
  const { sizeBytes, onFailure } = request;
  if (scratchFiles === undefined)
    throw new HoldfastError('bad-request', 'This host cannot read a VM while it runs');
  const resources = new Resources();
  const file = resources.add(scratchFiles.create(request.devices, onFailure));
  const disk = new PreservedDisk({ sizeBytes, file, clock, onFailure });
  try {
    resources.add(await nbd.serve(request.target, disk.target));
    resources.add(await nbd.serve(request.preserved, disk.forConsumer));
  } catch (error) {
    await resources.close();
    throw error;
  }
  return {
    open: async (live) => resources.add(await openSource(ports, live, disk)),
    setReserved: async (reserved) => scratchFiles.setReserved(reserved),
    hasReceived: async (clusters) => disk.copied.includes(ClusterSet.of(clusters)),
    close: () => resources.close(),
  };
}

async function openSource(
  ports: TransferPorts,
  source: DiskSource,
  preserved: PreservedDisk | null,
): Promise<OpenSource> {
  const { nbd, clock } = ports;
  const resources = new Resources();
  const live = resources.add(await readerOf(ports, source));
  const damaged = new DamagedClusters();
  const atInstant = (): DiskReader => damaged.over(preserved?.over(live) ?? live);
  return {
    sizeBytes: live.sizeBytes,
    async keepDamaged(ranges) {
      await damaged.keep(live, ranges, clock);
      return damaged.offsets;
    },
    async serve(request) {
      resources.add(await nbd.serve(request.address, deviceOf(atInstant(), request, preserved)));
    },
    copy({ to, flush = false, onProgress, unreadable: skipping }) {
      const until = new Promise<void>((close) => resources.add({ close }));
      const unreadable = skipping && { disk: skipping.disk, ranges: skipping };
      return nbd.copy({ from: atInstant(), to, flush, onProgress, until, unreadable });
    },
    close: () => resources.close(),
  };
}

function deviceOf(
  reader: DiskReader,
  { changes, isReadOnce, onError }: ReadOnlyExport,
  preserved: PreservedDisk | null,
): PlainDevice {
  const failed = async (error: unknown): Promise<never> => {
    throw onError === undefined ? error : await onError(asHoldfastError(error, 'disk-error'));
  };
  const changed = ClusterSet.of(changes?.clusters ?? []);
  return {
    sizeBytes: reader.sizeBytes,
    async read(offset, length) {
      const bytes = await reader.read(offset, length).catch(failed);
      if (isReadOnce === true) preserved?.release(offset, length);
      return bytes;
    },
    zeroBytes: (offset, length) => reader.zeroBytes(offset, length).catch(failed),
    ...(changes && {
      changes: { context: changes.context, runAt: (...range) => changed.runAt(...range) },
    }),
  };
}

async function readerOf(ports: TransferPorts, source: DiskSource): Promise<DiskReader & Closable> {
  switch (source.kind) {
    case 'export':
      return ports.nbd.connect(source.address);
    case 'chain':
      return readChain(ports.nbd, ports, source.chain, source.address);
    case 'image': {
      const image = await ports.openImage(source);
      return {
        sizeBytes: image.sizeBytes,
        read: (offset, length) => image.read(offset, length),
        zeroBytes: (offset, length) => unallocatedBytes(image, offset, length),
        close: () => image.close(),
      };
    }
    case 'bytes':
      return {
        sizeBytes: source.bytes.length,
        read: async (offset, length) => source.bytes.slice(offset, offset + length),
        zeroBytes: async () => 0,
        close() {},
      };
  }
}
