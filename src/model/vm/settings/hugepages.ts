// Huge pages back a guest's memory from a pool that the host's administrator has set aside. `../../ha/footprint.ts` counts
// them, and `src/qemu/hugepages.ts` measures the pool and builds the guest's memory from it.

import { formatSize } from '../../quantities.ts';
import type { VmShape } from './setting.ts';

/** The size that every x86-64 processor has, so a guest gets the same pages on every host. */
export const hugepageBytes = 2 * 2 ** 20;

export function hugepagesProblem(_: true, { memoryBytes, maxMemoryBytes }: VmShape): string | null {
  if (maxMemoryBytes !== undefined)
    return 'memory cannot be added to a running guest that has huge pages, so the VM cannot have a maximum of memory';
  if (memoryBytes % hugepageBytes === 0) return null;
  return `the memory must be a multiple of ${formatSize(hugepageBytes)}, and is ${formatSize(memoryBytes)}`;
}
