// Layers apart from any guest: merging those of a VM that is off, and serving a chain as one disk.

import { HoldfastError } from '../../model/errors.ts';
import { emptyLayerImage, layerObjectBytes } from '../../model/qcow2/layer-image.ts';
import { LayerGaps } from '../../model/qcow2/layer-tables.ts';
import { estimateMergeBytes } from '../../model/qcow2/merge-estimate.ts';
import { pause } from '../../ports/clock.ts';
import type {
  ChainExport,
  ChainExportRequest,
  LayerFormat,
  OfflineMerge,
  ServedObject,
} from '../../ports/hypervisor/disk-layers.ts';
import { flushLayer } from '../devices/layer-nodes.ts';
import { stepTimeoutMs } from '../qmp/block-job.ts';
import type { QmpObject } from '../qmp/qmp.ts';
import { CommitJob } from './commit-job.ts';
import { type PathExportOptions, servePath } from './path-export.ts';
import {
  exportIds,
  removeStale,
  StorageDaemon,
  type StorageDaemonOptions,
} from './storage-daemon.ts';

const pollMs = 50;
/** A flush waits while the disk is not accessible. Whoever closes the export ends that. */
const flushTimeoutMs = 24 * 60 * 60_000;

export function createLayerFormat(options: PathExportOptions): LayerFormat {
  return {
    objectBytes: layerObjectBytes,
    emptyHeader: emptyLayerImage,
    mergeBytes: estimateMergeBytes,
    gapsOf: (layer) => new LayerGaps(layer),
    grow: (chain, sizeBytes) => grow(options, chain, sizeBytes),
    merge: (request) => merge(options, request),
    serve: (request) => serve(options, request),
    servePath: (request) => servePath(options, request),
  };
}

/** QEMU flushes the new header itself. */
async function grow(
  options: StorageDaemonOptions,
  chain: readonly ServedObject[],
  size: number,
): Promise<void> {
  const tool = await StorageDaemon.start(options, { chain, isWritable: true });
  try {
    await tool
      .qmp()
      .execute('block_resize', { 'node-name': chain.at(-1)?.name, size }, stepTimeoutMs);
  } finally {
    await tool.stop(true);
  }
}

async function merge(options: StorageDaemonOptions, request: OfflineMerge): Promise<void> {
  const { clock } = options;
  const { chain, onProgress, isCancelled } = request;
  const [layer = '', below = ''] = chain.map(({ name }) => name).reverse();
  const tool = await StorageDaemon.start(options, { chain, isWritable: true, isMerged: true });
  const job = new CommitJob(() => tool.qmp(), clock);
  let isOver = false;
  const copy = async (): Promise<void> => {
    await job.start({ root: layer, layer, below });
    for (let isReady = false; !isReady; await pause(clock, pollMs)) {
      const progress = await job.progress(false);
      onProgress(progress.copiedBytes, progress.totalBytes);
      isReady = progress.isReady;
    }
    await job.complete();
  };
  const cancellation = async (): Promise<void> => {
    while (!isOver && !isCancelled()) await pause(clock, pollMs);
    throw new HoldfastError('stopped', 'The merge was cancelled');
  };
  try {
    await Promise.race([copy(), cancellation()]);
  } finally {
    isOver = true;
    await tool.stop();
  }
}

async function serve(
  options: StorageDaemonOptions,
  { chain, readOnly, socket, exportName }: ChainExportRequest,
): Promise<ChainExport> {
  const request = { chain, isWritable: !readOnly, serve: { socket, exportName } };
  const tool = await StorageDaemon.start(options, request);
  let closing: Promise<void> | null = null;
  return {
    ended: tool.exited,
    async flush() {
      if (readOnly) return;
      for (const id of exportIds)
        await tool.qmp().execute('block-export-del', { id, mode: 'hard' });
      while (((await tool.qmp().execute('query-block-exports')) as QmpObject[]).length > 0) {
        await pause(options.clock, pollMs);
      }
      const [top = '', backing] = chain.map(({ name }) => name).reverse();
      if (backing !== undefined) await flushLayer(tool.qmp(), top, backing, flushTimeoutMs);
    },
    close() {
      closing ??= tool.stop(!readOnly).then(() => removeStale(socket).catch(() => undefined));
      return closing;
    },
  };
}
