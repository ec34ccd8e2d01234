// The names that Linux derives from a network card's place, such as `ens192`, and which of them one VM can have.
// See docs/internals/guest-hardware.md#named-cards.

/** In the terms of systemd.net-naming-scheme(7). */
export type NamedPlace =
  | { readonly scheme: 'onboard'; readonly index: number }
  | { readonly scheme: 'slot'; readonly slot: number }
  | { readonly scheme: 'path'; readonly bus: number; readonly device: number };

/** The buses from 1 on that named cards can have. The other 18 below the first ordinary card are for disks and spare ports. */
export const namedBuses = 13;
/** QEMU's limit for `acpi-index`, and the 13 bits of a PCIe slot number. */
const [maxIndex, maxSlot] = [16_383, 8191];

/** Null if no place in a Holdfast guest gives a card this name. */
export function placeOfName(name: string | undefined): NamedPlace | null {
  const match = /^en(?:o([1-9]\d*)|s([1-9]\d*)|p([1-9]\d*)s(0|[1-9]\d*))$/.exec(name ?? '') ?? [];
  const [index, slot, bus, device] = [1, 2, 3, 4].map((at) => Number(match[at])) as Four;
  if (index <= maxIndex) return { scheme: 'onboard', index };
  if (slot <= maxSlot) return { scheme: 'slot', slot };
  const fits = bus <= namedBuses && device < 32 && (device === 0 || bus > 1);
  return fits ? { scheme: 'path', bus, device } : null;
}

type Four = [number, number, number, number];

/** The buses that need a PCI bridge, because a root port has only device 0. An empty bridge comes before them, as in Proxmox:
 * it takes the slot numbers, so that the guest names the cards by their paths. */
export function bridgedBuses(names: readonly string[]): number[] {
  const buses = names
    .map(placeOfName)
    .flatMap((place) => (place?.scheme === 'path' && place.device > 0 ? place.bus : []));
  return buses.length === 0 ? [] : [Math.min(...buses) - 1, ...buses];
}

/** Why a card cannot have this name beside cards with the other names; null if it can. */
export function guestNameProblem(name: string, others: readonly string[]): string | null {
  const place = placeOfName(name);
  if (place === null) {
    return `a card can be named ens1 to ens${maxSlot}, eno1 to eno${maxIndex}, enp1s0, or enp2s0 to enp${namedBuses}s31`;
  }
  if (others.includes(name)) return 'another card has that name';
  // Slot numbers need native hot-plug, and the other schemes ACPI's. A bus is either a bridge or a root port.
  const kindOf = (one: NamedPlace | null): string =>
    one?.scheme === 'slot' ? 'slot' : one?.scheme === 'path' && one.device > 0 ? 'bridge' : 'port';
  const clash = others.find((other) => kindOf(placeOfName(other)) !== kindOf(place));
  return clash === undefined ? null : `one VM cannot have both that name and ${clash}`;
}
