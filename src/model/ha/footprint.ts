// The memory that a VM takes of its host: that of its guest, and QEMU's own. Placement, admission and predictions all
// count it, so that a full host does not meet the OOM killer. It is the same on every QEMU host, as packing requires.
//
// A host has two kinds of memory: its pool of huge pages, and the rest. A guest takes one or the other, and QEMU's own
// is always ordinary. A guest also takes the PCI and USB devices that it requires. Only this file and the packing know
// what a footprint and a room consist of. Other code passes them on whole.

import {
  added,
  areSameCounts,
  missingCount,
  type PoolCounts,
  requiredDevices,
} from '../passthrough/counts.ts';
import type { DeviceSettings } from '../passthrough/requests.ts';
import { formatSize } from '../quantities.ts';
import type { HostCapabilities } from '../vm/capabilities.ts';
import type { VmSize } from '../vm/machine-settings.ts';

type Hypervisor =
  Pick<HostCapabilities, 'accelerator' | 'hugepageBytes' | 'poolDevices'> | null | undefined;

/** All that a VM's footprint depends on. */
export interface Sizing extends VmSize, DeviceSettings {
  readonly hugepages?: boolean;
}

export function sizingOf({ cpus, memoryBytes, hugepages, pci, usb }: Sizing): Sizing {
  return {
    cpus,
    memoryBytes,
    ...(hugepages && { hugepages }),
    ...(pci?.length && { pci }),
    ...(usb?.length && { usb }),
  };
}

/** What some VMs take of a host. */
export interface Footprint {
  /** Ordinary memory. */
  readonly bytes: number;
  readonly hugeBytes: number;
  readonly devices?: PoolCounts | undefined;
}

/** What a host has left for guests. It is negative if the host is overcommitted. */
export interface Room {
  freeMemoryBytes: number;
  /** Absent: 0. */
  freeHugeBytes?: number;
  freeDevices?: PoolCounts | undefined;
}

/** The kind of memory that a host lacks for a footprint. */
export interface Shortage {
  readonly kind: 'memory' | 'huge pages';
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

/** What a host with this much ordinary memory offers to VMs, unless its configuration says otherwise. */
export const defaultCapacityBytes = (bytes: number): number => Math.floor(bytes * 0.9);

export const freeHuge = (room: Room): number => room.freeHugeBytes ?? 0;

/** A pool that has shrunk below its use does not concern the VMs that need none of it. */
const lacksPages = (room: Room, { hugeBytes }: Footprint): boolean =>
  hugeBytes > 0 && hugeBytes > freeHuge(room);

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
  let [bytes, hugeBytes] = [0, 0];
  for (const vm of vms) {
    bytes += overheadBytes(vm, hypervisor);
    if (vm.hugepages) hugeBytes += vm.memoryBytes;
    else bytes += vm.memoryBytes;
  }
  return withDevices({ bytes, hugeBytes }, requiredDevices(vms));
}

function withDevices(memory: Footprint, devices: PoolCounts | undefined): Footprint {
  return devices === undefined ? memory : { ...memory, devices };
}

export function joint(footprints: readonly Footprint[]): Footprint {
  const sum = (kind: 'bytes' | 'hugeBytes') =>
    footprints.reduce((total, it) => total + it[kind], 0);
  const devices = footprints.map((it) => it.devices).reduce((a, b) => added(a, b), undefined);
  return withDevices({ bytes: sum('bytes'), hugeBytes: sum('hugeBytes') }, devices);
}

/** Taking this gives the footprint back. */
export function freed({ bytes, hugeBytes, devices }: Footprint): Footprint {
  return withDevices({ bytes: -bytes, hugeBytes: -hugeBytes }, added(undefined, devices, -1));
}

/** What a host has left while it runs these VMs. */
export function roomOf(
  host: { readonly memoryBytes: number; readonly offer?: Hypervisor },
  vms: readonly Sizing[] = [],
): Room {
  const freeHugeBytes = host.offer?.hugepageBytes ?? 0;
  const freeDevices = host.offer?.poolDevices;
  const whole = {
    freeMemoryBytes: host.memoryBytes,
    freeHugeBytes,
    ...(freeDevices && { freeDevices }),
  };
  return less(whole, footprintOf(vms, host.offer));
}

export function take(room: Room, { bytes, hugeBytes, devices }: Footprint): void {
  if (devices !== undefined) room.freeDevices = added(room.freeDevices, devices, -1);
  room.freeMemoryBytes -= bytes;
  room.freeHugeBytes = freeHuge(room) - hugeBytes;
}

export function less<Some extends Room>(room: Some, footprint: Footprint): Some {
  const left = { ...room };
  take(left, footprint);
  return left;
}

export function hasRoom(room: Room, footprint: Footprint): boolean {
  return hasMemory(room, footprint) && missingCount(room.freeDevices, footprint.devices) === 0;
}

export function hasMemory(room: Room, footprint: Footprint): boolean {
  return footprint.bytes <= room.freeMemoryBytes && !lacksPages(room, footprint);
}

export function isOvercommitted(room: Room): boolean {
  return room.freeMemoryBytes < 0 || freeHuge(room) < 0;
}

export function isSameRoom(a: Room, b: Room | undefined): boolean {
  return (
    a.freeMemoryBytes === b?.freeMemoryBytes &&
    freeHuge(a) === freeHuge(b) &&
    areSameCounts(a.freeDevices, b.freeDevices)
  );
}

/** The free memory of all kinds. */
export function totalBytes(room: Room): number {
  return room.freeMemoryBytes + freeHuge(room);
}

/** The most memory that the guest of this VM could have in the room. */
export function guestRoomBytes(room: Room, vm: Sizing, hypervisor: Hypervisor): number {
  const ordinaryBytes = room.freeMemoryBytes - overheadBytes(vm, hypervisor);
  return vm.hugepages && ordinaryBytes >= 0 ? freeHuge(room) : ordinaryBytes;
}

/** For a footprint whose memory the room cannot hold. */
export function shortageOf(room: Room, footprint: Footprint): Shortage {
  const { bytes, hugeBytes } = footprint;
  return lacksPages(room, footprint)
    ? { kind: 'huge pages', neededBytes: hugeBytes, freeBytes: Math.max(0, freeHuge(room)) }
    : { kind: 'memory', neededBytes: bytes, freeBytes: Math.max(0, room.freeMemoryBytes) };
}

/** Such as `1GiB (plus 140MiB for QEMU) of free memory`. */
export function footprintText(
  vm: Sizing,
  hypervisor: Hypervisor,
  of: 'of' | 'of free',
  format = formatSize,
): string {
  const overhead = overheadBytes(vm, hypervisor);
  const plus = (what: string) => (overhead === 0 ? '' : ` (plus ${format(overhead)} ${what})`);
  return vm.hugepages
    ? `${format(vm.memoryBytes)} ${of} huge pages${plus('of memory for QEMU')}`
    : `${format(vm.memoryBytes)}${plus('for QEMU')} ${of} memory`;
}
