// Which requests wait for a daemon that has just started. What it waits for is in test/virtual/cluster/size/.

import { expect, it } from 'vitest';
import { served } from '../served-cluster.ts';

it('holds back the requests about VMs, and tells of its hosts at once', async () => {
  const { manager, send } = await served();
  const { promise, resolve } = Promise.withResolvers<void>();
  manager.isStarting = () => true;
  manager.hasLearnedVms = () => promise;
  const answered: string[] = [];
  const ask = async (route: string) => void (await send(route), answered.push(route));
  const waiting = ['GET /v1/vms', 'GET /v1/vms/web', 'DELETE /v1/vms/web'].map(ask);
  await ask('GET /v1/hosts');
  await ask('GET /v1/cluster');
  expect(answered).toEqual(['GET /v1/hosts', 'GET /v1/cluster']);
  resolve();
  await Promise.all(waiting);
});
