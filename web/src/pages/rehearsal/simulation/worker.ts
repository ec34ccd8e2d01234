// The web worker that runs one scenario, or one case of a rehearsal.

import { writeScenario } from '../../../../../src/scenario/write.ts';
import { rehearse } from '../../../../../src/simulator/rehearsal/rehearse.ts';
import { playInTurns } from '../../../../../src/simulator/run/script.ts';
import type { Scene } from '../../../picture/scene.ts';
import { record } from './record.ts';
import type { WorkerReply, WorkerRequest } from './recording.ts';

const reply = (message: WorkerReply) => postMessage(message);

// A browser runs all promise reactions after each listener that it calls. A message is slow, so each has many
// listeners, and each listener is one turn. The last sends the next message.
const turnsPerMessage = 256;
const { port1, port2 } = new MessageChannel();
let resume = (): void => {};
for (let turn = 0; turn < turnsPerMessage; turn++) {
  port1.addEventListener('message', () => resume());
}
port1.addEventListener('message', () => port2.postMessage(null));
port1.start();

function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    resume = resolve;
  });
}

async function carryOut(request: WorkerRequest): Promise<WorkerReply> {
  if (typeof request !== 'string') {
    const { result, scenario } = await playInTurns(
      rehearse(request, { settle: () => {} }),
      nextTurn,
    );
    return { kind: 'rehearsed', result, text: writeScenario(scenario) };
  }
  let percent = -1;
  const onProgress = (share: number, scene: Scene) => {
    if (share * 100 < percent + 1) return;
    percent = share * 100;
    reply({ kind: 'progress', share, scene });
  };
  return { kind: 'done', recording: await record(request, nextTurn, onProgress) };
}

addEventListener('message', ({ data }: MessageEvent<WorkerRequest>) => {
  port2.postMessage(null);
  carryOut(data).then(reply, (error: unknown) => {
    reply({ kind: 'failed', message: error instanceof Error ? error.message : String(error) });
  });
});
