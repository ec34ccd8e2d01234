// The guest's NICs. All their traffic passes through QEMU's own process (no vhost), so a guest that its guard has
// paused sends nothing.

import { isBridged, type Nic, type PortForward, type UserNic } from '../../model/vm/nic.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import type { RunFiles } from '../run-files.ts';
import type { BootIndexes } from './boot-order.ts';
import { escaped, optionValue, type Properties } from './options.ts';
import { gapPorts, pciDevice, placeOf } from './pci.ts';
import { tapsOf } from './taps.ts';

const netdevId = (nic: string): string => `net-${nic}`;

export function forwardRule({ protocol, hostAddress, hostPort, guestPort }: PortForward): string {
  return `${protocol}:${hostAddress}:${hostPort}-:${guestPort}`;
}

/** The first card gets QEMU's usual 10.0.2.0/24 and fec0::/64, each further one the next networks. */
function userBackend(nic: UserNic, index: number): string {
  const backend = optionValue('user', {
    id: netdevId(nic.name),
    net: `10.0.${2 + index}.0/24`,
    'ipv6-net': `fec0:0:0:${index}::/64`,
    restrict: nic.restrict === true,
  });
  const forwards = (nic.forwards ?? []).map((one) => `hostfwd=${escaped(forwardRule(one))}`);
  return [backend, ...forwards].join(',');
}

function backends(
  launch: GuestLaunch,
  files: RunFiles,
  tapFds?: ReadonlyMap<string, number>,
): string[] {
  const taps = tapsOf(launch, files).map(({ nic, name }) =>
    optionValue('tap', {
      id: netdevId(nic),
      ...(tapFds === undefined
        ? { ifname: name, script: 'no', downscript: 'no' }
        : { fd: tapFds.get(nic) }),
      vhost: false,
    }),
  );
  const users = (launch.nics ?? []).filter((nic): nic is UserNic => !isBridged(nic));
  return [...taps, ...users.map(userBackend)].flatMap((backend) => ['-netdev', backend]);
}

function card(launch: GuestLaunch, nic: Nic, bootindex: number | undefined): string[] {
  const properties: Properties = {
    id: `card-${nic.name}`,
    netdev: netdevId(nic.name),
    mac: nic.mac,
    // A boot ROM delays every start, and is only loaded for a card that may be booted from.
    ...(bootindex === undefined ? { romfile: '' } : { bootindex }),
  };
  const place = placeOf(launch, nic.name);
  return nic.model === 'e1000e'
    ? pciDevice(nic.name, place, ['e1000e', properties], { 'io-reserve': undefined })
    : pciDevice(nic.name, place, ['virtio-net-pci', { ...properties, host_mtu: nic.mtu }]);
}

/** `tapFds` has the descriptors of the taps by the names of their cards. Without it, QEMU creates the taps. */
export function nicArguments(
  launch: GuestLaunch,
  files: RunFiles,
  bootIndexes: BootIndexes,
  tapFds?: ReadonlyMap<string, number>,
): string[] {
  const { nics = [] } = launch;
  return [
    ...backends(launch, files, tapFds),
    ...gapPorts(nics.map(({ name }) => placeOf(launch, name))),
    ...nics.flatMap((nic) => card(launch, nic, bootIndexes.get(nic.name))),
  ];
}
