// Each simulation has its own worker, which ends with it.

import type { WorkerReply, WorkerRequest } from './recording.ts';

/** Returns a function that stops the worker. */
export function startWorker(
  request: WorkerRequest,
  onReply: (reply: WorkerReply) => void,
): () => void {
  const worker = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  const receive = (reply: WorkerReply) => {
    if (reply.kind !== 'progress') worker.terminate();
    onReply(reply);
  };
  worker.onmessage = ({ data }: MessageEvent<WorkerReply>) => receive(data);
  worker.onerror = ({ message }) =>
    receive({ kind: 'failed', message: message || 'The simulator could not be loaded.' });
  worker.postMessage(request);
  return () => worker.terminate();
}
