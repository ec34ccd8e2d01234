// The web worker that runs one scenario.

import { record } from './record.ts';
import type { WorkerReply } from './recording.ts';

const reply = (message: WorkerReply) => postMessage(message);

// A message is a new task, so all promise reactions run before it. Unlike a timer, it has no minimum delay.
const { port1, port2 } = new MessageChannel();
function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    port1.onmessage = () => resolve();
    port2.postMessage(null);
  });
}

addEventListener('message', ({ data }: MessageEvent<string>) => {
  let percent = 0;
  const onProgress = (share: number) => {
    if (share * 100 < percent + 1) return;
    percent = share * 100;
    reply({ kind: 'progress', share });
  };
  record(data, nextTurn, onProgress).then(
    (recording) => reply({ kind: 'done', recording }),
    (error: unknown) => {
      reply({ kind: 'failed', message: error instanceof Error ? error.message : String(error) });
    },
  );
});
