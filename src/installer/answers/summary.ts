// A plan in a few lines, without its secrets, for the last question at the console and for `installer check`.

import { bondText } from '../../model/network/bond-settings.ts';
import {
  bondOf,
  type Membership,
  type Plan,
  type PlannedNetwork,
  type PlannedPort,
} from '../plan.ts';

function membershipText(membership: Membership): string {
  if (membership.by === 'creating') return `creates ${membership.cluster}`;
  return membership.by === 'code' ? `joins at ${membership.address}` : 'joins with a token';
}

export function summaryOf(
  plan: Plan,
  drives: readonly string[],
  portText: (port: PlannedPort) => string,
): [label: string, value: string][] {
  const { main, storage, gateway, dns } = plan.network;
  const networkText = (network: PlannedNetwork): string => {
    const { address, ports, vlan } = network;
    const [bond, names] = [bondOf(network), ports.map(portText).join(', ')];
    const primary = ports.find(({ name }) => name === bond?.primary);
    const shown = bond && bondText({ ...bond, ...(primary && { primary: portText(primary) }) });
    const uplink = shown === null ? names : `a bond of ${names} (${shown})`;
    return `${address} on ${uplink || 'br0'}${vlan === undefined ? '' : `, VLAN ${vlan}`}`;
  };
  const isEncrypted = plan.passphrase !== null;
  return [
    ['Host', plan.kind === 'witness' ? `${plan.name}, a witness` : plan.name],
    ...drives.map((drive): [string, string] => ['Erases', drive]),
    ['Volumes', `${drives.length > 1 ? 'mirrored, ' : ''}${isEncrypted ? '' : 'not '}encrypted`],
    ['Address', networkText(main)],
    ['Storage', storage === undefined ? 'the same network' : networkText(storage)],
    ['Gateway', gateway ?? 'none'],
    ['DNS', dns.join(', ') || 'none'],
    ['Time', plan.timeServers.join(', ') || "Debian's pool"],
    ['Cluster', membershipText(plan.membership)],
  ];
}
