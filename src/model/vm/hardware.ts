// The virtual hardware that must be the same wherever a VM runs: machine type, CPU model and the PCI address of each
// disk and network card. It is chosen once and kept in the VM's definition, so that neither a host's QEMU version nor
// an absent disk changes what the guest sees.

import { type GuestCpu } from '../cpu/cpu.ts';

export interface PciPlace {
  /** `SLOT.FUNCTION` on the root bus, in hexadecimal, as QEMU's `addr` takes it. */
  readonly address: string;
  /** A PCIe root port is at the address, and the device is behind it. */
  readonly rootPort?: true;
}

export interface Hardware extends GuestCpu {
  /** A versioned QEMU machine type, such as `pc-q35-7.2`. */
  readonly machineType: string;
  /** Physical block size that disks report without `smallSectors`; the logical one is always 512. */
  readonly physicalBlockBytes: 512 | 4096;
  /** By the name of a disk or a network card. CD-ROM drives are not PCI devices. */
  readonly pci: Readonly<Record<string, PciPlace>>;
  /** Free root ports behind the last network card. Absent: cards can neither be added nor removed while the guest runs. */
  readonly spareNicPorts?: number;
  /** A virtio card on a bridge has a queue pair per vCPU, up to this many. Absent: it has one, and no vhost-net. */
  readonly nicQueueLimit?: number;
}

/** Names of a VM's PCI devices, each list in the order in which the guest must find them. */
export interface PciDevices {
  readonly disks: readonly string[];
  readonly nics: readonly string[];
}

const firstDiskSlot = 0x04;
const nicSlot = 0x18;
const functionsPerSlot = 8;

function address(slot: number, fn: number): string {
  return `${slot.toString(16).padStart(2, '0')}.${fn}`;
}

function rootPorts(names: readonly string[], firstSlot: number): Record<string, PciPlace> {
  return Object.fromEntries(
    names.map((name, index) => {
      const slot = firstSlot + Math.floor(index / functionsPerSlot);
      return [name, { address: address(slot, index % functionsPerSlot), rootPort: true }];
    }),
  );
}

/** The hardware of a new VM. */
export function newHardware(
  machineType: string,
  cpuModel: string,
  { disks, nics }: PciDevices,
): Hardware {
  const pci = { ...rootPorts(disks, firstDiskSlot), ...rootPorts(nics, nicSlot) };
  return { machineType, cpuModel, physicalBlockBytes: 4096, pci };
}

/** The hardware that a VM has whose definition records none: it was created by release 0.1.0. */
export function legacyHardware(machineType: string, disks: readonly string[]): Hardware {
  const places = disks.map((name, index) => [name, { address: address(firstDiskSlot + index, 0) }]);
  return {
    machineType,
    cpuModel: 'host',
    physicalBlockBytes: 512,
    pci: Object.fromEntries(places),
  };
}

/** What the disks of a guest report. */
export function physicalBlockBytesOf(launch: {
  readonly hardware?: Hardware | undefined;
  readonly settings?: { readonly smallSectors?: true } | undefined;
}): number {
  return launch.settings?.smallSectors ? 512 : (launch.hardware?.physicalBlockBytes ?? 512);
}

export function withCpu(hardware: Hardware, cpu: GuestCpu): Hardware {
  const { baseCpuFlags: _base, cpuFlags: _flags, addressBits: _bits, ...rest } = hardware;
  return { ...rest, ...cpu };
}

/** Returns the hardware with exactly these network cards. Every other device keeps its address. */
export function withNics(hardware: Hardware, nics: readonly string[]): Hardware {
  const others = Object.entries(hardware.pci).filter(([name]) => !name.startsWith('nic'));
  return { ...hardware, pci: { ...Object.fromEntries(others), ...rootPorts(nics, nicSlot) } };
}

export function nicAddress(index: number): string {
  return address(nicSlot, index);
}

/** Like `withNics`, but a card's address follows from its name, so removing one card does not move the others. */
export function withCards(
  hardware: Hardware,
  nics: readonly { readonly name: string }[],
): Hardware {
  const places = nics.map(({ name }) => [
    name,
    { address: nicAddress(Number(name.slice('nic'.length))), rootPort: true },
  ]);
  return { ...hardware, pci: { ...withNics(hardware, []).pci, ...Object.fromEntries(places) } };
}

/** The root port of the disk of this number. */
export function diskPortAddress(number: number): string {
  return address(firstDiskSlot + Math.floor(number / functionsPerSlot), number % functionsPerSlot);
}

/** The VM is from release 0.1.0, and has its disks on the root bus. */
function hasLegacyDisks({ physicalBlockBytes }: Hardware): boolean {
  return physicalBlockBytes === 512;
}

export function withDiskPlace(hardware: Hardware, name: string, number: number): Hardware {
  const place: PciPlace = hasLegacyDisks(hardware)
    ? { address: address(firstDiskSlot + number, 0) }
    : { address: diskPortAddress(number), rootPort: true };
  return { ...hardware, pci: { ...hardware.pci, [name]: place } };
}

export function withoutPlace(hardware: Hardware, name: string): Hardware {
  const { [name]: _, ...pci } = hardware.pci;
  return { ...hardware, pci };
}
