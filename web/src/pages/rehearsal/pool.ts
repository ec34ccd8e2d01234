// Runs the cases of a rehearsal in web workers.

import { Semaphore } from '../../../../src/model/primitives/semaphore.ts';
import type { ClusterModel } from '../../../../src/schema/cluster/model.ts';
import type { PlayableCase, WorkerReply } from './simulation/recording.ts';
import { startWorker } from './simulation/start-worker.ts';

const maxWorkers = 4;

export function rehearseOne(
  model: ClusterModel,
  id: string,
  signal: AbortSignal,
): Promise<PlayableCase> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const stop = startWorker({ model, id }, (reply: WorkerReply) => {
      if (reply.kind === 'rehearsed') resolve(reply);
      if (reply.kind === 'failed') reject(new Error(reply.message));
    });
    signal.addEventListener('abort', () => {
      stop();
      reject(new Error('The rehearsal was stopped.'));
    });
  });
}

export async function rehearseAll(
  model: ClusterModel,
  ids: readonly string[],
  signal: AbortSignal,
  onDone: (one: PlayableCase) => void,
): Promise<void> {
  // The other cases go on after one has failed.
  const workers = new Semaphore(Math.min(navigator.hardwareConcurrency, maxWorkers));
  await Promise.all(
    ids.map((id) => workers.run(() => rehearseOne(model, id, signal)).then(onDone)),
  );
}
