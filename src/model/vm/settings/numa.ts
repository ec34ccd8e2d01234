// A guest's own NUMA nodes: equal parts of its vCPUs and memory, which are the same on every host. `src/qemu/numa/` builds
// them, and places them on the host's nodes.

import { formatSize } from '../../quantities.ts';
import type { VmSize } from '../machine-settings.ts';
import { hugepageBytes } from './hugepages.ts';
import type { VmShape } from './setting.ts';

export const maxNumaNodes = 16;
const minNodeBytes = 32 * 2 ** 20;
const mebibyte = 2 ** 20;

export function numaProblem(count: number, vm: VmShape): string | null {
  const { cpus, memoryBytes, topology } = vm;
  if ((vm.maxCpus ?? vm.maxMemoryBytes) !== undefined)
    return 'a running guest with several NUMA nodes cannot grow, so the VM cannot have a maximum of vCPUs or memory';
  if (topology !== undefined && topology.sockets % count !== 0)
    return `each of ${count} nodes needs the same number of sockets, and the topology has ${topology.sockets}`;
  if (cpus % count !== 0)
    return `each of ${count} nodes needs the same number of vCPUs, and the VM has ${cpus}`;
  if (memoryBytes >= count * minNodeBytes) return null;
  return `each of ${count} nodes needs ${formatSize(minNodeBytes)} of memory, and the VM has ${formatSize(memoryBytes)}`;
}

/** The size of each node. It must never change: a migration's target has to arrive at the same. */
export function guestNodes({ cpus, memoryBytes }: VmSize, count = 1): VmSize[] {
  const wholeBytes = Math.ceil(memoryBytes / mebibyte) * mebibyte;
  const partBytes = Math.floor(wholeBytes / count / hugepageBytes) * hugepageBytes;
  return Array.from({ length: count }, (_, node) => ({
    cpus: cpus / count,
    memoryBytes: node < count - 1 ? partBytes : wholeBytes - node * partBytes,
  }));
}
