// The back ends of user-mode cards.
//
// QEMU puts each back end into the migration stream, under a number that a target cannot reproduce: QEMU 7.2 gives all
// of them 0, and QEMU 10 counts them in the order of their creation, removed ones included. So only the first card's is
// sent, which is 0 everywhere. The other cards reach theirs through a hub, which lets the source unplug them for the
// switchover without the guest's notice. No connection of a user-mode card survives a migration anyway.

import { isBridged, type Nic, type PortForward, type UserNic } from '../../model/vm/nic.ts';
import type { NicLayout } from '../machine-launch.ts';
import { ifRefused, type QmpClient, textOf } from '../qmp/qmp.ts';
import { escaped, optionValue } from './options.ts';

export interface UserNetwork {
  readonly nic: UserNic;
  /** The number of its subnet, and of its hub. The first is QEMU's usual 10.0.2.0/24 and fec0::/64. */
  readonly index: number;
  readonly hasHub: boolean;
}

export const netdevId = (nic: string): string => `net-${nic}`;
const backendId = (nic: string): string => `user-${nic}`;
const uplinkId = (nic: string): string => `uplink-${nic}`;

export function forwardRule({ protocol, hostAddress, hostPort, guestPort }: PortForward): string {
  return `${protocol}:${hostAddress}:${hostPort}-:${guestPort}`;
}

/** In the order in which they must be created. */
export function userNetworks(
  nics: readonly Nic[],
  { networks, plugged }: NicLayout,
): UserNetwork[] {
  return nics
    .flatMap((nic) => {
      const index = networks[nic.name] ?? 0;
      return isBridged(nic)
        ? []
        : [{ nic, index, hasHub: index > 0 || plugged.includes(nic.name) }];
    })
    .sort((a, b) => a.index - b.index);
}

const backend = ({ nic, index, hasHub }: UserNetwork) => ({
  id: hasHub ? backendId(nic.name) : netdevId(nic.name),
  net: `10.0.${2 + index}.0/24`,
  'ipv6-prefix': `fec0:0:0:${index}::`,
  'ipv6-prefixlen': 64,
  restrict: nic.restrict === true,
});
const cardPort = ({ nic, index }: UserNetwork) => ({ id: netdevId(nic.name), hubid: index });
const uplink = ({ nic, index }: UserNetwork) => ({
  id: uplinkId(nic.name),
  hubid: index,
  netdev: backendId(nic.name),
});

/** Values of `-netdev`. */
export function userNetdevs(network: UserNetwork): string[] {
  const forwards = (network.nic.forwards ?? []).map(
    (one) => `hostfwd=${escaped(forwardRule(one))}`,
  );
  const ports = network.hasHub ? [uplink(network), cardPort(network)] : [];
  return [
    [optionValue('user', backend(network)), ...forwards].join(','),
    ...ports.map((port) => optionValue('hubport', port)),
  ];
}

/** For a hot-plugged card, which always has a hub. */
export async function addUserNetwork(qmp: QmpClient, network: UserNetwork): Promise<void> {
  await qmp.execute('netdev_add', { type: 'hubport', ...cardPort(network) });
  await plugBackend(qmp, network);
}

async function plugBackend(qmp: QmpClient, network: UserNetwork): Promise<void> {
  const hostfwd = (network.nic.forwards ?? []).map((forward) => ({ str: forwardRule(forward) }));
  await qmp.execute('netdev_add', { type: 'user', ...backend(network), hostfwd });
  await qmp.execute('netdev_add', { type: 'hubport', ...uplink(network) });
}

/** Does nothing if the card has no back end behind a hub. */
export async function unplugBackend(qmp: QmpClient, nic: string): Promise<void> {
  for (const id of [uplinkId(nic), backendId(nic)]) {
    await qmp.execute('netdev_del', { id }).catch(ifRefused);
  }
}

/** Undoes `unplugBackend`, however far that got. QEMU is asked, because an older release started guests without hubs. */
export async function restoreBackend(qmp: QmpClient, network: UserNetwork): Promise<void> {
  const request = { 'command-line': 'info network' };
  const listing = textOf(await qmp.execute('human-monitor-command', request), '');
  const hasHub = listing.split(/\r?\n/).includes(`hub ${network.index}`);
  if (!hasHub || listing.includes(`${uplinkId(network.nic.name)}:`)) return;
  await unplugBackend(qmp, network.nic.name);
  await plugBackend(qmp, network);
}
