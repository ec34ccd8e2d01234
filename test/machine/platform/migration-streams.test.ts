// Whose migration stream a host admits on its storage port.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { streamHost } from '../../support/guest-migration.ts';

async function threeHosts() {
  const members = new Map();
  const [source, target, other] = await Promise.all(
    ['host-1', 'host-2', 'host-3'].map((name) => streamHost(name, members)),
  );
  const arrived = [];
  const expected = target.streams.expect(source.name, (stream) => arrived.push(stream));
  const open = (from = source, endpoint = expected.endpoint) =>
    from.streams.open(target.name, endpoint);
  const change = ({ name }, fields) => members.set(name, { ...members.get(name), ...fields });
  return { members, source, target, other, arrived, expected, open, change };
}

const refused = { code: 'unreachable' };

test('only the named source is admitted, with its token, and only once', async () => {
  const { other, arrived, open } = await threeHosts();
  await expect(open(other)).rejects.toMatchObject(refused);
  await expect(open(undefined, { token: '00'.repeat(32) })).rejects.toMatchObject(refused);
  expect(arrived).toEqual([]);
  (await open()).end('memory');
  expect(String(await once(arrived[0], 'data'))).toBe('memory');
  await expect(open()).rejects.toMatchObject(refused);
});

test('a cancelled token admits nothing', async () => {
  const { expected, open } = await threeHosts();
  expected.cancel();
  await expect(open()).rejects.toMatchObject(refused);
});

test.each([{ removed: true }, { installation: 2 }])(
  'a host that has been replaced or removed neither sends nor receives (%j)',
  async (fields) => {
    for (const side of ['source', 'target']) {
      const hosts = await threeHosts();
      hosts.change(hosts[side], fields);
      await expect(hosts.open()).rejects.toMatchObject(refused);
      expect(hosts.arrived).toEqual([]);
    }
  },
);

test('the token is not sent to another host that has the address of the target', async () => {
  const { members, target, other, open, change } = await threeHosts();
  change(target, { storageAddress: members.get(other.name).storageAddress });
  await expect(open()).rejects.toThrow('is not that of host-2');
});

test('each token admits one channel, and the channels keep the order of their tokens', async () => {
  const { source, target } = await threeHosts();
  const arrived: Socket[] = [];
  const expected = target.streams.channels.expect(3, (channels) => arrived.push(...channels));
  const open = (...tokens: string[]) => source.streams.openChannels(target.name, tokens);
  await expect(open('00'.repeat(32))).rejects.toMatchObject(refused);
  const sockets = await open(...expected.tokens.toReversed());
  for (const [index, socket] of sockets.entries()) socket.end(String(index));
  const received = await Promise.all(arrived.map((socket) => once(socket, 'data')));
  expect(received.map(String)).toEqual(['2', '1', '0']);
  await expect(open(...expected.tokens)).rejects.toMatchObject(refused);

  const cancelled = target.streams.channels.expect(1, () => {});
  cancelled.cancel();
  await expect(open(...cancelled.tokens)).rejects.toMatchObject(refused);
});
