// The guest's NICs. All their traffic passes through QEMU's own process (no vhost), so a guest that its guard has
// paused sends nothing.

import { nicAddress } from '../../model/vm/hardware.ts';
import {
  isBridged,
  maxNics,
  type Nic,
  type PortForward,
  type UserNic,
} from '../../model/vm/nic.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import type { MachineLaunch, NicLayout } from '../machine-launch.ts';
import type { RunFiles } from '../run-files.ts';
import type { BootIndexes } from './boot-order.ts';
import { device, escaped, optionValue, type Properties } from './options.ts';
import { gapPorts, pciDevice, placeOf, rootPort, slotId } from './pci.ts';
import { tapsOf } from './taps.ts';

export const netdevId = (nic: string): string => `net-${nic}`;
export const cardId = (nic: string): string => `card-${nic}`;
export const nicNumber = (nic: string): number => Number(nic.slice('nic'.length));

export function forwardRule({ protocol, hostAddress, hostPort, guestPort }: PortForward): string {
  return `${protocol}:${hostAddress}:${hostPort}-:${guestPort}`;
}

/** The layout of a guest that starts with these cards. */
export function firstNicLayout({
  nics = [],
  hardware,
}: Pick<GuestLaunch, 'nics' | 'hardware'>): NicLayout {
  const spare = hardware?.spareNicPorts;
  const used = Math.max(0, ...nics.map(({ name }) => nicNumber(name) + 1));
  const users = nics.filter((nic) => !isBridged(nic));
  return {
    ports: Array.from(
      { length: spare === undefined ? 0 : Math.min(maxNics, used + spare) },
      (_, index) => ({
        hasIoWindow: nics.some(
          ({ name, model }) => nicNumber(name) === index && model === 'e1000e',
        ),
      }),
    ),
    networks: Object.fromEntries(users.map(({ name }, index) => [name, index])),
    plugged: [],
  };
}

/** The first network is QEMU's usual 10.0.2.0/24 and fec0::/64. */
export function userNetwork(index: number): { readonly ipv4: string; readonly ipv6: string } {
  return { ipv4: `10.0.${2 + index}.0/24`, ipv6: `fec0:0:0:${index}::` };
}

function userBackend(nic: UserNic, index: number): string {
  const { ipv4, ipv6 } = userNetwork(index);
  const backend = optionValue('user', {
    id: netdevId(nic.name),
    net: ipv4,
    'ipv6-net': `${ipv6}/64`,
    restrict: nic.restrict === true,
  });
  const forwards = (nic.forwards ?? []).map((one) => `hostfwd=${escaped(forwardRule(one))}`);
  return [backend, ...forwards].join(',');
}

function backends(
  launch: GuestLaunch,
  files: RunFiles,
  { networks }: NicLayout,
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
  const users = (launch.nics ?? []).flatMap((nic) =>
    isBridged(nic) ? [] : [userBackend(nic, networks[nic.name] ?? 0)],
  );
  return [...taps, ...users].flatMap((backend) => ['-netdev', backend]);
}

/** The driver and the properties of a card in its root port, for the command line and for hot-plug alike. */
export function cardDevice(nic: Nic, bootindex?: number): readonly [string, Properties] {
  const properties: Properties = {
    id: cardId(nic.name),
    netdev: netdevId(nic.name),
    mac: nic.mac,
    // A boot ROM delays every start, and is only loaded for a card that may be booted from.
    ...(bootindex === undefined ? { romfile: '' } : { bootindex }),
  };
  const bus = slotId(nic.name);
  return nic.model === 'e1000e'
    ? ['e1000e', { ...properties, bus }]
    : ['virtio-net-pci', { ...properties, host_mtu: nic.mtu, bus }];
}

const portProperties = (hasIoWindow: boolean): Properties =>
  hasIoWindow ? { 'io-reserve': undefined } : {};

/** `tapFds` has the descriptors of the taps by the names of their cards. Without it, QEMU creates the taps. */
export function nicArguments(
  launch: MachineLaunch,
  files: RunFiles,
  bootIndexes: BootIndexes,
  tapFds?: ReadonlyMap<string, number>,
): string[] {
  const { nics = [], nicLayout: layout = firstNicLayout(launch) } = launch;
  const card = (nic: Nic) =>
    cardDevice(nic, layout.plugged.includes(nic.name) ? undefined : bootIndexes.get(nic.name));
  const devices =
    layout.ports.length === 0
      ? [
          ...gapPorts(nics.map(({ name }) => placeOf(launch, name))),
          ...nics.flatMap((nic) =>
            pciDevice(
              nic.name,
              placeOf(launch, nic.name),
              card(nic),
              portProperties(nic.model === 'e1000e'),
            ),
          ),
        ]
      : [
          ...layout.ports.flatMap(({ hasIoWindow }, index) =>
            rootPort(`nic${index}`, nicAddress(index), portProperties(hasIoWindow)),
          ),
          ...nics.flatMap((nic) => device(...card(nic))),
        ];
  return [...backends(launch, files, layout, tapFds), ...devices];
}
