// The guest's NICs: their devices, and the taps and user-mode networks behind them.

import { nicAddress } from '../../model/vm/hardware.ts';
import { isBridged, maxNics, type Nic } from '../../model/vm/nic.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import { type MachineLaunch, type NicLayout, namedPortsOf } from '../machine-launch.ts';
import { tapsOf } from '../network/taps.ts';
import type { RunFiles, Tap } from '../run-files.ts';
import type { BootIndexes } from './boot-order.ts';
import { namedPortArguments, namingProperties } from './named-ports.ts';
import { device, optionValue, type Properties } from './options.ts';
import { gapPorts, ioWindow, placeOf, rootPort, slotId } from './pci.ts';
import { netdevId, type UserNetwork, userNetdevs, userNetworks } from './user-networks.ts';
import { portableFeatures } from './vhost.ts';

type NicMachine = Pick<MachineLaunch, 'cpus' | 'hardware' | 'nics' | 'nicLayout' | 'hasVhost'>;

export interface TapMode {
  readonly queues: number;
  readonly vhost: boolean;
}

/** What a jailed guest inherits for a tap: a descriptor for each queue, and as many of vhost-net or none. */
export interface TapDescriptors {
  readonly queues: readonly number[];
  readonly vhost: readonly number[];
}

export const cardId = (nic: string): string => `card-${nic}`;
export const nicNumber = (nic: string): number => Number(nic.slice('nic'.length));

/** Whether the card is in the root port of its own number, and not in one that its guest name needs. */
export const isInOwnPort = (nic: Nic): boolean => namedPortsOf({ nics: [nic] }).length === 0;
const needsIoWindow = (nic: Nic): boolean => nic.model === 'e1000e' && isInOwnPort(nic);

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
        hasIoWindow: nics.some((nic) => nicNumber(nic.name) === index && needsIoWindow(nic)),
      }),
    ),
    ...(!nics.every(isInOwnPort) && { named: namedPortsOf({ nics }) }),
    networks: Object.fromEntries(users.map(({ name }, index) => [name, index])),
    plugged: [],
  };
}

/** The user-mode networks that must stay out of a migration stream. The only one that a guest has had is number 0. */
export function unsentNetworks(
  machine: Pick<MachineLaunch, 'nics' | 'hardware' | 'nicLayout'>,
): UserNetwork[] {
  const { nics = [], nicLayout = firstNicLayout(machine) } = machine;
  if (Object.keys(nicLayout.networks).length < 2) return [];
  return userNetworks(nics, nicLayout).filter(({ hasHub }) => hasHub);
}

/** Undefined for a card that has one queue and cannot use vhost-net. */
function queuesOf(nic: Nic, { cpus, hardware }: NicMachine): number | undefined {
  if (!isBridged(nic) || nic.model !== 'virtio') return undefined;
  const limit = hardware?.nicQueueLimit;
  return nic.queues ?? (limit === undefined ? undefined : Math.min(cpus, limit));
}

export function tapMode(tap: Tap, machine: NicMachine): TapMode {
  const nic = machine.nics?.find(({ name }) => name === tap.nic);
  const queues = nic && queuesOf(nic, machine);
  return { queues: queues ?? 1, vhost: queues !== undefined && machine.hasVhost === true };
}

/** The properties of a tap that QEMU creates itself. */
export function createdTap({ name }: Tap, { queues, vhost }: TapMode): Properties {
  return { ifname: name, script: 'no', downscript: 'no', queues, vhost };
}

function inheritedTap({ queues, vhost }: TapDescriptors): Properties {
  const fds = queues.join(':');
  return vhost.length === 0
    ? { fds, vhost: false }
    : { fds, vhost: true, vhostfds: vhost.join(':') };
}

function backends(
  launch: MachineLaunch,
  files: RunFiles,
  layout: NicLayout,
  tapFds?: ReadonlyMap<string, TapDescriptors>,
): string[] {
  const taps = tapsOf(launch, files).map((tap) => {
    const fds = tapFds?.get(tap.nic);
    const backend = fds === undefined ? createdTap(tap, tapMode(tap, launch)) : inheritedTap(fds);
    return optionValue('tap', { id: netdevId(tap.nic), ...backend });
  });
  const users = userNetworks(launch.nics ?? [], layout).flatMap(userNetdevs);
  return [...taps, ...users].flatMap((backend) => ['-netdev', backend]);
}

/** The driver and the properties of a card in its root port, for the command line and for hot-plug alike. */
export function cardDevice(
  nic: Nic,
  machine: NicMachine,
  bootindex?: number,
): readonly [string, Properties] {
  const properties: Properties = {
    id: cardId(nic.name),
    netdev: netdevId(nic.name),
    mac: nic.mac,
    // A boot ROM delays every start, and is only loaded for a card that may be booted from.
    ...(bootindex === undefined ? { romfile: '' } : { bootindex }),
  };
  const place = { bus: slotId(nic.name), ...namingProperties(nic.guestName, machine) };
  if (nic.model === 'e1000e') return ['e1000e', { ...properties, ...place }];
  const queues = queuesOf(nic, machine);
  // Each queue has an interrupt vector, and so have the control queue and configuration changes.
  const multiqueue = queues !== undefined && {
    mq: queues > 1,
    vectors: 2 * queues + 2,
    ...portableFeatures(machine.hardware?.machineType),
  };
  return ['virtio-net-pci', { ...properties, ...multiqueue, host_mtu: nic.mtu, ...place }];
}

/** `tapFds` has the descriptors of the taps by the names of their cards. Without it, QEMU creates the taps. */
export function nicArguments(
  launch: MachineLaunch,
  files: RunFiles,
  bootIndexes: BootIndexes,
  tapFds?: ReadonlyMap<string, TapDescriptors>,
): string[] {
  const { nics = [], nicLayout: layout = firstNicLayout(launch) } = launch;
  const card = (nic: Nic) =>
    cardDevice(
      nic,
      launch,
      layout.plugged.includes(nic.name) ? undefined : bootIndexes.get(nic.name),
    );
  const devices =
    layout.ports.length === 0
      ? [
          ...gapPorts(
            launch,
            nics.map(({ name }) => placeOf(launch, name)),
          ),
          ...nics.flatMap((nic) => [
            ...rootPort(
              launch,
              nic.name,
              placeOf(launch, nic.name).address,
              ioWindow(needsIoWindow(nic)),
            ),
            ...device(...card(nic)),
          ]),
        ]
      : [
          ...layout.ports.flatMap(({ hasIoWindow }, index) =>
            rootPort(launch, `nic${index}`, nicAddress(index), ioWindow(hasIoWindow)),
          ),
          ...nics.flatMap((nic) => device(...card(nic))),
        ];
  return [...backends(launch, files, layout, tapFds), ...namedPortArguments(launch), ...devices];
}
