// The places of the network cards that have a `guestName`. Their ports come before those of the disks, as further functions
// of two fixed devices, so that they get the buses from 1 on. See docs/internals/guest-hardware.md#named-cards.

import { bridgedBuses, namedBuses, placeOfName } from '../../model/vm/guest-names.ts';
import { type NamedPort, namedPortsOf, type PortedMachine } from '../machine-launch.ts';
import { device, type Properties } from './options.ts';
import { fixedAddresses, hasNativeHotplug, ioWindow, rootPort, slotId } from './pci.ts';

const portName = (bus: number): string => `bus${bus}`;

function slotOf(guestName: string | undefined): number {
  const place = placeOfName(guestName);
  return place?.scheme === 'slot' ? place.slot : 0;
}

/** Slots are in the order of their numbers, as in VMware, so that a guest which counts from `eth0` keeps its names too. */
function busOf(guestName: string, ports: readonly NamedPort[]): number {
  const place = placeOfName(guestName);
  if (place?.scheme === 'path') return place.bus;
  return 1 + ports.filter((port) => slotOf(port.guestName) < slotOf(guestName)).length;
}

function addressOf(bus: number): string {
  const [first, fn] = bus < 8 ? [fixedAddresses.rng, bus] : [fixedAddresses.pvpanic, bus - 7];
  return first.replace(/0$/, String(fn));
}

/** For the devices that share their slots with the ports. */
export function sharedSlot(machine: PortedMachine): Properties {
  return namedPortsOf(machine).length === 0 ? {} : { multifunction: true };
}

export function namedPortArguments(machine: PortedMachine): string[] {
  const ports = namedPortsOf(machine);
  if (ports.length === 0) return [];
  const bridged = bridgedBuses(ports.map(({ guestName }) => guestName));
  const devices = Array.from({ length: namedBuses }, (_, index) => {
    const bus = index + 1;
    const [name, addr] = [portName(bus), addressOf(bus)];
    if (bridged.includes(bus))
      return device('pci-bridge', { id: slotId(name), addr, chassis_nr: bus, shpc: false });
    const port = ports.find(({ guestName }) => busOf(guestName, ports) === bus);
    const slot = slotOf(port?.guestName);
    return rootPort(machine, name, addr, { slot, ...ioWindow(port?.hasIoWindow === true) });
  });
  const mode = ['-global', 'ICH9-LPC.acpi-pci-hotplug-with-bridge-support=off'];
  return [...(hasNativeHotplug(machine) ? mode : []), ...devices.flat()];
}

/** The properties that give a card its name. */
export function namingProperties(
  guestName: string | undefined,
  machine: PortedMachine,
): Properties {
  const place = placeOfName(guestName);
  if (guestName === undefined || place === null) return {};
  if (place.scheme === 'onboard') return { 'acpi-index': place.index };
  return {
    bus: slotId(portName(busOf(guestName, namedPortsOf(machine)))),
    addr: place.scheme === 'path' ? place.device.toString(16) : '0',
  };
}
