// Whose keeper a voter listens to, and how a keeper follows its voters.

import { expect, it, vi } from 'vitest';
import { KeeperConnections } from '../../../src/platform/net/keeper-connections.ts';
import { patiently } from '../patience.ts';
import { cleanUp, credentialsOf, startHost } from './fixture.ts';

const request = { locks: [['vm', 1]], forMs: 2000 };

async function connected(member: { generation: number; removed?: true } = { generation: 1 }) {
  const heard: unknown[] = [];
  const options = { memberOf: () => member, onHoldRequest: (...it: unknown[]) => heard.push(it) };
  const voter = await startHost('h2', options);
  const keeper = new KeeperConnections(await credentialsOf('h1'));
  keeper.setRoutes([[voter.name, voter.address]]);
  cleanUp(() => keeper.setRoutes([]));
  const sendUntil = (isDone: () => boolean) =>
    vi.waitUntil(() => {
      keeper.send(request);
      return isDone();
    }, patiently);
  const untilHeard = async (): Promise<void> => {
    heard.length = 0;
    await sendUntil(() => heard.length > 0);
  };
  await untilHeard();
  return { voter, keeper, heard, options, sendUntil, untilHeard };
}

it("passes a keeper's requests on under its host's name, and opens no session", async () => {
  const { voter, heard } = await connected();
  expect([heard[0], voter.events]).toEqual([['h1', request], []]);
});

it('connects again when a voter has restarted', async () => {
  const { voter, options, heard, untilHeard } = await connected();
  await voter.stop();
  await startHost('h2', { ...options, address: voter.address });
  await untilHeard();
  expect(heard[0]).toEqual(['h1', request]);
});

it('drops what is no request, and takes the next', async () => {
  const { keeper, heard, untilHeard } = await connected();
  keeper.send({ locks: 'all' });
  await untilHeard();
  expect(heard).toEqual(heard.map(() => ['h1', request]));
});

it('stops listening to a keeper whose certificate is rotated out', async () => {
  const member = { generation: 1 };
  const { voter, heard, sendUntil } = await connected(member);
  member.generation = 2;
  heard.length = 0;
  await sendUntil(() => voter.logged.some((line) => line.includes('rotated out')));
  expect(heard).toEqual([]);
});
