// The time that the Ceph worker takes to start is not blamed on Ceph. No call reaches a worker, so nothing connects.

import { expect, onTestFinished, test } from 'vitest';
import type { Setup } from '../../../src/platform/ceph/calls.ts';
import { WorkerClient } from '../../../src/platform/ceph/worker-client.ts';
import { log } from '../../support/guests.ts';

function clientWith(prefix: readonly string[]): WorkerClient {
  const client = new WorkerClient({
    storage: 'fast',
    setup: () => ({}) as Setup,
    log,
    prefix,
    restarts: false,
  });
  onTestFinished(() => client.close());
  return client;
}

test('a call that times out before the worker has started says so', async () => {
  const client = clientWith(['sh', '-c', 'exec sleep 600']);
  let hasStarted = false;
  const started = client.started().then(() => (hasStarted = true));
  await expect(client.call('probe', [10], 10)).rejects.toThrow('the Ceph worker did not start');
  expect(hasStarted).toBe(false);
  client.close();
  await started;
});
