// The program of a transfer thread. scripts/bundle.mjs makes one file of it.

import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { LayerGaps } from '../../model/qcow2/layer-tables.ts';
import { createScratchFiles } from '../../platform/capture/scratch-files.ts';
import type { ScratchLayout } from '../../platform/capture/scratch-space.ts';
import { Ceph } from '../../platform/ceph/provider.ts';
import { createClock } from '../../platform/clock.ts';
import { createStreams } from '../../platform/net/streams.ts';
import type { Log } from '../../ports/log.ts';
import { createMemoryTransfers } from '../../qemu/saved-memory/memory-transfers.ts';
import { createTransfers, type TransferPorts } from '../../runner/capture/transfers.ts';
import { createLocalNbd } from '../../storage/export/local-nbd.ts';
import { Link } from './remote-objects.ts';
import type { TransferLogLine } from './thread-calls.ts';

const parent = parentPort as MessagePort;
const clock = createClock();
const tell = (...line: TransferLogLine): void => parent.postMessage(line);
const log: Log = {
  debug() {},
  info: (message, fields) => tell('info', message, fields),
  warn: (message, fields) => tell('warn', message, fields),
  error: (message, fields) => tell('error', message, fields),
  child: () => log,
};

const openImage: TransferPorts['openImage'] = async ({ access, image }) => {
  const provider = new Ceph({ log }).connect({ ...access, key: () => access.key });
  return provider.open(image, { readOnly: true });
};

const transfers = {
  ...createTransfers({
    clock,
    openImage,
    nbd: createLocalNbd(createStreams(), log),
    scratchFiles: createScratchFiles(workerData as ScratchLayout),
    gapsOf: (layer) => new LayerGaps(layer),
  }),
  ...createMemoryTransfers(clock),
};

// Null: no more transfers will come. The thread then ends by itself, when no call on a device is left.
parent.on('message', (port: MessagePort | null) => {
  if (port !== null) {
    new Link(port, (name: keyof typeof transfers, request: never) => transfers[name](request));
    return;
  }
  clock.stop();
  parent.unref();
});
