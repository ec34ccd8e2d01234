// The program of a worker thread: gives the core's worker this machine's ports. scripts/bundle.mjs makes one file of it.

import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { createClock } from '../../platform/clock.ts';
import { openSharedDevice } from '../../platform/disk/disk.ts';
import { shareThreadPool } from '../../platform/linux/call-limiter.ts';
import type { LogLevel } from '../../platform/log.ts';
import { TlsDataNetwork } from '../../platform/net/data/data-network.ts';
import { createStreams } from '../../platform/net/streams.ts';
import type { Log } from '../../ports/log.ts';
import { noProbe } from '../../ports/probe.ts';
import { Calls } from '../../storage/workers/calls.ts';
import { runWorker } from '../../storage/workers/worker/worker.ts';
import {
  channelOn,
  type MainProcedures,
  type ThreadData,
  type ThreadPorts,
  type ThreadProcedures,
} from './thread-calls.ts';

const { index, count, loggedLevels, idleTimeoutMs } = workerData as ThreadData;
const parent = parentPort as MessagePort;
parent.once('message', run);
parent.postMessage('loaded');

function run({ core, platform }: ThreadPorts): void {
  const main = new Calls<MainProcedures>(channelOn(platform));
  const clock = createClock();

  function logOf(rooms: readonly string[]): Log {
    const at = (level: LogLevel): Log['info'] =>
      loggedLevels.includes(level)
        ? (message, fields) => main.notify('log', level, rooms, message, fields)
        : () => {};
    return {
      debug: at('debug'),
      info: at('info'),
      warn: at('warn'),
      error: at('error'),
      child: (room) => logOf([...rooms, room]),
    };
  }

  const network = new TlsDataNetwork({
    clock,
    idleTimeoutMs,
    log: logOf(['transport']),
    credentials: () => main.call('credentials'),
    peer: (host) => main.call('peer', host),
  });
  main.serve<ThreadProcedures>({
    accept: (descriptor) => network.accept(index, descriptor),
    closeRevoked: () => network.closeRevoked(),
    // The thread then ends by itself, when no call on a device is left. To terminate it would abandon these.
    stop() {
      network.stop();
      clock.stop();
      core.close();
      platform.unref();
    },
  });
  shareThreadPool(count);
  runWorker({
    clock,
    network,
    log: logOf([]),
    probe: noProbe,
    busyMs: () => performance.eventLoopUtilization().active,
    channel: channelOn(core),
    streams: createStreams(),
    openDevice(shared) {
      const disk = openSharedDevice(shared);
      return { disk, close: () => disk.close() };
    },
  });
}
