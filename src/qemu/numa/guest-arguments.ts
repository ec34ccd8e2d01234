// What a guest's own NUMA nodes add to QEMU's command line. The guest sees the same nodes on every host; only the host's
// nodes that their memory prefers differ.

import { guestNodes } from '../../model/vm/settings/numa.ts';
import { optionValue } from '../devices/options.ts';
import { hugepageBackend } from '../hugepages.ts';
import type { MachineLaunch } from '../machine-launch.ts';

/** The policy `bind` would kill the guest when its home is full, although the host has memory. */
export function numaArguments(launch: MachineLaunch): string[] {
  const { settings: { numaNodes, hugepages } = {}, homeNodes = [] } = launch;
  if (numaNodes === undefined) return [];
  return guestNodes(launch, numaNodes).flatMap(({ cpus, memoryBytes: size }, node) => {
    const home = homeNodes[node] ?? null;
    const memory = {
      id: `node${node}.ram`,
      size,
      ...(home !== null && { 'host-nodes': home, policy: 'preferred' }),
    };
    const range = `${node * cpus}-${(node + 1) * cpus - 1}`;
    return [
      ...[
        '-object',
        hugepages ? hugepageBackend(memory) : optionValue('memory-backend-ram', memory),
      ],
      ...['-numa', optionValue('node', { nodeid: node, cpus: range, memdev: memory.id })],
    ];
  });
}
