// Finds a device pool for each PCI and USB device of a converted VM: by the user's mapping, by the name that the old
// product has for it, or by its ids. An address alone decides nothing, because it means another device on another host.

import { quote } from 'shlex';
import { labelRule } from '../model/names.ts';
import type { DeviceBus, DeviceIdentity } from '../model/passthrough/host-device.ts';
import { busNames, canonicalAddress, idsText } from '../model/passthrough/pool.ts';
import {
  type DeviceRequest,
  type DeviceSettings,
  maxDevicesPerBus,
  requestPattern,
  requestsOf,
  storedRequests,
} from '../model/passthrough/requests.ts';
import { type ForeignDevice, invalid, type Omissions } from './foreign-vm.ts';
import type { Mapping } from './mappings.ts';

export interface KnownPool {
  readonly name: string;
  readonly bus: DeviceBus;
  readonly devices: readonly Pick<DeviceIdentity, 'vendor' | 'product'>[];
}

export interface ConvertedDevices {
  readonly settings: DeviceSettings;
  /** The labels of the network cards that are PCI devices again. */
  readonly replacedNics: readonly string[];
  readonly unusedMappings: readonly string[];
}

type Choice = DeviceRequest | { readonly leftOut: string; readonly isEssential: boolean };

/** Without `pools` the cluster is unknown, and each name is taken as it is. */
export function convertDevices(
  devices: readonly ForeignDevice[],
  mapping: Mapping = {},
  pools: readonly KnownPool[] | undefined,
  omissions: Omissions,
): ConvertedDevices {
  const unused = new Set(Object.keys(mapping));
  const requests: DeviceRequest[] = [];
  const replacedNics: string[] = [];
  for (const device of devices) {
    const { item, label, bus, isNic } = device;
    const [key, isOwn] = keyOf(device, Object.keys(mapping));
    unused.delete(key ?? '');
    const card = isOwn ? undefined : firstFunctionOf(device, devices);
    if (card !== undefined) {
      omissions.add(item, `a card is passed whole, so it goes with ${card.label}`);
      continue;
    }
    const choice = key === undefined ? found(device, pools) : mapped(device, key, mapping, pools);
    if ('leftOut' in choice) {
      const reason = isNic ? `it becomes a virtual card; ${choice.leftOut}` : choice.leftOut;
      omissions.add(item, reason, choice.isEssential);
    } else if (requests.filter((one) => one.bus === bus).length === maxDevicesPerBus) {
      omissions.addEssential(item, `a VM has at most ${maxDevicesPerBus} ${busNames[bus]} devices`);
    } else {
      requests.push(choice);
      omissions.add(item, `replaced by a device from pool ${choice.pool}`);
      if (!isNic) continue;
      replacedNics.push(label);
      omissions.addEssential(`${label}: MAC address and VLAN`, 'a passed card has its own');
    }
  }
  return { settings: storedRequests(requests), replacedNics, unusedMappings: [...unused] };
}

/** The most specific key that names the device, and whether it names no other. */
function keyOf(
  { label, address, name, ids = [] }: ForeignDevice,
  keys: readonly string[],
): [key: string | undefined, isOwn: boolean] {
  const card = (text: string): string =>
    canonicalAddress(text)
      .replace(/^(..:..)$/, '0000:$1')
      .replace(/\.0$/, '');
  const own =
    keys.find((key) => key.toLowerCase() === label.toLowerCase()) ??
    keys.find((key) => address !== undefined && card(key) === card(address));
  const shared =
    keys.find((key) => key === name) ?? keys.find((key) => ids.includes(key.toLowerCase()));
  return [own ?? shared, own !== undefined];
}

/** Such as the GPU whose audio function this is. */
function firstFunctionOf(
  { bus, address = '', isNic }: ForeignDevice,
  devices: readonly ForeignDevice[],
): ForeignDevice | undefined {
  if (bus !== 'pci' || isNic || !/\.[1-7]$/.test(address)) return undefined;
  const firsts = [address.slice(0, -2), `${address.slice(0, -2)}.0`];
  return devices.find((one) => one.bus === bus && !one.isNic && firsts.includes(one.address ?? ''));
}

function mapped(
  { bus, isOptional = false }: ForeignDevice,
  key: string,
  mapping: Mapping,
  pools: readonly KnownPool[] | undefined,
): Choice {
  const to = mapping[key] ?? '';
  if (to === 'none') return { leftOut: 'not chosen for the import', isEssential: false };
  const [request] = new RegExp(requestPattern).test(to) ? requestsOf({ [bus]: [to] }) : [];
  if (request === undefined) {
    const expected = 'POOL, POOL:optional or none';
    throw invalid(`The mapping of ${key}: expected ${expected}, found ${JSON.stringify(to)}`);
  }
  if (pools?.some((one) => one.name === request.pool && one.bus === bus) === false) {
    const text = `The mapping of ${key}: there is no ${busNames[bus]} pool ${request.pool}`;
    throw invalid(text, '`holdfast pool list` shows the pools.');
  }
  return { ...request, isOptional: request.isOptional || isOptional };
}

function found(device: ForeignDevice, pools: readonly KnownPool[] | undefined): Choice {
  const { label, bus, name = '', ids = [], isOptional = false } = device;
  const leftOut = (why: string): Choice => ({
    leftOut: `${why}; give it one with --map-device ${quote(`${label}=POOL`)}`,
    isEssential: !isOptional,
  });
  if (device.isMediated === true)
    return leftOut('it is a share of a device, and pools have whole ones');
  const wanted = name.toLowerCase();
  const own = pools?.filter((one) => one.bus === bus);
  if (labelRule.allows(wanted) && own?.some((one) => one.name === wanted) !== false)
    return { bus, pool: wanted, isOptional };
  if (ids.length === 0)
    return leftOut(name === '' ? 'an address names no pool' : `there is no pool ${name}`);
  if (own === undefined) return leftOut('a dry run does not look for a pool with these ids');
  const fitting = own.filter((one) => one.devices.some((it) => ids.includes(idsText(it))));
  const [only, second] = fitting;
  if (only === undefined) return leftOut('no pool has such a device');
  if (second !== undefined)
    return leftOut(
      `several pools have such a device (${fitting.map((one) => one.name).join(', ')})`,
    );
  // The guest may get any device of its pool.
  if (only.devices.some((it) => !ids.includes(idsText(it))))
    return leftOut(`pool ${only.name} has other kinds of devices too`);
  return { bus, pool: only.name, isOptional };
}
