// The memory that a VM takes of its host: that of its guest, and QEMU's own. Placement, admission and predictions all
// count it, so that a full host does not meet the OOM killer. It is the same on every QEMU host, as packing requires.
//
// Only this file knows what a footprint and a host's room consist of. Other code passes them on whole.

import { formatSize } from '../quantities.ts';
import type { VmSize } from '../vm/machine-settings.ts';

type Hypervisor = { readonly accelerator: string } | null | undefined;

/** All that a VM's footprint depends on. */
export type Sizing = VmSize;

export function sizingOf({ cpus, memoryBytes }: Sizing): Sizing {
  return { cpus, memoryBytes };
}

/** What some VMs take of a host. */
export interface Footprint {
  readonly bytes: number;
}

/** What a host has left for guests. It is negative if the host is overcommitted. */
export interface Room {
  freeMemoryBytes: number;
}

/** The kind of memory that a host lacks for a footprint. */
export interface Shortage {
  readonly kind: 'memory';
  readonly neededBytes: number;
  readonly freeBytes: number;
}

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

function overheadBytes({ cpus, memoryBytes }: VmSize, hypervisor: Hypervisor): number {
  if (!isQemu(hypervisor)) return 0;
  return fixedBytes + cpus * perCpuBytes + Math.ceil((memoryBytes * pageTableShare) / MiB) * MiB;
}

export function footprintOf(vms: readonly Sizing[], hypervisor: Hypervisor): Footprint {
  let bytes = 0;
  for (const vm of vms) bytes += vm.memoryBytes + overheadBytes(vm, hypervisor);
  return { bytes };
}

export function joint(footprints: readonly Footprint[]): Footprint {
  return { bytes: footprints.reduce((sum, { bytes }) => sum + bytes, 0) };
}

/** Taking this gives the footprint back. */
export function freed({ bytes }: Footprint): Footprint {
  return { bytes: -bytes };
}

/** What a host has left while it runs these VMs. */
export function roomOf(
  host: { readonly memoryBytes: number; readonly offer?: Hypervisor },
  vms: readonly Sizing[] = [],
): Room {
  return less({ freeMemoryBytes: host.memoryBytes }, footprintOf(vms, host.offer));
}

export function take(room: Room, { bytes }: Footprint): void {
  room.freeMemoryBytes -= bytes;
}

export function less<Some extends Room>(room: Some, footprint: Footprint): Some {
  const left = { ...room };
  take(left, footprint);
  return left;
}

export function hasRoom(room: Room, { bytes }: Footprint): boolean {
  return bytes <= room.freeMemoryBytes;
}

export function isOvercommitted(room: Room): boolean {
  return room.freeMemoryBytes < 0;
}

export function isSameRoom(a: Room, b: Room | undefined): boolean {
  return a.freeMemoryBytes === b?.freeMemoryBytes;
}

/** The free memory of all kinds. */
export function totalBytes(room: Room): number {
  return room.freeMemoryBytes;
}

/** The most memory that the guest of this VM could have in the room. */
export function guestRoomBytes(room: Room, vm: Sizing, hypervisor: Hypervisor): number {
  return room.freeMemoryBytes - overheadBytes(vm, hypervisor);
}

/** For a footprint that the room cannot hold. */
export function shortageOf(room: Room, { bytes }: Footprint): Shortage {
  return { kind: 'memory', neededBytes: bytes, freeBytes: Math.max(0, room.freeMemoryBytes) };
}

/** Such as `1GiB (plus 140MiB for QEMU) of free memory`. */
export function footprintText(
  vm: Sizing,
  hypervisor: Hypervisor,
  of: 'of' | 'of free',
  format = formatSize,
): string {
  const overhead = overheadBytes(vm, hypervisor);
  const plus = overhead === 0 ? '' : ` (plus ${format(overhead)} for QEMU)`;
  return `${format(vm.memoryBytes)}${plus} ${of} memory`;
}
