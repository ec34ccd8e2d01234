// The devices that a VM asks for. It names pools, because an address means another device on another host.

import { labelRule } from '../names.ts';
import { type DeviceBus, deviceBuses } from './host-device.ts';

/** The entry in a record's `needs`. */
export const passthroughNeed = 'passthrough';

export const maxDevicesPerBus = 8;

const optionalSuffix = ':optional';

/** `POOL` or `POOL:optional`, as the settings `pci` and `usb` list them. A pool may be named several times. */
export const requestPattern = `^(${labelRule.pattern.slice(1, -1)})(${optionalSuffix})?$`;

export interface DeviceRequest {
  readonly bus: DeviceBus;
  readonly pool: string;
  /** The VM starts without it if none is free. */
  readonly isOptional: boolean;
}

export type DeviceSettings = { readonly [Bus in DeviceBus]?: readonly string[] };

export function requestsOf(vm: DeviceSettings): DeviceRequest[] {
  return deviceBuses.flatMap((bus) =>
    (vm[bus] ?? []).map((text) => {
      const isOptional = text.endsWith(optionalSuffix);
      return { bus, pool: isOptional ? text.slice(0, -optionalSuffix.length) : text, isOptional };
    }),
  );
}

/** The reverse of `requestsOf`. */
export function settingsOf(requests: readonly DeviceRequest[]): Required<DeviceSettings> {
  const textsOf = (wanted: DeviceBus) =>
    requests.flatMap(({ bus, pool, isOptional }) =>
      bus === wanted ? pool + (isOptional ? optionalSuffix : '') : [],
    );
  return { pci: textsOf('pci'), usb: textsOf('usb') };
}

/** As a definition stores them: a bus without requests is absent. */
export function storedRequests(requests: readonly DeviceRequest[]): DeviceSettings {
  return Object.fromEntries(
    Object.entries(settingsOf(requests)).filter(([, list]) => list.length > 0),
  );
}

/** What a running guest has got for one of its requests. */
export type PassedDevice = DeviceRequest & {
  /** Null: an optional device was not free. */
  readonly address: string | null;
  /** False while a USB device is pulled out. */
  readonly isPresent: boolean;
};
