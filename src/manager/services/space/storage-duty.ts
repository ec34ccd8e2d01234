// Chooses the one host that looks after the space of a Ceph storage.

import type { HostReply } from '../../../schema/cluster/cluster.ts';

/** The first host that can read the storage. A full pool can still be read. */
export function firstHostFor(storage: string, hosts: readonly HostReply[]): string | undefined {
  return hosts.find(({ state, capabilities }) => {
    const problem = capabilities?.storages?.[storage]?.problem;
    const isUp = state !== 'hostDown' && state !== 'unknown';
    return isUp && (problem === null || problem?.kind === 'full');
  })?.name;
}
