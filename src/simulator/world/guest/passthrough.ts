// The PCI and USB devices of a simulated machine. As on a real host, the guests' own records say who has which device,
// and each new daemon has to be told the members of the pools.

import { HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { countOf } from '../../../model/passthrough/counts.ts';
import type { DeviceBus, HostDevice, PoolMember } from '../../../model/passthrough/host-device.ts';
import { type DeviceRequest, requestsOf } from '../../../model/passthrough/requests.ts';
import { DeviceReservations } from '../../../model/passthrough/reservations.ts';
import type { HostCapabilities } from '../../../model/vm/capabilities.ts';
import type { GuestLaunch } from '../../../ports/guests.ts';
import type { Passthrough } from '../../../ports/hypervisor/passthrough.ts';
import type { PoolKind } from '../../../scenario/cluster.ts';
import type { Process } from '../process.ts';
import type { VirtualTime } from '../time.ts';

export type VirtualHostDevice = Omit<HostDevice, 'usedBy'>;

/** One request of a guest, and the device that it has got. */
export type DeviceSlot = DeviceRequest & {
  device: VirtualHostDevice | null;
  /** The guest has been told that its device is gone. It stays reserved. */
  isPulled: boolean;
};

interface Holder {
  readonly vm: VmId;
  readonly slots: readonly DeviceSlot[];
}

/** What a simulated machine can have. */
const deviceKinds = {
  gpu: { bus: 'pci', vendor: '10de', product: '27b8', deviceClass: 'display' },
  nic: { bus: 'pci', vendor: '8086', product: '1572', deviceClass: 'network' },
  usb: { bus: 'usb', vendor: '0529', product: '0001', deviceClass: 'vendor-specific' },
} as const;

/** A running guest gets a device for an optional request only after it has been free for so long. */
const optionalAfterMs = 30_000;

export const requiredFirst = (a: DeviceRequest, b: DeviceRequest): number =>
  Number(a.isOptional) - Number(b.isOptional);

/** The address that `add` gives to a machine's device with this number on its bus, counted from 1. */
function deviceAddress(bus: DeviceBus, number: number): string {
  return bus === 'usb' ? `1-${number}` : `0000:${number.toString(16).padStart(2, '0')}:00.0`;
}

const isMember = (member: PoolMember, device: VirtualHostDevice): boolean =>
  member.address === device.address &&
  member.vendor === device.vendor &&
  member.product === device.product;

export class VirtualPassthrough {
  readonly #time: VirtualTime;
  /** The guests that have not exited. */
  readonly #holders: () => readonly Holder[];
  readonly #devices: VirtualHostDevice[] = [];
  readonly #pulled = new Set<VirtualHostDevice>();
  readonly #lastHeldMs = new Map<VirtualHostDevice, number>();
  #members: readonly PoolMember[] = [];
  #reservations = new DeviceReservations();
  #offered: { base: HostCapabilities; counts: string; whole: HostCapabilities } | null = null;

  constructor(time: VirtualTime, holders: () => readonly Holder[]) {
    this.#time = time;
    this.#holders = holders;
  }

  /** Builds a device into the machine. Only a `nic` reaches the outside. */
  add(kind: PoolKind, differences: Partial<VirtualHostDevice> = {}): VirtualHostDevice {
    const { bus } = deviceKinds[kind];
    const number = this.#devices.filter((one) => one.bus === bus).length + 1;
    const device = {
      ...deviceKinds[kind],
      address: deviceAddress(bus, number),
      name: `Simulated ${kind.toUpperCase()} device`,
      driver: null,
      iommuGroup: bus === 'pci' ? number : null,
      functions: [],
      reachesOutside: kind === 'nic',
      obstacle: null,
      ...differences,
    };
    this.#devices.push(device);
    return device;
  }

  /** Takes the device out of the machine, or puts it back. */
  setPulled(address: string, isPulled: boolean): void {
    const device = this.#devices.find((one) => one.address === address);
    if (device === undefined) throw new Error(`no device has the address ${address}`);
    if (isPulled) this.#pulled.add(device);
    else this.#pulled.delete(device);
  }

  /** Pulls or returns the first of the devices with this name for which that makes a difference. */
  setOnePulled(name: string, isPulled: boolean): void {
    const device = this.named(name).find((one) => this.isPresent(one) === isPulled);
    if (device !== undefined) this.setPulled(device.address, isPulled);
  }

  /** A scenario names each device after its pool. */
  named(name: string): VirtualHostDevice[] {
    return this.#devices.filter((one) => one.name === name);
  }

  get hasUsb(): boolean {
    return this.#devices.some(({ bus }) => bus === 'usb');
  }

  isPresent(device: VirtualHostDevice): boolean {
    return !this.#pulled.has(device);
  }

  isInPool(device: VirtualHostDevice, pool: string): boolean {
    return this.#members.some((member) => member.pool === pool && isMember(member, device));
  }

  port(daemon: Process): Passthrough {
    this.#members = [];
    this.#reservations = new DeviceReservations();
    return {
      list: async () => this.#list(),
      countsWithout: async (vm) => this.#counts(vm),
      setMembers: (members) => {
        if (daemon.isAlive) this.#members = members;
      },
    };
  }

  /** Adds `poolDevices`. Returns the same object until something has changed. */
  offer(base: HostCapabilities): HostCapabilities {
    if (this.#devices.length + this.#members.length === 0) return base;
    const poolDevices = this.#counts(null);
    const counts = JSON.stringify(poolDevices);
    if (counts === '{}') return base;
    if (this.#offered?.base !== base || this.#offered.counts !== counts) {
      this.#offered = { base, counts, whole: { ...base, poolDevices } };
    }
    return this.#offered.whole;
  }

  /** `ended`: a VM whose guest counts as gone. */
  #counts(ended: VmId | null): Record<string, number> {
    const counts: Record<string, number> = {};
    for (const { pool } of this.#members) counts[pool] ??= this.free(pool, ended).length;
    const others = this.#holders().filter(({ vm }) => vm !== ended);
    for (const { pool, device, isOptional } of others.flatMap(({ slots }) => slots)) {
      if (device !== null && !isOptional) counts[pool] = (counts[pool] ?? 0) + 1;
    }
    return counts;
  }

  free(pool: string, ended: VmId | null = null): VirtualHostDevice[] {
    return this.#devices.filter(
      (device) =>
        device.obstacle === null &&
        this.isPresent(device) &&
        this.isInPool(device, pool) &&
        (this.#holderOf(device) ?? ended) === ended,
    );
  }

  /** The devices for a guest that starts now. */
  allocate(launch: GuestLaunch): DeviceSlot[] | HoldfastError {
    const { vm, name, settings, usb = [] } = launch;
    this.#reservations.set(vm, launch.reservations, this.#time.now());
    const slots = requestsOf({ pci: settings?.pci ?? [], usb }).map(
      (request): DeviceSlot => ({ ...request, device: null, isPulled: false }),
    );
    for (const slot of slots.toSorted(requiredFirst)) {
      const isLeft = (device: VirtualHostDevice) =>
        device.bus === slot.bus && !slots.some((other) => other.device === device);
      slot.device = this.#firstFor(vm, slot, this.free(slot.pool).filter(isLeft));
      if (slot.device === null && !slot.isOptional) {
        return new HoldfastError(
          'no-capacity',
          `${name} finds no free device in pool ${slot.pool}`,
        );
      }
    }
    return slots;
  }

  /** A free device for a running guest. `isNew`: the request has just been made. */
  spareFor(slot: DeviceSlot, isNew: boolean): VirtualHostDevice | null {
    const { bus, pool, isOptional } = slot;
    const untilMs = this.#time.now() - (isOptional && !isNew ? optionalAfterMs : 0);
    const isDue = (one: VirtualHostDevice) => (this.#lastHeldMs.get(one) ?? untilMs) <= untilMs;
    const due = this.free(pool).filter((one) => one.bus === bus && isDue(one));
    const holder = isNew ? undefined : this.#holders().find(({ slots }) => slots.includes(slot));
    return holder === undefined ? (due[0] ?? null) : this.#firstFor(holder.vm, slot, due);
  }

  #firstFor(
    vm: VmId,
    request: DeviceRequest,
    free: readonly VirtualHostDevice[],
  ): VirtualHostDevice | null {
    const reserved = request.isOptional
      ? this.#reservations.toLeave(vm, this.#holders(), this.#time.now())
      : undefined;
    return free.length > countOf(reserved, request.pool) ? (free[0] ?? null) : null;
  }

  released(slots: readonly DeviceSlot[]): void {
    for (const { device } of slots) if (device) this.#lastHeldMs.set(device, this.#time.now());
  }

  #holderOf(device: VirtualHostDevice): VmId | null {
    const has = ({ slots }: Holder) => slots.some((slot) => slot.device === device);
    return this.#holders().find(has)?.vm ?? null;
  }

  #list(): HostDevice[] {
    const present = this.#devices.filter((device) => this.isPresent(device));
    const gone = this.#members.filter((member) => !present.some((one) => isMember(member, one)));
    return [
      ...present.map((device) => ({ ...device, usedBy: this.#holderOf(device) })),
      ...gone.map(({ pool: _pool, ...identity }): HostDevice => {
        const pulled = [...this.#pulled].find(({ address }) => address === identity.address);
        const isTaken = present.some(({ address }) => address === identity.address);
        return {
          ...identity,
          name: `${identity.vendor}:${identity.product}`,
          deviceClass: 'unknown',
          driver: null,
          iommuGroup: null,
          functions: [],
          reachesOutside: identity.bus === 'pci',
          obstacle: isTaken
            ? { kind: 'other-device', detail: 'another device has its address now' }
            : { kind: 'missing', detail: 'it is not plugged in' },
          usedBy: pulled === undefined ? null : this.#holderOf(pulled),
        };
      }),
    ];
  }
}
