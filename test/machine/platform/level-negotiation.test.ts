// Hosts of different builds on a real TLS network.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { startHost, type TestHost, until } from './fixture.ts';

function introduce(a: TestHost, b: TestHost): void {
  a.transport.setPeers(new Map([[b.name, b.address]]));
  b.transport.setPeers(new Map([[a.name, a.address]]));
}

it.each([
  [7, 7, 7],
  [8, 7, 7],
  [8, 9, 8],
])('builds of level %d and %d agree on level %d', async (dialler, acceptor, common) => {
  const a = await startHost('a', { supportedLevel: dialler });
  const b = await startHost('b', { supportedLevel: acceptor });
  const seen = new Set<number>();
  for (const { transport } of [a, b]) transport.admit((_, level) => seen.add(level).size > 0);
  introduce(a, b);
  await until(() => a.events.includes('up b') && b.events.includes('up a'));
  expect([...seen]).toEqual([common]);
});

it('a host logs why it cannot reach a build below the oldest level', async () => {
  const host = await startHost('a');
  const old = createServer({ ALPNProtocols: ['holdfast-level-6'] }).listen(0, '127.0.0.1');
  onTestFinished(() => void old.close());
  await once(old, 'listening');
  const { port } = old.address() as AddressInfo;
  host.transport.setPeers(new Map([[hostId('b'), `127.0.0.1:${port}`]]));
  await until(() => host.logged.some((line) => line.includes('cannot reach b')));
  expect(host.logged.join()).toContain('its release supports other feature levels');
});

it.each([
  ['dials', 'a', 'b'],
  ['accepts', 'b', 'a'],
])('an older build that %s loses its session and gets no new one', async (_, oldName, newName) => {
  const older = await startHost(oldName, { supportedLevel: 7 });
  const newer = await startHost(newName);
  introduce(older, newer);
  await until(() => newer.events.length === 1 && older.events.length === 1);
  newer.transport.admit((_host, level) => level >= 8);
  await until(() => newer.logged.some((line) => /refused .* its build is older/.test(line)));
  expect(newer.events).toEqual([`up ${oldName}`, `down ${oldName} silent`]);
  expect(older.events.filter((event) => event.startsWith('up'))).toHaveLength(1);
});
