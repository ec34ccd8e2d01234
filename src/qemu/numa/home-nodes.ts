// Chooses a home among the host's NUMA nodes for each node of a guest. A home is a preference: it never keeps a guest from
// starting, and each host chooses anew.

import { guestNodes } from '../../model/vm/settings/numa.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import type { HomeNodes } from '../machine-launch.ts';
import type { HostNode } from './host-nodes.ts';

export type Resident = Pick<GuestLaunch, 'memoryBytes'> & {
  readonly settings?: GuestLaunch['settings'] | undefined;
  readonly homeNodes?: HomeNodes | undefined;
};

/** By node: the memory of this kind that no guest has been promised. Memory without a home counts on all nodes alike. */
function freeBytes(
  nodes: readonly HostNode[],
  residents: readonly Resident[],
  isHuge: boolean,
): Map<number, number> {
  const free = new Map(nodes.map((it) => [it.id, isHuge ? it.hugeBytes : it.memoryBytes]));
  for (const { memoryBytes, settings, homeNodes = [null] } of residents) {
    if ((settings?.hugepages === true) !== isHuge) continue;
    for (const home of homeNodes) {
      const ids = home !== null && free.has(home) ? [home] : [...free.keys()];
      const bytes = memoryBytes / homeNodes.length / ids.length;
      for (const id of ids) free.set(id, (free.get(id) ?? 0) - bytes);
    }
  }
  return free;
}

/** Each of the guest's nodes gets the host's node that has the most free memory, if it fits there. `nearId` is the node of
 * the guest's PCI card, and comes first. Undefined if none gets a home. */
export function chooseHomeNodes(
  nodes: readonly HostNode[],
  residents: readonly Resident[],
  guest: Pick<GuestLaunch, 'cpus' | 'memoryBytes' | 'settings'>,
  nearId: number | null = null,
): HomeNodes | undefined {
  const { hugepages = false, numaNodes, maxCpus = guest.cpus } = guest.settings ?? {};
  const free = freeBytes(nodes, residents, hugepages);
  const rooms = nodes.map(({ id, cpus }) => ({ id, cpus: cpus.length, bytes: free.get(id) ?? 0 }));
  const parts = guestNodes({ cpus: maxCpus, memoryBytes: guest.memoryBytes }, numaNodes);
  const homes = parts.map(({ cpus, memoryBytes }, index) => {
    const isNear = (id: number): number => Number(index === 0 && id === nearId);
    const [room] = rooms
      .filter((it) => it.cpus >= cpus && it.bytes >= memoryBytes)
      .sort((a, b) => isNear(b.id) - isNear(a.id) || b.bytes - a.bytes);
    if (room === undefined) return null;
    room.cpus -= cpus;
    room.bytes -= memoryBytes;
    return room.id;
  });
  return homes.some((home) => home !== null) ? homes : undefined;
}
