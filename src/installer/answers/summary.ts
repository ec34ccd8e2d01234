// A plan in a few lines, without its secrets, for the last question at the console and for `installer check`.

import type { Membership, Plan, PlannedNetwork, PlannedPort } from '../plan.ts';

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
  const networkText = ({ address, ports, vlan }: PlannedNetwork): string => {
    const uplink = `${ports.length > 1 ? 'a bond of ' : ''}${ports.map(portText).join(', ')}`;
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
