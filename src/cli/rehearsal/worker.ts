// The worker thread that rehearses cases, one at a time.

import { constants, setPriority } from 'node:os';
import { parentPort } from 'node:worker_threads';
import { crc32 } from 'node:zlib';
import { settlePromises } from '../../platform/promises.ts';
import { type RehearsalRequest, rehearse } from '../../simulator/rehearsal/rehearse.ts';
import { play } from '../../simulator/run/script.ts';

const engine = { settle: settlePromises(), crc32 };

// The machine may be a host, whose daemon and guests come first. On Linux this affects only this thread.
setPriority(constants.priority.PRIORITY_LOW);

parentPort?.on('message', (request: RehearsalRequest) => {
  setImmediate(() => parentPort?.postMessage(play(rehearse(request, engine))));
});
parentPort?.postMessage('ready');
