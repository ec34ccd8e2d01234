// What a guest's PCI devices add to the options of QEMU, its guard and its jail. USB devices add nothing: they are plugged in
// once QEMU runs (live-usb.ts).

import { nicAddress } from '../../model/vm/hardware.ts';
import type { Accelerator } from '../devices/cpu.ts';
import { firstNicLayout, nicNumber } from '../devices/nics.ts';
import { device } from '../devices/options.ts';
import { busReserve, fixedAddresses, ioWindow, rootPort, slotId } from '../devices/pci.ts';
import type { Assignment, Claim, MachineLaunch, PassedHardware } from '../machine-launch.ts';
import { addressesOf } from './drivers.ts';
import { pciFolder, readIommuBits, readWindows } from './pci-cards.ts';
import type { SystemTree } from './system-tree.ts';

const gibibyte = 2 ** 30;
const nicPorts = 8;
/** The 64-bit window of OVMF, unless it is told another size. */
const usualWindowBytes = 32 * gibibyte;

const pciOf = (assignments: readonly Assignment[] = []): Assignment[] =>
  assignments.filter(({ bus }) => bus === 'pci');

const cardsOf = ({ passed }: MachineLaunch): Claim[] =>
  pciOf(passed?.assignments).flatMap(({ claim }) => claim ?? []);

export async function passedHardware(
  tree: SystemTree,
  assignments: readonly Assignment[],
): Promise<PassedHardware> {
  const read = ({ claim }: Assignment) => readWindows(tree, claim ? addressesOf(claim) : []);
  const addresses = pciOf(assignments).flatMap(({ claim }) => (claim ? addressesOf(claim) : []));
  const widths = await Promise.all(addresses.map((address) => readIommuBits(tree, address)));
  const known = widths.filter((bits) => bits !== null);
  const windows = await Promise.all(pciOf(assignments).map(read));
  return { assignments, tree, windows, ...(known.length > 0 && { iommuBits: Math.min(...known) }) };
}

/** A port that reserves the buses of the network cards that the guest has no port for. Those of PCI devices follow. */
function fillerPort(launch: MachineLaunch): string[] {
  const { nics = [], nicLayout = firstNicLayout(launch) } = launch;
  const used = Math.max(nicLayout.ports.length, ...nics.map(({ name }) => nicNumber(name) + 1));
  if (used >= nicPorts) return [];
  return rootPort(launch, 'filler', nicAddress(used), busReserve(nicPorts - 1 - used));
}

/** Each window is aligned to its size, so twice their sum always has room for them. */
function windowArguments({ uefi, passed }: MachineLaunch): string[] {
  const bytes = 2 * (passed?.windows ?? []).reduce((sum, one) => sum + one.memoryBytes, 0);
  if (uefi === undefined || bytes <= usualWindowBytes) return [];
  const mebibytes = 2 ** Math.ceil(Math.log2(bytes)) / 2 ** 20;
  return ['-fw_cfg', `name=opt/ovmf/X-PciMmio64Mb,string=${mebibytes}`];
}

export function passthroughArguments(launch: MachineLaunch, accelerator: Accelerator): string[] {
  const { passed } = launch;
  const requests = pciOf(passed?.assignments);
  if (passed === undefined || requests.length === 0) return [];
  const devices = requests.flatMap(({ port, claim }) => {
    const name = `pci${port}`;
    const addresses = claim === null ? [] : addressesOf(claim);
    const io = ioWindow(passed.windows[port]?.hasIo === true);
    const functions = addresses.flatMap((address, index) =>
      device('vfio-pci', {
        id: `${name}-${index}`,
        sysfsdev: passed.tree.path(pciFolder(address)),
        bus: slotId(name),
        addr: `00.${index}`,
        multifunction: index === 0 && addresses.length > 1 ? true : undefined,
      }),
    );
    // Without hot-plug the guest cannot eject the device, which nothing would plug in again.
    const address = `${fixedAddresses.passedSlot}.${port}`;
    return [...rootPort(launch, name, address, { hotplug: false, ...io }), ...functions];
  });
  // The firmware must put no window where this host's processor and IOMMU cannot reach. The guest never migrates.
  const limit = passed.iommuBits === undefined ? [] : [`host-phys-bits-limit=${passed.iommuBits}`];
  const properties = accelerator === 'kvm' ? ['host-phys-bits=on', ...limit] : [];
  const addressBits = properties.flatMap((property) => ['-global', `x86_64-cpu.${property}`]);
  return [...fillerPort(launch), ...devices, ...windowArguments(launch), ...addressBits];
}

export function passthroughGuardOptions(launch: MachineLaunch): string[] {
  const { passed, memoryBytes, settings } = launch;
  const cards = cardsOf(launch);
  if (passed === undefined || cards.length === 0) return [];
  // VFIO pins all memory, that which is added later too, and the firmware and video memory besides.
  const lockedBytes = Math.max(memoryBytes, settings?.maxMemoryBytes ?? 0) + gibibyte;
  const stopped = cards.filter((card) => card.reachesOutside).flatMap(addressesOf);
  return [
    ...['--lock-memory', String(lockedBytes)],
    ...stopped.flatMap((address) => ['--stop-device', passed.tree.path(pciFolder(address))]),
  ];
}

/** QEMU finds a function's group in its folder, which is read-only in the jail. */
export function passthroughJailOptions(launch: MachineLaunch): string[] {
  const cards = cardsOf(launch);
  if (cards.length === 0) return [];
  const nodes = ['vfio', ...cards.flatMap(({ groups }) => groups)].map((it) => `/dev/vfio/${it}`);
  const grant = (option: string) => (path: string) => [
    option,
    launch.passed?.tree.path(path) ?? path,
  ];
  return [
    ...nodes.flatMap(grant('--device')),
    ...cards.flatMap(addressesOf).map(pciFolder).flatMap(grant('--share')),
  ];
}

/** Why the guest's log says that a PCI device could not be opened, or null. */
export function passthroughRefusal(said: string): string | null {
  const match = /: (vfio [\da-f:.]+: .*)$|^jail: (cannot .*\/dev\/vfio\/.*)$/m.exec(said);
  return match?.[1] ?? match?.[2] ?? null;
}

/** The cards that this line of the guest's log refuses: the one whose function or group it names, or else all. */
export function refusedCards(launch: MachineLaunch, said: string): Claim[] {
  const group = Number(/\/dev\/vfio\/(\d+)/.exec(said)?.[1]);
  const isNamed = (card: Claim): boolean =>
    card.groups.includes(group) || addressesOf(card).some((it) => said.includes(it));
  const cards = cardsOf(launch);
  return cards.some(isNamed) ? cards.filter(isNamed) : cards;
}
