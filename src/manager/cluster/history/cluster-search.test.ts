import { expect, it } from 'vitest';
import { HoldfastError } from '../../../model/errors.ts';
import { hostId } from '../../../model/ids.ts';
import { searchCluster } from './cluster-search.ts';
import type { HistoryNetwork } from './network.ts';

const hosts = ['h1', 'h2', 'silent'].map(hostId);
const eventsOf = (host: string, times: number[]) =>
  times.map((at) => ({ at, host, run: 'a1', sequence: at }));

/** The reply of h1 was cut for its size, and h2 has a copy from a removed host. */
const network = {
  async query(host: string) {
    if (host === 'silent') throw new HoldfastError('timeout', 'It does not answer');
    return host === 'h1'
      ? { events: eventsOf('h1', [1, 3]), end: eventsOf('h1', [3])[0], lastAt: [], problem: null }
      : { events: eventsOf('gone', [2, 9]), end: null, lastAt: [['gone', 9]], problem: null };
  },
} as unknown as HistoryNetwork;
const search = { order: 'asc', after: null, limit: 10 } as const;

it('ends a page where a host has more, and names a host that does not answer', async () => {
  expect(await searchCluster(network, hosts, search)).toMatchObject({
    events: [{ at: 1 }, { at: 2 }, { at: 3 }],
    next: '3_3_a1_h1',
    gaps: [{ host: 'silent', reason: 'unreachable', copiesOn: [] }],
  });
});

it('refuses a mistyped host, but not a removed one', async () => {
  await searchCluster(network, hosts, { ...search, hosts: ['gone'] });
  await expect(searchCluster(network, hosts, { ...search, hosts: ['h9'] })).rejects.toMatchObject({
    code: 'unknown-host',
  });
});
