// Rehearsals on the test's own thread. A worker thread would load and optimise the simulator anew, which takes longer than
// most cases.

import { EventEmitter } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import threads from 'node:worker_threads';
import { crc32 } from 'node:zlib';
import { onTestFinished } from 'vitest';
import { inOwnTurn, settlePromises } from '../../../src/platform/promises.ts';
import { type RehearsalRequest, rehearse } from '../../../src/simulator/rehearsal/rehearse.ts';
import { play } from '../../../src/simulator/run/script.ts';

export const rehearseHere = (request: RehearsalRequest) =>
  inOwnTurn(() => play(rehearse(request, { settle: settlePromises(), crc32 })));

class StandIn extends EventEmitter {
  constructor() {
    super();
    setImmediate(() => this.emit('message', 'ready'));
  }

  postMessage(request: RehearsalRequest): void {
    rehearseHere(structuredClone(request)).then(
      (rehearsal) => this.emit('message', structuredClone(rehearsal)),
      (error: unknown) => this.emit('error', error),
    );
  }

  async terminate(): Promise<void> {}
}

/** Until the test ends, commands get a stand-in for each worker thread. */
export function withoutRehearsalWorkers(): void {
  const use = (Worker: unknown): void => {
    Object.assign(threads, { Worker });
    syncBuiltinESMExports();
  };
  const { Worker } = threads;
  onTestFinished(() => use(Worker));
  use(StandIn);
}
