import { expect, it } from 'vitest';
import { sitesOf } from '../../../test/support/sites.ts';
import { hostId, storeId } from '../../model/ids.ts';
import type { PlacementHost } from '../placement/placement.ts';
import { wantedVoters } from './wanted-voters.ts';

const GiB = 2 ** 30;
const host = (name: string, freeBytes = 50 * GiB): PlacementHost => ({
  host: hostId(name),
  store: storeId(`s-${name}`),
  kind: 'full',
  totalBytes: 100 * GiB,
  freeBytes,
});

it('has no new vote on a full device where another host has room', () => {
  const [one, full, ...others] = [host('h1'), host('h2', 0), host('h3'), host('h4')] as const;
  const voters = wantedVoters({
    policy: { failuresToTolerate: 1, stripes: 1 },
    voters: [{ host: one.host, store: one.store, joined: 0 }],
    joined: 1,
    data: [],
    preferred: new Set([full.host]),
    isReachable: () => true,
    hosts: [one, full, ...others],
    sites: sitesOf(),
  });
  expect(voters.map((voter) => voter.host)).toEqual(['h1', 'h3', 'h4']);
});

it('gives up the vote of the host that has nothing else of the VM', () => {
  const hosts = [host('h1'), host('h2'), host('h3'), host('h4')];
  const voters = wantedVoters({
    policy: { failuresToTolerate: 1, stripes: 1 },
    voters: hosts.slice(0, 3).map(({ host, store }) => ({ host, store, joined: 0 })),
    joined: 1,
    data: [],
    preferred: new Set(['h1', 'h3', 'h4'].map(hostId)),
    isReachable: () => true,
    hosts,
    sites: sitesOf({ h1: 'a', h2: 'a', h3: 'c', h4: 'b' }),
  });
  expect(voters.map((voter) => voter.host).sort()).toEqual(['h1', 'h3', 'h4']);
});

it('has its voters though the only host at another site can not take one', () => {
  const hosts = [host('h1'), host('h2'), host('h3')];
  const voters = wantedVoters({
    policy: { failuresToTolerate: 1, stripes: 1 },
    voters: [{ host: hostId('h1'), store: storeId('s-h1'), joined: 0 }],
    joined: 1,
    data: [],
    preferred: new Set(),
    isReachable: () => true,
    hosts,
    sites: sitesOf({ h1: 'a', h2: 'a', h3: 'b', h4: 'c' }),
  });
  expect(voters).toHaveLength(3);
});
