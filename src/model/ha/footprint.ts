// The memory that a VM takes of its host: that of its guest, and QEMU's own. Placement, admission and predictions all
// count it, so that a full host does not meet the OOM killer. It is the same on every QEMU host, as packing requires.

import { formatSize } from '../quantities.ts';
import type { VmSize } from '../vm/machine-settings.ts';

type Hypervisor = { readonly accelerator: string } | null | undefined;

const MiB = 2 ** 20;
/** The heap, video memory, firmware, buffers, the guard and swtpm. */
const fixedBytes = 128 * MiB;
/** Its thread, its state in KVM, and its queue of each virtio device. */
const perCpuBytes = 8 * MiB;
/** A page of 4 KiB has 8 bytes in the page tables of QEMU, and 8 in those of KVM. */
const pageTableShare = 1 / 256;

function isQemu(hypervisor: Hypervisor): boolean {
  return hypervisor?.accelerator === 'kvm' || hypervisor?.accelerator === 'tcg';
}

/** What stands for all of these hosts while a VM has none. */
export function hypervisorOf(hosts: readonly { readonly offer?: Hypervisor }[]): Hypervisor {
  return hosts.find(({ offer }) => isQemu(offer))?.offer;
}

export function overheadBytes({ cpus, memoryBytes }: VmSize, hypervisor: Hypervisor): number {
  if (!isQemu(hypervisor)) return 0;
  return fixedBytes + cpus * perCpuBytes + Math.ceil((memoryBytes * pageTableShare) / MiB) * MiB;
}

export function footprintBytes(vm: VmSize, hypervisor: Hypervisor): number {
  return vm.memoryBytes + overheadBytes(vm, hypervisor);
}

/** Such as `1GiB (plus 140MiB for QEMU)`. */
export function footprintText(vm: VmSize, hypervisor: Hypervisor, format = formatSize): string {
  const overhead = overheadBytes(vm, hypervisor);
  return format(vm.memoryBytes) + (overhead === 0 ? '' : ` (plus ${format(overhead)} for QEMU)`);
}
