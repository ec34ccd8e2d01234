// Which hosts acknowledge a heartbeat.

import { expect, it, vi } from 'vitest';
import { type LeaseHost, LeaseWorld } from '../../../test/support/lease-world.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Store } from '../store.ts';

it('is acknowledged only by the voters of a lease, which it keeps valid', async () => {
  const world = new LeaseWorld({ seed: 1, hosts: 5 });
  await world.start(3);
  const holder = world.hosts[4] as LeaseHost;
  const store = holder.store as Store;
  await world.clock.wait(store.lock(world.vm));
  const sends = world.hosts.map(({ name, peer }) => ({
    name,
    send: vi.spyOn(peer as Peer, 'send'),
  }));
  await world.clock.run(10_000);
  const acks = sends.flatMap(({ name, send }) =>
    send.mock.calls.flatMap(([to, type]) =>
      type === 'storage.heartbeatAck' ? [`${name} to ${to}`] : [],
    ),
  );
  expect(new Set(acks)).toEqual(
    new Set(world.voters.map(({ host }) => `${host} to ${holder.name}`)),
  );
  expect(store.leaseDeadline(world.vm)).not.toBe(null);
  expect(store.reachableHosts()).toHaveLength(5);
});
