// Simulated layers apart from any guest. A merge is done by a process that ends with the daemon.

import { HoldfastError } from '../../../model/errors.ts';
import { overlayBytes } from '../../../model/storage/overlay-layout.ts';
import type { LayerFormat, OfflineMerge } from '../../../ports/hypervisor/disk-layers.ts';
import { blockBytes } from '../guest/disk-truth.ts';
import { NbdClient } from '../guest/nbd-client.ts';
import { numberOf } from '../guest/program.ts';
import type { Process } from '../process.ts';
import type { LocalStreams } from '../streams.ts';
import type { VirtualTime } from '../time.ts';
import { Chain, layerHeader } from './chain.ts';
import { serveChain } from './chain-export.ts';

interface Surroundings {
  readonly time: VirtualTime;
  readonly streams: LocalStreams;
  /** The blocks that anybody has used of a disk of this number. */
  usedBlocks(disk: number): number[];
}

const pollMs = 100;

export function virtualLayerFormat(surroundings: Surroundings, daemon: Process): LayerFormat {
  return {
    objectBytes: overlayBytes,
    emptyHeader: layerHeader,
    // The guests use the first blocks of a disk, all of which count as new.
    mergeBytes: async () => surroundings.usedBlocks(0).length * blockBytes,
    grow: async () => {}, // a simulated layer has the size of its object
    merge: (request) => merge(surroundings, daemon, request),
    serve(request) {
      const blocks = () => surroundings.usedBlocks(numberOf(request.chain[0]?.name ?? ''));
      return serveChain(surroundings.streams, daemon, blocks, request);
    },
  };
}

async function merge(
  surroundings: Surroundings,
  daemon: Process,
  { chain: objects, sizeBytes, onProgress, isCancelled }: OfflineMerge,
): Promise<void> {
  const { time, streams } = surroundings;
  const links = objects.map(({ name, socket }) => ({
    name,
    client: new NbdClient(time, streams, socket, daemon),
  }));
  const chain = new Chain(links, () => {});
  const blocks = surroundings
    .usedBlocks(numberOf(links[0]?.name ?? ''))
    .filter((block) => block * blockBytes < sizeBytes);
  const job: { error: number | null } = { error: null };
  chain.copyDown(links.at(-1)?.name ?? '', blocks, (error) => (job.error = error));
  do await time.pause(pollMs, daemon);
  while (job.error === null && !isCancelled());
  chain.close();
  if (job.error === null) throw new HoldfastError('stopped', 'the merge was cancelled');
  if (job.error !== 0) throw new HoldfastError('disk-error', 'the merge has failed');
  onProgress(sizeBytes, sizeBytes);
}
